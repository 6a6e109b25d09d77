"""Applies a project's changed services to a running cluster and reports differences that cannot be applied.

Each service stores the spec that the file last gave it (`Service.file_spec`), which allows a three-way merge: only what
changed in the file is written. Manual changes are kept and reported, and `up --reset` reverts them.
"""

from __future__ import annotations

import hashlib
import json
from collections.abc import Collection, Iterable, Mapping, Sequence
from functools import partial

import attrs
from msgspec import Struct

from swarmtui.client.changes import change_service
from swarmtui.commands.deploy.apply_secrets import store_values
from swarmtui.commands.deploy.port_choice import with_chosen_ports
from swarmtui.commands.deploy.timing import RECREATE_ADVICE
from swarmtui.commands.framework.command import Context
from swarmtui.commands.framework.errors import CommandFailed
from swarmtui.commands.framework.output import Failure, Line, Note
from swarmtui.commands.query.views import Tables, fetch
from swarmtui.health.convergence import compute_convergence
from swarmtui.objects.addresses import slot_ports
from swarmtui.objects.dependencies import dependency_graph, topological_groups
from swarmtui.objects.file_labels import DEPLOYED_LABEL, FILE_LABEL, is_from_project
from swarmtui.objects.identifiers import new_id
from swarmtui.objects.image_pins import with_current_image
from swarmtui.objects.manifest import Manifest, NodeEntry
from swarmtui.objects.matching import with_slots_revived
from swarmtui.objects.operations import Create, Transaction, Update
from swarmtui.objects.records import Node, Service, Task
from swarmtui.objects.renewal import NO_RENEWAL, Renewal
from swarmtui.objects.run_state import RunState
from swarmtui.objects.secret_references import without_record_ids
from swarmtui.objects.spec_merging import differing_keys, merge_specs
from swarmtui.objects.specs import ReplicatedMode, ServiceSpec, fields_for_digest, with_forced_update
from swarmtui.objects.stacks import stack_of
from swarmtui.objects.states import Availability, NodeRole, TaskState
from swarmtui.objects.updates import apply_resume, with_spec
from swarmtui.project.cluster_file import ClusterFile, NodeDefinition
from swarmtui.util.errors import ExpectedError

COUNT_LABEL = "swarmtui.file.replicas"  # holds the file's replica count if a service has no `file_spec`
DIGEST_LENGTH = 12
ATTEMPTS_MAX = 5  # attempts to apply the file while other clients write the same services
Port = tuple[int, str]  # number and protocol


@attrs.frozen
class Change:
    """A planned write of one service.

    `wanted` is the spec to write, `file` the spec in the file, and `before` the stored service, if any. `reverted_keys`
    lists the manual changes that this write undoes. If the write restarts exited tasks without a rolling update,
    `reviving` holds all of the service's tasks. `renewal` applies only if the write replaces or starts every task.
    `skipped` names the dependencies that the service does not wait for.
    """

    wanted: ServiceSpec
    file: ServiceSpec
    before: Service | None = None
    reverted_keys: tuple[str, ...] = ()
    reviving: tuple[Task, ...] = ()
    renewal: Renewal = NO_RENEWAL
    skipped: tuple[str, ...] = ()

    @property
    def ports(self) -> set[tuple[int, str]]:
        """The published ports before and after the change."""
        specs = (self.wanted, self.before.spec) if self.before is not None else (self.wanted,)
        return {(port.published_port, port.protocol) for spec in specs for port in spec.endpoint_spec.ports}

    @property
    def operation(self) -> Create | Update:
        """The store operation for this change. It resumes a paused update, unless only the replica count changes."""
        before = self.before
        if before is None:
            return Create(
                Service(id=new_id(), spec=self.wanted, file_spec=self.file, skipped_dependencies=self.skipped)
            )
        service = attrs.evolve(before, file_spec=self.file, skipped_dependencies=self.skipped)
        if before.run_state is RunState.LEFT_OUT:
            service = attrs.evolve(service, run_state=RunState.RUNNING)
        if self.reviving:
            service = with_slots_revived(service, self.reviving)
        if not self.keeps_spec:
            service = with_spec(service, self.wanted)
        if self.wanted.task_template != before.spec.task_template:
            service = with_current_image(service)
        if self.wanted.task_template != before.spec.task_template or before.run_state is RunState.LEFT_OUT:
            service = self.renewal.apply(service)
        if _without_file_labels(self.wanted) != attrs.evolve(_without_file_labels(before.spec), mode=self.wanted.mode):
            service = apply_resume(service)
        return Update(attrs.evolve(service, spec=self.wanted), version=before.version)

    @property
    def keeps_spec(self) -> bool:
        """Whether the spec stays the same, apart from the labels that `up` adds."""
        return self.before is not None and _without_file_labels(self.wanted) == _without_file_labels(self.before.spec)

    def __str__(self) -> str:
        if self.before is None:
            return f"created {self.wanted.name}"
        only_starts = self.keeps_spec or self.wanted == with_forced_update(self.before.spec)
        return f"{'started' if only_starts else 'updated'} {self.wanted.name}"


