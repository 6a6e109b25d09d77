"""Decides whether a rollback of a service on a Docker swarm leads somewhere good.

Docker keeps one previous spec, and overwrites it with every write. After two failed deploys it is therefore a failed
one too, while the last good version survives only in the tasks that no update has reached. A rollback would replace
those. A local cluster needs none of this, because it never keeps a failed version to roll back to.

The evidence is the tasks that Docker still lists, and the first row that applies decides:

    there is no previous spec                                          NO_PREVIOUS
    a secret, config or network that it uses has been removed          INCOMPLETE
    the previous spec runs the same tasks as the current one           SAME
    a task of the previous version is known to have been ready         GOOD
    one of its tasks has failed, or fits on no node                    FAILED
    a rollback has left it, or it never replaced an older version      UNPROVEN
    otherwise                                                          GOOD

Docker lists only the last few tasks of a slot, so the failures of a version may be gone. UNPROVEN covers that.
A service that may be a migration gets MIGRATION in place of GOOD, because its rollback runs the previous one again.
"""

import enum
from collections.abc import Sequence
from datetime import UTC, datetime

import attrs
from msgspec import Struct

from swarmtui.objects.comparing.spec_changes import changed_settings
from swarmtui.objects.constraints import meets_placement
from swarmtui.objects.health import enabled_health_check, health_timing
from swarmtui.objects.migrations import may_be_migration
from swarmtui.objects.records import Node, Service, Task
from swarmtui.objects.slots.crash_loops import RECOVERED_AFTER_S
from swarmtui.objects.slots.exits import unrequested_exit
from swarmtui.objects.slots.lifecycle import creation_order, is_running
from swarmtui.objects.specs import TaskSpec
from swarmtui.objects.states import TaskState
from swarmtui.objects.updates import is_rolling_back

START_AND_STOP_S = 60.0  # allowed for in a task's lifetime, besides the time of its health checks
SETTINGS_NAMED_MAX = 3


class RollbackOutlook(enum.Enum):
    """Where a rollback leads. The value says why it is not advised."""

    GOOD = ""
    NO_PREVIOUS = "there is no previous spec"
    INCOMPLETE = "the previous spec uses something that has been removed"
    SAME = "the previous spec runs the same tasks"
    FAILED = "the previous version has failed"
    UNPROVEN = "the previous version is not known to work"
    MIGRATION = "it runs only once, as a migration does, and that would run the previous one"


class RollbackVerdict(Struct, frozen=True):
    """`serving` names an earlier release whose tasks still run, or is ""."""

    outlook: RollbackOutlook
    serving: str = ""

    @property
    def is_advised(self) -> bool:
        return self.outlook is RollbackOutlook.GOOD


def judge_rollback(service: Service, tasks: Sequence[Task], nodes: Sequence[Node]) -> RollbackVerdict:
    """Judge a rollback by the service's own `tasks`."""
    history = _History(service, tasks, nodes)
    outlook = _find_outlook(service, history)
    if outlook is RollbackOutlook.GOOD and may_be_migration(service):
        outlook = RollbackOutlook.MIGRATION
    return RollbackVerdict(outlook, _describe_serving(service, history))


