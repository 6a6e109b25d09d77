"""Decides whether a task matches its service's current spec. Managers and waiting commands share this rule."""

from collections.abc import Callable, Iterable, Sequence

import attrs

from swarmtui.objects.causes import has_failed_step
from swarmtui.objects.constraints import meets_placement
from swarmtui.objects.image_label import with_placement
from swarmtui.objects.jobs import is_of_current_run
from swarmtui.objects.records import Node, Service, Task
from swarmtui.objects.states import TaskState
from swarmtui.objects.updates import Phase, apply_resume, apply_retry, phase_of


def matches_spec(task: Task, service: Service, node: Node | None = None) -> bool:
    """Whether the task matches the service's current spec or, for a job, belongs to its current run.

    If only the placement constraints changed, the task still matches if `node` is given and satisfies the new ones.
    """
    if service.is_job:
        return is_of_current_run(task, service)
    if task.service_spec_version == service.spec_version:
        return True
    template = service.spec.task_template
    if task.ports != service.spec.endpoint_spec.ports:
        return False
    if task.spec is template or task.spec == template:
        return True
    constraints = template.placement.constraints
    if node is None or task.spec.placement.constraints == constraints or not meets_placement(node, template.placement):
        return False
    return with_placement(task.spec, attrs.evolve(task.spec.placement, constraints=constraints)) == template


def with_slots_revived(service: Service, service_tasks: Sequence[Task], only_slot: str = "") -> Service:
    """Return the service, marked so that its ended tasks are replaced even if the restart policy has given up.

    The mark is a log index (`Service.revived`), with which `predates_start` compares each task. `only_slot` limits it
    to one slot, such as `web.1`. A paused update is resumed if no task of the old version is still running. After a
    failed `pre_start` step it is retried, because all slots share that step's next run.
    """
    if all(matches_spec(task, service) for task in service_tasks if task.desired_state <= TaskState.RUNNING):
        service = apply_resume(service)
    elif not only_slot and _has_failed_step(service, service_tasks):
        service = apply_retry(service)
    index = max([service.revived, *(task.version for task in service_tasks)])
    if only_slot:
        return attrs.evolve(service, revived_slots={**service.revived_slots, only_slot: index})
    return attrs.evolve(service, revived=index, revived_slots={})


def _has_failed_step(service: Service, service_tasks: Iterable[Task]) -> bool:
    """Whether a step of the current version has failed since the service was last started."""
    failed = (task for task in service_tasks if has_failed_step(task.status))
    return any(matches_spec(task, service) and not predates_start(task, service) for task in failed)


def is_paused_halfway(service: Service, service_tasks: Iterable[Task], node: Callable[[str], Node | None]) -> bool:
    """Whether an update is paused while old tasks still run. A restart would give them the version that failed."""
    if service.restarted or phase_of(service) not in (Phase.PAUSED, Phase.ROLLBACK_PAUSED):
        return False
    running = (task for task in service_tasks if task.status.state is task.desired_state is TaskState.RUNNING)
    return not all(matches_spec(task, service, node(task.node_id)) for task in running)


def predates_start(task: Task, service: Service) -> bool:
    """Whether the task ended before its slot was last started. It is then replaced under any restart policy."""
    if task.desired_state <= TaskState.RUNNING:
        return False
    return 0 < task.version <= max(service.revived, service.revived_slots.get(task.name, 0))