class Changes(Struct, frozen=True):
    """The differences between a file and the cluster. `orphans` are the services that were deleted from the file."""

    write: tuple[Change, ...] = ()
    refused: tuple[str, ...] = ()
    orphans: tuple[str, ...] = ()


def with_digest_label(spec: ServiceSpec) -> ServiceSpec:
    return _with_file_digest(spec, spec)


def is_written_from_file(file_spec: ServiceSpec, stored_spec: ServiceSpec) -> bool:
    """Whether the stored spec was written from this version of the file. It may have been changed by hand since."""
    return stored_spec.labels.get(FILE_LABEL) == with_digest_label(file_spec).labels[FILE_LABEL]


def _with_file_digest(file: ServiceSpec, spec: ServiceSpec) -> ServiceSpec:
    text = json.dumps(fields_for_digest(without_record_ids(file)), sort_keys=True)
    digest = hashlib.sha256(text.encode()).hexdigest()[:DIGEST_LENGTH]
    return attrs.evolve(spec, labels={**spec.labels, FILE_LABEL: digest})


def _without_file_labels(spec: ServiceSpec) -> ServiceSpec:
    return attrs.evolve(
        spec, labels={key: value for key, value in spec.labels.items() if key not in (FILE_LABEL, COUNT_LABEL)}
    )


def _last_applied_spec(service: Service, file: ServiceSpec) -> ServiceSpec:
    """Return the spec that the project file last gave this service. Reconstruct it if `file_spec` is missing."""
    if service.file_spec is not None:
        return service.file_spec
    if service.spec.labels.get(FILE_LABEL) == with_digest_label(file).labels[FILE_LABEL]:
        return file
    count = service.spec.labels.get(COUNT_LABEL)
    template = attrs.evolve(service.spec.task_template, force_update=0)
    before = attrs.evolve(_without_file_labels(service.spec), task_template=template)
    return before if count is None else attrs.evolve(before, mode=ReplicatedMode(int(count)))


def plan_change(
    service: Service,
    file: ServiceSpec,
    *,
    reset: bool = False,
    ended_tasks: Sequence[Task] | None = None,
    skipped: tuple[str, ...] = (),
) -> Change | None:
    """Return the change that the file requires of an existing service, or None.

    `reset` discards all manual changes except the `force_update` counter, which no file sets. `ended_tasks` holds the
    service's tasks if some or all of them are to be started again.
    """
    current = _without_file_labels(service.spec)
    if reset:
        count = current.task_template.force_update
        spec = attrs.evolve(file, task_template=attrs.evolve(file.task_template, force_update=count))
        changed = differing_keys(current, _last_applied_spec(service, file))
        reverted_keys = tuple(key for key in differing_keys(current, file) if key in changed)
    else:
        spec, reverted_keys = merge_specs(_last_applied_spec(service, file), file, current)
    reviving = tuple(ended_tasks) if ended_tasks and _can_start_without_update(service, ended_tasks) else ()
    is_forced = ended_tasks is not None and not reviving
    wanted = _with_file_digest(file, with_forced_update(spec) if is_forced else spec)
    starts = bool(reviving) or service.run_state is RunState.LEFT_OUT
    if wanted == service.spec and service.file_spec == file and service.skipped_dependencies == skipped and not starts:
        return None
    return Change(wanted, file, service, reverted_keys, reviving, skipped=skipped)


