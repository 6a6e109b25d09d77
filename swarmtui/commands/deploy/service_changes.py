"""Plans the writes that make a cluster's services match a project's file, without I/O.

Each service stores the spec that the file last gave it (`Service.file_spec`), which allows a three-way merge: only what
changed in the file is written. Manual changes are kept and reported, and `up --reset` reverts them.
"""

from __future__ import annotations

import hashlib
import json
from collections.abc import Collection, Iterable, Mapping, Sequence

import attrs
from msgspec import Struct

from swarmtui.commands.query.views import Tables
from swarmtui.health.convergence import compute_convergence
from swarmtui.objects.dependencies import dependency_graph, topological_groups
from swarmtui.objects.file_labels import FILE_LABEL, is_from, outside_file_of
from swarmtui.objects.fixed_ports import why_limited_to_one_task
from swarmtui.objects.identifiers import new_id
from swarmtui.objects.image_pins import with_current_image
from swarmtui.objects.matching import with_slots_revived
from swarmtui.objects.operations import Create, Update
from swarmtui.objects.records import Service, Task
from swarmtui.objects.renewal import NO_RENEWAL, Renewal
from swarmtui.objects.run_state import RunState
from swarmtui.objects.secret_references import without_record_ids
from swarmtui.objects.spec_merging import differing_keys, merge_specs
from swarmtui.objects.specs import ReplicatedMode, ServiceSpec, fields_for_digest, with_forced_update
from swarmtui.objects.stacks import stack_of
from swarmtui.objects.states import TaskState
from swarmtui.objects.updates import apply_recreate, apply_resume, with_newer_image, with_spec

COUNT_LABEL = "swarmtui.file.replicas"  # holds the file's replica count if a service has no `file_spec`
DIGEST_LENGTH = 12


class Recreation(Struct, frozen=True):
    """A request for new tasks even if the file's entry is unchanged, and the line that reports it, if any."""

    report: str = ""
    newer_image: str = ""

    def apply(self, service: Service) -> Service:
        if self.newer_image:
            return with_newer_image(service, self.newer_image, service.spec)
        return apply_recreate(service)


@attrs.frozen
class Change:
    """A planned write of one service.

    `wanted` is the spec to write, `file` the spec in the file, and `before` the stored service, if any. `reverted_keys`
    lists the manual changes that this write undoes. If the write restarts exited tasks without a rolling update,
    `reviving` holds all of the service's tasks. `renewal` applies only if the write replaces or starts every task.
    `skipped` names the dependencies that the service does not wait for. `recreation` is set only if the write would
    otherwise keep the task template.
    """

    wanted: ServiceSpec
    file: ServiceSpec
    before: Service | None = None
    reverted_keys: tuple[str, ...] = ()
    reviving: tuple[Task, ...] = ()
    renewal: Renewal = NO_RENEWAL
    skipped: tuple[str, ...] = ()
    recreation: Recreation | None = None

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
        service = attrs.evolve(service, spec=self.wanted)
        if self.recreation is not None:
            if self.wanted.endpoint_spec.ports == before.spec.endpoint_spec.ports:
                service = self.recreation.apply(service)
            else:  # new ports replace the tasks already, and a restart would leave that update unmonitored
                service = attrs.evolve(service, image_id=self.recreation.newer_image or service.image_id)
            service = self.renewal.apply(service)
        return Update(service, version=before.version)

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
    """The differences between a file and the cluster."""

    write: tuple[Change, ...] = ()
    refused: tuple[str, ...] = ()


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
    recreation: Recreation | None = None,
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
    if wanted.task_template != service.spec.task_template:
        recreation = None
    starts = bool(reviving) or recreation is not None or service.run_state is RunState.LEFT_OUT
    if wanted == service.spec and service.file_spec == file and service.skipped_dependencies == skipped and not starts:
        return None
    return Change(wanted, file, service, reverted_keys, reviving, skipped=skipped, recreation=recreation)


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
    ended: Mapping[str, Sequence[Task]] = {},
    reset: Collection[str] = (),
    renewal: Renewal = NO_RENEWAL,
    recreations: Mapping[str, Recreation] = {},
    no_deps: bool = False,
) -> Changes:
    """Compute the writes that make the cluster match the file.

    Services in `ended` have exited for good and are started again, as Compose's `up` does. Services in `reset` lose
    their manual changes. With `no_deps`, the services wait only for each other. `recreations` are ordered with the
    other writes, so that a migration that runs again waits for the new database.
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
                f"{name}: cannot change the mode of a service; "
                f"remove it first, which leaves it only its named volumes: swarmtui service rm {name}"
            )
        elif change := plan_change(
            service,
            file,
            reset=name in reset,
            ended_tasks=ended.get(name),
            skipped=skipped,
            recreation=recreations.get(name),
        ):
            if (why := why_limited_to_one_task(change.wanted)) and not why_limited_to_one_task(service.spec):
                refused.append(f"{name}: the file conflicts with a change made by hand: {why}")
                continue
            (new if service.run_state is RunState.LEFT_OUT else update).append(attrs.evolve(change, renewal=renewal))
    return Changes((*create, *update), tuple(refused))


def find_orphans(
    services: Iterable[Service], wanted: Mapping[str, ServiceSpec], others: Collection[str], stack: str = ""
) -> list[Service]:
    """Return the services that were deleted from the file or stack that now has `wanted` and `others`."""
    outside_file, declared = outside_file_of(wanted.values()), {*wanted, *others}
    return [one for one in services if is_from(one, stack, outside_file) and one.name not in declared]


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
