"""`down SERVICE`: removes the named services, and leaves the cluster and its other services as they are.

With --volumes, it deletes those of their volumes that a whole `down --volumes` would delete and that no other service
uses, whether that runs or not. The files name these volumes, so an interrupted command can be repeated.
"""

from collections.abc import Collection, Mapping, Sequence
from contextlib import nullcontext
from functools import partial
from pathlib import Path

import attrs
from msgspec.structs import replace

from swarmtui.commands.cluster.query.targets import has_process
from swarmtui.commands.cluster.query.views import fetch
from swarmtui.commands.cluster.services.removal import remove_in_order
from swarmtui.commands.cluster.waiting.stop_start import nodes_with_process, stops_in_time
from swarmtui.commands.cluster.waiting.stop_timeout import stop_with_timeout
from swarmtui.commands.framework.context import Context
from swarmtui.commands.framework.errors import CommandFailed, TryLater
from swarmtui.commands.framework.output import Line, Note, Output
from swarmtui.commands.framework.place import Place
from swarmtui.commands.local.apply.orphans import remove_orphans
from swarmtui.commands.local.down.deletion import delete_volumes, remove_volumes
from swarmtui.commands.local.down.facts import DownSubject, read_down_facts
from swarmtui.commands.local.down.option_steps import remove_images
from swarmtui.commands.local.down.plan import (
    DownFacts,
    DownOptions,
    DownTarget,
    KeepReason,
    Rules,
    down_refusal,
    why_kept,
)
from swarmtui.commands.local.down.report import KEPT_REASONS, confirm_deletion
from swarmtui.commands.local.down.rules import rules_of_services
from swarmtui.commands.local.down.second_file import refuse_services_of_other_files
from swarmtui.commands.local.down.unsaved_state import read_records
from swarmtui.commands.machine.deleted_cluster import remove_leftovers
from swarmtui.commands.machine.last_run import LastRun
from swarmtui.commands.machine.stopped_containers import remove_stopped_containers
from swarmtui.commands.workspace.loading.project import read_cluster_project
from swarmtui.commands.workspace.selection.identity import files_in_compose, read_identity
from swarmtui.commands.workspace.selection.project import select_files_of
from swarmtui.datadir.volume_lock import try_lock
from swarmtui.engine.labels import slot_volume_name
from swarmtui.objects.dependencies import starting_order
from swarmtui.objects.engine_options import volume_owners
from swarmtui.objects.manifest import Manifest
from swarmtui.objects.records import Service
from swarmtui.objects.specs import ServiceSpec
from swarmtui.parsing.tables import typo_hint
from swarmtui.project.cluster_file import ClusterFile
from swarmtui.project.normalize.services import ALL_PROFILES
lazy from swarmtui.commands.framework.machine_api import Machine


async def bring_down_services(context: Context, subject: DownSubject, options: DownOptions) -> None:
    if options.volumes:  # a service in an inactive profile can be named, or can share a volume
        project = replace(context.place.project, profiles=(ALL_PROFILES,))
        context = attrs.evolve(context, place=attrs.evolve(context.place, project=project))
    file = _read_file(context.place, context.machine, subject, options.services)
    _check_second_file(context, subject, options.services)
    named_specs = {name: spec for name, spec in file.services.items() if name in options.services}
    volume_lock = try_lock(subject.directory, alone=True) if options.volumes else nullcontext(True)
    with volume_lock as is_free:
        facts = await read_down_facts(context, subject, options)
        facts = attrs.evolve(facts, is_busy=not is_free, names_services=True)
        if options.volumes:
            stored = await _stored_services(context.machine, subject)
            all_specs = [*file.services.values(), *(service.spec for service in stored)]
            facts = _without_earlier_anonymous_volumes(facts, stored, subject.record.manifest)
            facts = attrs.evolve(facts, rules=only_of_services(facts.rules, named_specs, all_specs, subject.directory))
        if refusal := down_refusal(facts, options):
            raise refusal.error
        if options.volumes:
            await confirm_deletion(context, subject, facts, is_confirmed=options.yes)
        if subject.target is DownTarget.CLUSTER and await context.machine.wake_host(subject.directory):
            async with context.machine.connect(subject.directory) as cluster:
                await _remove_from_running(
                    attrs.evolve(context, connected_cluster=cluster), subject, file, facts, options
                )
        else:
            await _remove_from_stopped(context, subject, facts, options)
    _report_volumes(context.out, facts, rules_of_services(named_specs, subject.directory))
    if options.rmi and subject.target is DownTarget.CLUSTER:
        await remove_images(context, subject.directory, options)


def _check_second_file(context: Context, subject: DownSubject, names: Collection[str]) -> None:
    """Raise CommandFailed if the command names a second file, and another file also has one of these services."""
    manifest = subject.record.manifest
    selection = subject.selection or select_files_of(context.place, context.machine, subject.directory)
    identity = read_identity(context.place, context.machine, subject.directory, manifest, selection)
    if identity.names_second_file and not identity.other_name:  # another name is refused later
        refuse_services_of_other_files(context, selection, manifest, names)


def only_of_services(
    rules: Rules, named_specs: Mapping[str, ServiceSpec], all_specs: Sequence[ServiceSpec], directory: Path
) -> Rules:
    """Narrow the rules to the volumes that only the named services use. `all_specs` may have a service twice."""
    other_specs = [spec for spec in all_specs if spec.name not in named_specs]
    # The list grows during the loop, because `volumes_from` shares all of a service's volumes.
    for spec in other_specs:
        owners = volume_owners(spec.task_template.container_spec.engine_options)
        other_specs += [owner for owner in all_specs if owner.name in owners and owner not in other_specs]
    named_rules = rules_of_services(named_specs, directory)
    rules = attrs.evolve(
        rules,
        is_full_reset=False,
        services=rules.services & named_rules.services,
        container_volumes=rules.container_volumes & named_rules.container_volumes,
        process_volumes=rules.process_volumes & named_rules.process_volumes,
    )
    for spec in other_specs:
        rules = rules.without(rules_of_services({spec.name: spec}, directory))
    return rules