def _can_start_without_update(service: Service, tasks: Sequence[Task]) -> bool:
    """Whether the service can start again without a forced update.

    It can if some replicas must keep running, or if an earlier `up` skipped it and all its tasks have ended.
    """
    if service.is_job:
        return False
    some_wanted = any(task.desired_state <= TaskState.RUNNING for task in tasks)
    if service.run_state is RunState.LEFT_OUT:
        return not some_wanted and all(task.status.state.is_terminal for task in tasks)
    return some_wanted


def describe_service_differences(wanted: Mapping[str, ServiceSpec], services: Iterable[Service]) -> list[str]:
    """Return a note for each service that differs from the file, with the command that reverts it."""
    lines = []
    for service in services:
        file, now = wanted.get(service.name), _without_file_labels(service.spec)
        if file is None or not (keys := differing_keys(file, now)):
            continue
        if isinstance(file.mode, ReplicatedMode) and isinstance(now.mode, ReplicatedMode):
            counts = f"replicas {now.mode.replicas} (the file says {file.mode.replicas})"
            keys = tuple(counts if key == "replicas" else key for key in keys)
        back = f"revert with: swarmtui up --reset {service.name}"
        lines.append(f"{service.name} differs from the file: {', '.join(keys)}; {back}")
    return lines


def plan_changes(
    wanted: Mapping[str, ServiceSpec],
    services: Iterable[Service],
    *,
    others: Collection[str] = (),
    ended: Mapping[str, Sequence[Task]] = {},
    reset: Collection[str] = (),
    stack: str = "",
    renewal: Renewal = NO_RENEWAL,
    no_deps: bool = False,
) -> Changes:
    """Compute the writes that make the cluster match the file.

    `others` are services in the file that were not selected. Services in `ended` have exited for good and are started
    again, as Compose's `up` does. Services in `reset` lose their manual changes. With `no_deps`, the services wait only
    for each other.
    """
    existing = {service.name: service for service in services}
    create: list[Change] = []
    update: list[Change] = []
    refused = []
    # A dependency must exist before its dependents.
    groups = topological_groups(wanted, dependency_graph(wanted.values()))
    for name in (name for group in groups for name in group):
        file, service = wanted[name], existing.get(name)
        # Create a service after any update of its dependencies, or their old tasks would satisfy `depends_on`.
        new = update if {one.service for one in file.depends_on} & {one.file.name for one in update} else create
        skipped = tuple(one.service for one in file.depends_on if no_deps and one.service not in wanted)
        if service is None:
            new.append(Change(with_digest_label(file), file, skipped=skipped))
        elif (owner := stack_of(service.spec.labels)) != stack_of(file.labels):
            stack_text = f"the stack {owner}" if owner else "no stack"
            refused.append(f"{name}: a service with that name already exists and belongs to {stack_text}")
        elif type(service.spec.mode) is not type(file.mode):
            refused.append(
                f"{name}: cannot change the mode of a service; remove it first with: swarmtui service rm {name}"
            )
        elif change := plan_change(service, file, reset=name in reset, ended_tasks=ended.get(name), skipped=skipped):
            (new if service.run_state is RunState.LEFT_OUT else update).append(attrs.evolve(change, renewal=renewal))
    orphans = [service.name for service in find_orphans(existing.values(), {*wanted, *others}, stack)]
    return Changes((*create, *update), tuple(refused), tuple(orphans))


def find_orphans(services: Iterable[Service], declared_names: Collection[str], stack: str) -> list[Service]:
    """Return the services of `stack` that are not in `declared_names`. An empty `stack` means the project's file."""
    own = (one for one in services if stack_of(one.spec.labels) == stack and (stack or FILE_LABEL in one.spec.labels))
    return [service for service in own if service.name not in declared_names]


