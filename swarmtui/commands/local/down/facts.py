"""Gathers the facts that the plan of `down` depends on. Nothing is changed."""

import os
from collections.abc import Sequence
from contextlib import suppress
from pathlib import Path

import attrs
from msgspec import Struct

from swarmtui.client.discovery import CopiedCluster, UntrustedCluster, holds_cluster, uncertain_origin_message
from swarmtui.client.errors import NoCluster
from swarmtui.commands.framework.context import Context
from swarmtui.commands.framework.errors import CommandFailed
from swarmtui.commands.framework.output import Note
from swarmtui.commands.framework.place import Place
from swarmtui.commands.local.down.plan import DownFacts, DownOptions, DownTarget, Rules
from swarmtui.commands.local.down.volumes import find_unmounted, find_volumes
from swarmtui.commands.machine.deleted_cluster import wait_until_ended
from swarmtui.commands.workspace.selection.former_cluster import find_former_cluster
from swarmtui.commands.workspace.selection.identity import files_in_compose, read_identity, stated_name
from swarmtui.commands.workspace.selection.links import entered_project
from swarmtui.commands.workspace.selection.project import Selection, select, select_files_of
from swarmtui.commands.workspace.selection.scopes import SCOPES, Scope
from swarmtui.datadir.cluster_records import ClusterRecord, abandoned_clusters, describe_cluster
from swarmtui.datadir.directory_identity import Origin, judge_origin, read_origin_facts
from swarmtui.datadir.user_state import registered_directory
from swarmtui.objects.records import Service
from swarmtui.project.file_text import is_yaml
from swarmtui.project.stated_name import compose_name
lazy from swarmtui.commands.framework.machine_api import Machine
lazy from swarmtui.commands.local.down.rule_choice import UNKNOWN_FILES
lazy from swarmtui.commands.local.down.rules import read_rules
lazy from swarmtui.commands.local.down.second_file import without_other_files
lazy from swarmtui.commands.local.down.unsaved_state import read_records
lazy from swarmtui.commands.workspace.loading.file_choice import describe_other_default_files


class DownSubject(Struct, frozen=True):
    """What `down` acts on. `directory` is its `.swarmtui/`, which exists only for a cluster, a copy or a remainder."""

    target: DownTarget
    directory: Path
    record: ClusterRecord
    selection: Selection | None = None  # the files of a deleted cluster
    original: Path | None = None  # for a copy, the `.swarmtui/` that it was copied from


async def find_subject(context: Context, options: DownOptions) -> DownSubject:
    """Return the cluster that `down` acts on, which may be a copy or deleted. Raises NoCluster if there is none."""
    if subject := _find_removed_directory(context.place, context.machine):
        return subject
    try:
        directory = select(context.place, context.machine, SCOPES["down"], stopped_default=True).directory
    except CopiedCluster as copy:
        if not options.volumes:
            raise
        record = describe_cluster(copy.directory, context.machine.manifest(copy.directory))
        return DownSubject(
            DownTarget.COPY, copy.directory, attrs.evolve(record, engines=(), image_engines=()), original=copy.original
        )
    except UntrustedCluster:
        raise
    except NoCluster:
        if subject := await _find_deleted_cluster(context) or _find_abandoned_cluster(context.place, context.machine):
            return subject
        raise
    return DownSubject(DownTarget.CLUSTER, directory, describe_cluster(directory, context.machine.manifest(directory)))


async def _find_deleted_cluster(context: Context) -> DownSubject | None:
    with suppress(CommandFailed):  # the error of the first search is the one to show
        selection = select(context.place, context.machine, Scope.FILES)
        if context.place.selector or holds_cluster(selection.directory):
            return None
        if record := find_former_cluster(context.place, context.machine, selection):
            has_ended = await wait_until_ended(context.out, record, selection.directory)
            return DownSubject(
                DownTarget.DELETED if has_ended else DownTarget.ENDING, selection.directory, record, selection
            )
    return None


def _find_abandoned_cluster(place: Place, machine: Machine) -> DownSubject | None:
    """Find the cluster that -p names, if its project directory is gone."""
    name = place.project.name
    if not name or place.selector or place.project.paths:
        return None
    clusters = machine.clusters()
    if any(cluster.name == name for cluster in clusters):
        return None
    for record in _removed_projects(machine):
        if name == record.manifest.name:
            return DownSubject(DownTarget.ABANDONED, record.directory, record)
    return None


def _find_removed_directory(place: Place, machine: Machine) -> DownSubject | None:
    """Find the cluster of the directory that --project-directory names, if that is gone."""
    options = place.project
    if not options.directory or options.files or place.selector:
        return None
    path = Path(os.path.realpath(place.working_directory / os.path.expanduser(options.directory)))
    if os.path.lexists(path):
        return None
    for record in _removed_projects(machine):
        if record.directory.parent == path and _is_named(record, options.name or record.manifest.name):
            return DownSubject(DownTarget.ABANDONED, record.directory, record)
    return None