class _History:
    """The tasks of one service, oldest first, and what they show about its versions."""

    def __init__(self, service: Service, tasks: Sequence[Task], nodes: Sequence[Node]) -> None:
        self._tasks = sorted(tasks, key=creation_order)
        self._nodes = {node.id: node for node in nodes}
        self._last_change_at = max([service.updated_at, *(task.updated_at for task in tasks)])

    def tasks_of(self, version: TaskSpec) -> list[Task]:
        return [task for task in self._tasks if self._has_version(task, version)]

    def tasks_of_others(self, *versions: TaskSpec) -> list[Task]:
        return [task for task in self._tasks if not any(self._has_version(task, version) for version in versions)]

    def was_ready(self, task: Task) -> bool:
        """Whether the task is known to have been ready. One that crashes is `running` for a moment too."""
        if is_running(task):
            return self._last_change_at - task.updated_at >= RECOVERED_AFTER_S
        if task.status.state is not TaskState.SHUTDOWN:
            return False
        # Docker does not record whether a stopped task was ready, but would not let one that is not live this long.
        check = enabled_health_check(task.spec.container_spec)
        checks_s = health_timing(check).time_to_unhealthy_s if check else 0.0
        return task.status.healthy_s > checks_s + START_AND_STOP_S

    def has_only_failed(self, tasks: Sequence[Task]) -> bool:
        return any(map(_has_failed, tasks)) and not any(map(self.was_ready, tasks))

    def _has_version(self, task: Task, version: TaskSpec) -> bool:
        """Docker keeps a task after a change of placement, if its node still fits."""
        node = self._nodes.get(task.node_id)
        if node is not None and meets_placement(node, version.placement):
            return _is_same_version(attrs.evolve(task.spec, placement=version.placement), version)
        return _is_same_version(task.spec, version)


def _find_outlook(service: Service, history: _History) -> RollbackOutlook:
    if service.previous_spec is None:
        return RollbackOutlook.NO_PREVIOUS
    if service.missing_for_rollback:
        return RollbackOutlook.INCOMPLETE
    current = service.spec.task_template
    previous = service.previous_spec.task_template
    if _is_same_version(previous, current) and service.previous_spec.endpoint_spec == service.spec.endpoint_spec:
        return RollbackOutlook.SAME
    previous_tasks = [task for task in history.tasks_of(previous) if not _is_of_update(task, service)]
    if any(map(history.was_ready, previous_tasks)):
        return RollbackOutlook.GOOD
    if any(map(_has_failed, previous_tasks)):
        return RollbackOutlook.FAILED
    older_tasks = history.tasks_of_others(current, previous)
    has_never_taken_over = any(map(is_running, older_tasks)) or (older_tasks and not previous_tasks)
    if has_never_taken_over or is_rolling_back(service):
        return RollbackOutlook.UNPROVEN
    return RollbackOutlook.GOOD


def _is_same_version(first: TaskSpec, second: TaskSpec) -> bool:
    """A forced update makes no new version."""
    return attrs.evolve(first, force_update=second.force_update) == second


def _is_of_update(task: Task, service: Service) -> bool:
    """Whether the latest update created the task. Its spec does not tell, if only the ports have changed."""
    status = service.update_status
    return status is not None and 0 < status.started_at <= task.created_at


def _has_failed(task: Task) -> bool:
    fits_no_node = task.status.state is TaskState.PENDING and bool(task.status.error)
    return fits_no_node or unrequested_exit(task) is not None


def _describe_serving(service: Service, history: _History) -> str:
    """Name the oldest version that still runs and has not only failed, unless that is the current one."""
    for task in filter(is_running, history.tasks_of_others(service.spec.task_template)):
        if not history.has_only_failed(history.tasks_of(task.spec)):
            return _describe_release(task, service)
    return ""


def _describe_release(task: Task, service: Service) -> str:
    """Name the task's release. The image alone may not tell it from the failed ones, so this says when it started."""
    current = service.spec.task_template
    image = task.spec.container_spec.image
    tagged_image = image.partition("@")[0]
    current_image = current.container_spec.image
    has_tag_moved = image != current_image and current_image.partition("@")[0] == tagged_image
    features = [f"image {image if has_tag_moved else tagged_image}"]
    settings = [name for name in changed_settings(task.spec, current) if name != "image"]
    if settings:
        features.append(f"differs in {', '.join(settings[:SETTINGS_NAMED_MAX])}")
    started = datetime.fromtimestamp(task.created_at, UTC).strftime("%Y-%m-%d %H:%M UTC")
    return f"the release that has run since {started} ({', '.join(features)})"