def group_by_shared_ports(changes: Iterable[Change]) -> list[list[Change]]:
    """Group the changes that share a published port: a port can move between services only in one transaction."""
    groups: list[list[Change]] = []
    for change in changes:
        joined = [group for group in groups if any(change.ports & other.ports for other in group)]
        groups = [group for group in groups if group not in joined]
        groups.append([*(other for group in joined for other in group), change])
    return groups


def ended_service_tasks(tables: Tables) -> dict[str, Sequence[Task]]:
    """Return the tasks of each service that `up` must start again, keyed by service name.

    These are the services that an earlier `up` skipped, or whose tasks have ended and will not be restarted.
    """
    by_service = tables.tasks_by_service()
    unscheduled = (service for service in tables.services if not service.schedule)
    standings = ((one, compute_convergence(one, by_service[one.id], tables.nodes)) for one in unscheduled)
    return {
        service.name: by_service[service.id]
        for service, one in standings
        if service.run_state is RunState.LEFT_OUT
        or (one.ended and one.ended >= one.wanted)
        or (one.failures and one.is_over and not service.is_job)
    }


async def _release_ports(context: Context, wanted: Mapping[str, ServiceSpec]) -> None:
    """Take published ports away from stopped services when other services of the project need them.

    The store assigns each port to one service, running or not. Otherwise a renamed service, or an alternative to a
    stopped one, could not be created.
    """
    takers = {port: name for name, spec in wanted.items() for port in _published_ports(spec)}
    if not takers:
        return
    for service in (await fetch(context, "service", consistent=True)).services:
        taken = [port for port in _published_ports(service.spec) if port in takers]
        if taken and service.name not in wanted and service.stopped and is_from_project(service):
            await change_service(context.cluster, service, partial(_without_ports, ports=taken))
            for number, protocol in taken:
                taker = takers[number, protocol]
                context.out.show(Note(f"port {number} moves from {service.name}, which is stopped, to {taker}"))


async def _refuse_port_of_orphan(context: Context, wanted: Mapping[str, ServiceSpec], others: Collection[str]) -> None:
    """Refuse to move a server to a `PORT` on which a deleted Procfile line still listens.

    Deleting a line renumbers those below it. That harms only programs that use their `PORT`, and most do not.
    """
    takers = {port: name for name, spec in wanted.items() for port in slot_ports(spec)}
    if not takers:
        return
    services = (await fetch(context, "service", consistent=True)).services
    ports = {service.name: slot_ports(service.spec) for service in services if not service.stopped}
    is_open = context.machine.is_port_open
    for orphan in find_orphans(services, {*wanted, *others}, stack=""):
        for port in ports.get(orphan.name, ()):
            present = ports.get(takers.get(port, ""), [])
            if present and port not in present and await is_open(port) and await is_open(present[0]):
                raise CommandFailed(
                    f"{takers[port]} would get PORT {port}, on which {orphan.name} listens although it has left the "
                    "file; run: swarmtui up --remove-orphans"
                )


def _without_ports(service: Service, ports: Collection[Port]) -> Service:
    """Remove the ports from the spec, and also from `file_spec` so that `up` does not see a manual change."""

    def without(spec: ServiceSpec) -> ServiceSpec:
        kept = tuple(one for one in spec.endpoint_spec.ports if (one.published_port, one.protocol) not in ports)
        return attrs.evolve(spec, endpoint_spec=attrs.evolve(spec.endpoint_spec, ports=kept))

    return attrs.evolve(service, spec=without(service.spec), file_spec=service.file_spec and without(service.file_spec))


def _published_ports(spec: ServiceSpec) -> list[Port]:
    return [(port.published_port, port.protocol) for port in spec.endpoint_spec.ports]


def _completed_services(tables: Tables) -> set[str]:
    by_service = tables.tasks_by_service()
    standings = (
        compute_convergence(one, by_service[one.id], tables.nodes) for one in tables.services if not one.schedule
    )
    return {one.service for one in standings if one.ended >= one.wanted > 0 and not one.failures}