def _removed_projects(machine: Machine) -> list[ClusterRecord]:
    """Return the clusters whose project directory is gone, the most recent first."""
    cluster_ids = {cluster.id for cluster in machine.clusters()}
    return [record for record in abandoned_clusters() if record.manifest.id not in cluster_ids]


def _is_named(record: ClusterRecord, name: str) -> bool:
    return name in (record.manifest.name, record.manifest.compose_project)


def _with_removed_namesakes(place: Place, machine: Machine, subject: DownSubject, facts: DownFacts) -> DownFacts:
    """Add the removed projects that -p may mean instead. An older one is an earlier checkout, as in CI."""
    project = subject.directory.parent
    is_only_named = bool(place.project.name) and not place.project.paths and not place.selector
    if subject.target is not DownTarget.CLUSTER or not is_only_named or place.working_directory.is_relative_to(project):
        return facts
    created_at = subject.record.manifest.created_at
    later = (record for record in _removed_projects(machine) if record.manifest.created_at > created_at)
    removed = {record.directory.parent: None for record in later if _is_named(record, place.project.name)}
    return attrs.evolve(facts, named_project=project, removed_namesakes=tuple(removed))


async def read_down_facts(context: Context, subject: DownSubject, options: DownOptions) -> DownFacts:
    manifest = subject.record.manifest
    facts = DownFacts(
        name=manifest.name, target=subject.target, origin_problem=_origin_problem(context.machine, subject)
    )
    if subject.target is not DownTarget.ABANDONED:
        identity = read_identity(context.place, context.machine, subject.directory, manifest, subject.selection)
        # A copy has the original's name until its first `up`, so its files may well state another. That is no reason
        # to refuse, because deleting a copy touches none of the original's data.
        if subject.target is DownTarget.COPY:
            identity = attrs.evolve(identity, other_name=None, new_name=None)
        facts = attrs.evolve(facts, identity=identity)
    if not options.volumes:
        return attrs.evolve(facts, compose_advice=_compose_advice(context.place, context.machine, subject))
    if subject.target is DownTarget.ABANDONED:  # its path may hold another project by now
        return attrs.evolve(
            facts, rules=UNKNOWN_FILES, volumes=await find_volumes(context.place, subject.record, None, UNKNOWN_FILES)
        )
    facts = _with_removed_namesakes(context.place, context.machine, subject, facts)
    selection = subject.selection or select_files_of(context.place, context.machine, subject.directory)
    if subject.target is DownTarget.CLUSTER and not (context.place.selector or context.place.project.name):
        as_in_compose = files_in_compose(context.place, context.machine, selection, manifest)
        if problem := describe_other_default_files(context.place, context.machine, as_in_compose, options.typed):
            return attrs.evolve(facts, other_files_problem=problem)
    rules, problem = read_rules(context, selection, manifest)
    if facts.keeps_cluster:
        rules = await _only_of_second_file(context, subject, selection, rules)
    volumes = await find_volumes(context.place, subject.record, subject.directory, rules)
    rules = attrs.evolve(rules, unmounted=await find_unmounted(subject.record, volumes, rules))
    return attrs.evolve(facts, rules=rules, volumes=volumes, file_problem=problem)


async def _only_of_second_file(context: Context, subject: DownSubject, selection: Selection, rules: Rules) -> Rules:
    """Narrow the rules to what only the named file uses. If the cluster's state is unreadable, they delete nothing."""
    records: Sequence[object] | None = ()
    if holds_cluster(subject.directory):
        records = await read_records(context.machine, subject.directory)
    if records is None:
        context.out.show(Note("cannot read the cluster's state, so it is unknown which volumes its services use"))
        return Rules()
    stored = [record for record in records if isinstance(record, Service)]
    return without_other_files(context, selection, subject.record.manifest, rules, stored)


def _origin_problem(machine: Machine, subject: DownSubject) -> str:
    """Return an error message if nothing shows whether the cluster's directory was moved or copied, or else ""."""
    if subject.target is not DownTarget.CLUSTER:
        return ""
    manifest = machine.manifest(subject.directory)  # unlike the record, it has the path of the last start
    origin = judge_origin(read_origin_facts(subject.directory, manifest, registered_directory(manifest.id)))
    return uncertain_origin_message(subject.directory, manifest) if origin is Origin.PROBABLY_MOVED else ""


def _compose_advice(place: Place, machine: Machine, subject: DownSubject) -> str:
    """Return a warning if `docker compose up` in this directory would start on other volumes than the cluster's."""
    manifest = subject.record.manifest
    if subject.target is not DownTarget.CLUSTER or not subject.record.engines or not is_yaml(manifest.cluster_file):
        return ""
    problem = "Docker Compose would not find this cluster's volumes"
    if not manifest.uses_compose_names:
        return f"{problem}, which have its ID in their names; to go back to Compose, give each one that `name`"
    project = manifest.compose_project
    if place.selector or compose_name(entered_project(place, subject.directory.parent).name) == project:
        return ""
    is_stated = stated_name(place, machine, select_files_of(place, machine, subject.directory)) is not None
    return "" if is_stated else f"{problem}; to go back to it, add `name: {project}` to the Compose file"