def _without_earlier_anonymous_volumes(facts: DownFacts, stored: Sequence[Service], manifest: Manifest) -> DownFacts:
    """Spare the anonymous volumes that `up -V` or a removed service left behind, because Compose does not delete them.

    They are dropped from the facts, so that only the current volume of each slot can be deleted.
    """
    anonymous = [volume for volume in facts.volumes if volume.service]
    current = {
        slot_volume_name(volume.slot_key, service.id, service.volumes_token, manifest)
        for volume in anonymous
        for service in stored
    }
    earlier = frozenset(volume.name for volume in anonymous) - current
    return attrs.evolve(
        facts,
        volumes=tuple(volume for volume in facts.volumes if volume.name not in earlier),
        rules=facts.rules.without(Rules(mounted_by_name=earlier)),
    )


def _read_file(place: Place, machine: Machine, subject: DownSubject, names: Collection[str]) -> ClusterFile:
    """Read the command's files. Raises CommandFailed unless they have these services."""
    manifest = subject.record.manifest
    if subject.target in (DownTarget.COPY, DownTarget.ABANDONED):
        raise CommandFailed(f"the services of {manifest.name} belong to another directory, so nothing was removed")
    selection = subject.selection or select_files_of(place, machine, subject.directory)
    if not (place.selector or place.project.name):  # else COMPOSE_FILE may be another project's
        selection = files_in_compose(place, machine, selection, manifest)
    if not selection.files:
        raise CommandFailed(f"{manifest.name} has no project file; remove a service with: swarmtui service rm SERVICE")
    file = read_cluster_project(place, machine, selection, manifest)
    names_in_file = [*file.services, *file.inactive_services]
    for name in names:
        if name not in names_in_file:
            raise CommandFailed(f"no such service in the file: {name}; {typo_hint(name, names_in_file)}")
    return file


async def _stored_services(machine: Machine, subject: DownSubject) -> list[Service]:
    if subject.target is not DownTarget.CLUSTER:
        return []
    records = await read_records(machine, subject.directory)
    if records is None:
        raise TryLater("cannot read which volumes the cluster's other services use, so nothing was removed")
    return [record for record in records if isinstance(record, Service)]


async def _remove_from_running(
    context: Context, subject: DownSubject, file: ClusterFile, facts: DownFacts, options: DownOptions
) -> None:
    all_services = (await fetch(context, "service", consistent=True)).services
    named_services = [service for service in all_services if service.name in options.services]
    for group in reversed(starting_order(named_services, all_services)):
        for service in group:
            remove = partial(remove_in_order, context, [service], all_services)
            await stop_with_timeout(context, options.timeout_s, remove, service.id)
    if options.remove_orphans:
        await remove_orphans(context, file, facts.identity)
    volumes = [volume for volume in facts.volumes if why_kept(volume, facts.rules) is None]
    if problem := await _wait_for_last_tasks(context, options.services):
        if volumes:
            raise TryLater(f"{problem}, so no volume was deleted; repeat the command once that node is back")
        context.out.show(Note(f"warning: {problem}"))
        return
    await remove_stopped_containers(subject.directory, subject.record.manifest.id, options.services)
    await remove_volumes(subject.directory, subject.record, volumes)


async def _wait_for_last_tasks(context: Context, names: Collection[str]) -> str:
    """Wait for the tasks that an interrupted command left stopping. Describe one that remains, or return ""."""
    for task in (await fetch(context, "task", consistent=True)).tasks:
        if task.service_name in names and has_process(task):
            await stops_in_time(context, task.service_id, task.spec)
    nodes = await nodes_with_process(context.cluster)
    for task in (await fetch(context, "task", consistent=True)).tasks:
        node = nodes.get(task.node_id)
        if task.service_name in names and has_process(task) and node:
            return f"{task.name_on(node)} may still run on {node}"
    return ""


async def _remove_from_stopped(context: Context, subject: DownSubject, facts: DownFacts, options: DownOptions) -> None:
    """Remove containers and volumes. The services' records stay, because only a running cluster can change them."""
    context.out.show(Note(f"{facts.name} is not running"))
    if subject.target is DownTarget.DELETED:
        await remove_leftovers(context.out, subject.record)
    elif run := LastRun.load(subject.directory):
        await remove_stopped_containers(subject.directory, subject.record.manifest.id, options.services)
        services = (await fetch(attrs.evolve(context, swarm_reader=run), "service")).services
        run.remove_tasks({service.id for service in services if service.name in options.services})
    else:
        await context.machine.kill_leftovers(subject.directory)  # tasks can outlive a host that crashed
        await remove_stopped_containers(subject.directory, subject.record.manifest.id, options.services)
    if options.volumes:
        await delete_volumes(context.place, subject.directory, subject.record, facts.rules)


def _report_volumes(out: Output, facts: DownFacts, named_rules: Rules) -> None:
    """Say what became of each volume that the named services use, according to `named_rules`."""
    for volume in facts.volumes:
        if not named_rules.uses(volume) and volume.name not in named_rules.mounted_by_name:
            continue
        reason = why_kept(volume, facts.rules)
        if reason is None:
            out.show(Line(f"deleted volume {volume.name}"))
        elif reason is KeepReason.UNUSED:
            out.show(Note(f"kept volume {volume.name}, which another service or file uses"))
        else:
            out.show(Note(f"kept volume {volume.name}, one of those {KEPT_REASONS[reason]}"))