async def apply_file(
    context: Context,
    file: ClusterFile,
    reset: Collection[str],
    stack: str = "",
    *,
    rerun: bool = True,
    renewal: Renewal = NO_RENEWAL,
    no_deps: bool = False,
) -> int:
    """Apply the file's secrets, configs and services, and return how many were rejected.

    With `rerun`, completed services run again, as with Compose's `up`.
    """
    async with store_values(context, file.services, file.sources) as stored:
        for text in stored.refused:
            context.out.show(Failure(text))
        others = (*file.others, *file.services)
        refused = await apply_services(
            context, stored.services, others, reset, stack, rerun=rerun, renewal=renewal, no_deps=no_deps
        )
        return len(stored.refused) + refused


async def apply_services(
    context: Context,
    wanted: Mapping[str, ServiceSpec],
    others: Collection[str] = (),
    reset: Collection[str] = (),
    stack: str = "",
    *,
    rerun: bool = True,
    renewal: Renewal = NO_RENEWAL,
    no_deps: bool = False,
) -> int:
    """Write the changed services, report each one, and return how many were rejected.

    After a conflict with another client, such as a second `up`, the changes are computed again and retried.
    """
    wanted = await with_chosen_ports(context, wanted)
    if not stack:
        await _refuse_port_of_orphan(context, wanted, others)
        await _release_ports(context, wanted)
    refused: list[str] = []
    refused_for: Changes | None = None
    for _ in range(ATTEMPTS_MAX):
        tables = await fetch(context, "service", "task", "node", consistent=True)
        kept = set() if rerun else _completed_services(tables)
        ended = {name: tasks for name, tasks in ended_service_tasks(tables).items() if name not in kept}
        changes = plan_changes(
            wanted,
            tables.services,
            others=others,
            ended=ended,
            reset=reset,
            stack=stack,
            renewal=renewal,
            no_deps=no_deps,
        )
        if changes == refused_for:
            break  # the cluster has not changed, so a retry would be rejected too
        refused = await _write_changes(context, changes.write)
        if not refused:
            break
        refused_for = changes
    refused += changes.refused
    for text in describe_service_differences(wanted, (await fetch(context, "service")).services) if not refused else ():
        context.out.show(Note(text))
    for name in sorted(kept.intersection(wanted) - {change.file.name for change in changes.write}):
        context.out.show(Note(f"{name} has already completed; to run it again: swarmtui start {name}"))
    for service in tables.services:
        if service.name in changes.orphans and DEPLOYED_LABEL not in service.spec.labels:
            name, state = service.name, _describe_orphan(service, tables)
            context.out.show(
                Note(f"{name} is no longer in the file and {state}; remove it with: swarmtui service rm {name}")
            )
    for text in refused:
        context.out.show(Failure(text))
    return len(refused)


def _describe_orphan(service: Service, tables: Tables) -> str:
    if service.stopped:
        return "is stopped"
    tasks = ended_service_tasks(tables).get(service.name)
    return "has ended" if tasks and all(task.status.state.is_terminal for task in tasks) else "keeps running"


async def _write_changes(context: Context, changes: Sequence[Change]) -> list[str]:
    """Write the changes and return the errors.

    If any service publishes a port, try a single transaction first, so that tasks start with all addresses known. The
    fallback is one transaction per group, so that a rejected service does not block the rest.
    """
    groups = group_by_shared_ports(changes)
    if len(groups) > 1 and any(change.ports for change in changes):
        refused = await _write_transaction(context, [change for group in groups for change in group])
        if not refused:
            return []
    return [text for group in groups for text in await _write_transaction(context, group)]


async def _write_transaction(context: Context, group: Sequence[Change]) -> list[str]:
    """Write the changes in one transaction. If it is rejected, return an error message for each service."""
    try:
        await context.cluster.transact(Transaction(tuple(change.operation for change in group)))
    except ExpectedError as error:
        if not error.is_refusal:
            raise
        return [f"{change.wanted.name}: {error}" for change in group]
    for change in group:
        if change.keeps_spec and not change.reviving:
            continue
        context.out.show(Line(str(change)))
        if change.reverted_keys:
            keys = ", ".join(change.reverted_keys)
            context.out.show(Note(f"{change.wanted.name}: the file overrides manual changes to: {keys}"))
    return []


