"""Recognises two ways in which a migration on a Docker swarm stays unfinished, although Docker reports no failure.

A migration may share a server's health check, which it cannot pass. Docker then stops it, and calls it complete if it
exits with 0. Only its container tells that from a success.

Docker does not replace a job's task if its node goes down, and lists it as running for another 24 hours.
"""

from collections.abc import Iterable, Sequence

from swarmtui.health.troubles import Trouble, TroubleKind, Wording
from swarmtui.objects.health import CheckKind
from swarmtui.objects.jobs import run_progress
from swarmtui.objects.matching import matches_spec
from swarmtui.objects.migrations import is_migration
from swarmtui.objects.records import Node, Service, Task
from swarmtui.objects.slots.lifecycle import has_ended, newest_tasks
from swarmtui.objects.states import NodeState, TaskCause, TaskState

DISABLE_CHECK = "healthcheck: {disable: true}"
STOPPED_FOR_CHECK = (
    "Docker has stopped it for failing its health check, so it may be half done, "
    "although Docker lists the task as Complete"
)
DISABLE_CHECK_ADVICE = f"Docker applies a health check to a migration too, so give it {DISABLE_CHECK}"


def disables_health_check(task: Task) -> bool:
    """Whether the task certainly has no check. If its spec merely has none, it gets that of its image."""
    check = task.spec.container_spec.healthcheck
    return check is not None and check.test[:1] == (CheckKind.NONE,)


def last_checked_runs(service: Service, tasks: Iterable[Task]) -> list[Task]:
    """Return the task that has ended last in each slot, if it is up to date and may have had a health check."""
    last_runs = newest_tasks(filter(has_ended, tasks))
    return [task for task in last_runs if matches_spec(task, service) and not disables_health_check(task)]


def stopped_run_trouble(service: Service, tasks: Sequence[Task]) -> Trouble | None:
    """Return a trouble if a migration's last run counts as complete, although its container shows a failed check."""
    if not is_migration(service):
        return None
    for task in last_checked_runs(service, newest_tasks(tasks)):
        if task.status.state is TaskState.COMPLETE and task.status.cause == TaskCause.CHECK_FAILED:
            advice = f"{DISABLE_CHECK_ADVICE}, and deploy again"
            return Trouble(service.name, TroubleKind.UNHEALTHY, STOPPED_FOR_CHECK, advice, Wording.NAMED)
    return None


def describe_unverified_runs(tasks: Sequence[Task], nodes: Iterable[Node]) -> str:
    """Say which contexts would tell whether these completed tasks have succeeded, or "" if their nodes are gone."""
    node_ids = {task.node_id for task in tasks}
    names = ", ".join(node.name for node in nodes if node.id in node_ids)
    if not names:
        return ""
    return (
        f"{tasks[0].service_name} exited with code 0; a context that reaches {names} in --docker would tell "
        f"whether Docker stopped it for a health check; to rule that out, give it {DISABLE_CHECK}"
    )


def lost_run_trouble(service: Service, tasks: Iterable[Task], nodes: Iterable[Node]) -> Trouble | None:
    """Return a trouble if a job's run waits for a task on a node that is down."""
    if not service.is_job:
        return None
    node_ids = {task.node_id for task in run_progress(service, tasks).active}
    down_names = [node.name for node in nodes if node.id in node_ids and node.status.state is NodeState.DOWN]
    if not down_names:
        return None
    names = ", ".join(down_names)
    verb = "is" if len(down_names) == 1 else "are"
    detail = f"its run is on {names}, which {verb} down, and Docker does not replace a job's task"
    advice = (
        f"start or reconnect {names}; or, once you are sure that the job no longer runs there, "
        f"run it again with: swarmtui service update --force --detach {service.name}"
    )
    return Trouble(service.name, TroubleKind.STUCK, detail, advice, Wording.NAMED)