def describe_setting_differences(file: ClusterFile, manifest: Manifest) -> list[str]:
    """Return an error message if the file changes settings that are fixed when a cluster is created."""
    fixed = (
        ("name", file.name, manifest.name),
        ("profile", file.profile, manifest.profile),
        ("raft", file.raft, manifest.raft),
        ("agent_heartbeat", file.agent_heartbeat_s, manifest.agent_heartbeat_s),
        ("node_timeout", file.node_timeout_s, manifest.node_timeout_s),
        ("restart_delay", file.restart_delay_s, manifest.restart_delay_s),
        ("restart_delay_after_death", file.restart_delay_after_death_s, manifest.restart_delay_after_death_s),
        ("task_ports", file.task_ports, manifest.task_ports),
    )
    different = [key for key, wanted, actual in fixed if wanted != actual]
    if not different:
        return []
    verb = "differs" if len(different) == 1 else "differ"
    return [f"the file's {', '.join(different)} {verb} from the cluster's; {RECREATE_ADVICE}"]


def describe_node_differences(file: ClusterFile, manifest: Manifest, nodes: Sequence[Node]) -> list[str]:
    """Return a note for each difference between the file's nodes and the cluster's, with the command that resolves it.

    These are not errors, because nodes are added and removed by commands, which do not update the file.
    """
    if not file.nodes_named:
        return []
    return _node_differences(file.nodes, manifest.nodes, {node.id: node for node in nodes})


def _node_differences(
    definitions: Sequence[NodeDefinition], entries: Sequence[NodeEntry], stored: Mapping[str, Node]
) -> list[str]:
    lines = []
    by_name = {entry.name: entry for entry in entries}
    absent = (definition for definition in definitions if definition.name not in by_name)
    lines += [
        f"node {one.name} is in the file but not in the cluster; run: {_swarm_join_command(one)}" for one in absent
    ]
    defined_names = {definition.name for definition in definitions}
    lines += [
        f"node {name} is in the cluster but not in the file; run: swarmtui swarm leave {_leave_flags(known)}{name}"
        for name, known in by_name.items()
        if name not in defined_names
    ]
    for definition in definitions:
        entry = by_name.get(definition.name)
        if entry is None:
            continue
        role = stored[entry.id].spec.role if entry.id in stored else entry.role
        if definition.role is not role:
            verb = "promote" if definition.role is NodeRole.MANAGER else "demote"
            lines.append(
                f"{definition.name} is a {definition.role} in the file; run: swarmtui node {verb} {definition.name}"
            )
        if definition.address not in (None, entry.address):
            move = f"swarmtui node update --address {definition.address} {definition.name}"
            commands = f"swarmtui stop {definition.name} && {move} && swarmtui start {definition.name}"
            lines.append(f"{definition.name} has a different address in the file; run: {commands}")
        spec = stored[entry.id].spec if entry.id in stored else None
        availability = {entry.availability, spec.availability if spec else entry.availability}
        if "availability" in definition.written and definition.availability not in availability:
            command = f"swarmtui node update --availability {definition.availability} {definition.name}"
            lines.append(f"{definition.name} has availability {definition.availability} in the file; run: {command}")
        labels = {**entry.labels, **(spec.labels if spec else {})}
        own = {key: value for key, value in definition.labels.items() if f"labels.{key}" in definition.written}
        added = {key: value for key, value in own.items() if labels.get(key) != value}
        if added:
            options = " ".join(f"--label-add {key}={value}" for key, value in added.items())
            update = f"swarmtui node update {options} {definition.name}"
            lines.append(f"{definition.name} has different labels in the file; run: {update}")
    return lines


def _leave_flags(entry: NodeEntry) -> str:
    return "--force " if entry.role is NodeRole.MANAGER else ""


def _swarm_join_command(definition: NodeDefinition) -> str:
    words = ["swarmtui swarm join", f"--role {definition.role}", f"--name {definition.name}"]
    words += [f"--availability {definition.availability}"] if definition.availability is not Availability.ACTIVE else []
    words += [f"--address {definition.address}"] if definition.address is not None else []
    words += [f"--label {key}={value}" for key, value in definition.labels.items()]
    return " ".join(words)
