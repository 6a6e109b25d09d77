"""Decides what kill, stop, start, restart, pause and resume mean for a service or a task. Does no I/O.

The commands and `cluster.host.power` both get their step here and carry it out with `client.power`. They differ only
in what they wait for afterwards.
"""

from collections.abc import Collection, Sequence
from typing import Literal, get_args

import attrs

from swarmtui.client.errors import Refused
from swarmtui.client.targets import Names, ServiceTarget, TaskTarget, current_tasks, has_process, live_task, live_tasks
from swarmtui.health.convergence import compute_convergence
from swarmtui.health.obstacles import Obstacle, ObstacleRecords, find_obstacle
from swarmtui.health.troubles import paused_update_advice
from swarmtui.objects.dependencies import starting_order, waits_for_port
from swarmtui.objects.jobs import has_finished
from swarmtui.objects.matching import is_paused_halfway
from swarmtui.objects.records import Service, Task
from swarmtui.objects.run_state import RunState
from swarmtui.objects.states import TaskState
from swarmtui.objects.updates import Phase, phase_of
from swarmtui.wire.host_calls import PowerAction


@attrs.frozen
class Stop:
    """Stop a service's tasks until it is started again. `by_name` is False if the whole project is being stopped."""

    service: Service
    by_name: bool = True


@attrs.frozen
class Start:
    """Start a service that is stopped or has no task left. Its `stopped_dependencies` are started first, in order.

    A stopped scheduled job only resumes its schedule, unless `is_restart`.
    """

    service: Service
    stopped_dependencies: tuple[Service, ...] = ()
    is_restart: bool = False


@attrs.frozen
class Restart:
    """Replace a service's tasks, one at a time."""

    service: Service


@attrs.frozen
class Revive:
    """Start the replicas of a running service that have exited for good, if there are any.

    `stopped_tasks` still count as running, although another program has stopped their containers. They are ended first.
    """

    service: Service
    stopped_tasks: tuple[Task, ...] = ()


@attrs.frozen
class RestartTask:
    """Stop a task, and start a new one in its slot even if the restart policy would not."""

    task: Task


@attrs.frozen
class Signal:
    """Signal these tasks. `tasks` is empty if there is nothing to do, as for killing a task that has ended.

    With `for_s`, the host undoes a kill or pause after that time.
    """

    tasks: tuple[Task, ...]
    action: Literal["kill", "stop", "pause", "resume"]
    for_s: float | None = None


Step = Stop | Start | Restart | Revive | RestartTask | Signal


class KeptDown(Refused):
    """A restart would stop working tasks whose replacements could not start."""

    def __init__(self, service: Service, obstacle: Obstacle) -> None:
        advice = f"{obstacle.trouble.see}, or restart both: swarmtui restart {obstacle.trouble.service} {service.name}"
        super().__init__(
            "dependency", f"cannot restart {service.name}: it would stay down, because {obstacle}; {advice}"
        )


def plan_power(
    names: Names, target: ServiceTarget | TaskTarget, action: PowerAction, now: float, skipped: Collection[str] = ()
) -> Step:
    """Return the step that carries out the action. `now` is in seconds since the epoch. Raises Refused.

    The services in `skipped` are not started, even if the target depends on them.
    """
    if action not in get_args(PowerAction):
        raise Refused("invalid", f"unknown action {action!r}: expected one of {', '.join(get_args(PowerAction))}")
    if isinstance(target, TaskTarget):
        return _plan_for_task(names, target, action, now)
    service = target.service
    if action == "stop":
        return Stop(service)
    if action == "start":
        return plan_start(names, service, skipped)
    if action == "restart":
        if service.stopped:
            return Start(service, _stopped_dependencies(names, service, skipped), is_restart=True)
        refuse_unsafe_restart(names, service, now)
        return Restart(service)
    tasks = tuple(live_tasks(names, target))
    if not tasks and action != "resume":
        raise Refused("task", f"{target.name} has no running task")
    if action == "pause":
        _refuse_if_tasks_are_coming(names, service, tasks)
    return Signal(tasks, action)


def with_time_limit(step: Step, names: Names, for_s: float | None) -> Step:
    """Return a kill or pause that is undone after `for_s` seconds, if that is given. Raises Refused."""
    if for_s is None or not isinstance(step, Signal):
        return step
    service_ids = {task.service_id for task in step.tasks}
    for service in names.services:
        if service.id in service_ids and service.is_job and step.action == "kill":
            advice = f"kill it without a time limit, and run it again with: swarmtui restart {service.name}"
            raise Refused("task", f"{service.name} is a job, whose kill cannot be undone; {advice}")
    return attrs.evolve(step, for_s=for_s)


def _refuse_if_tasks_are_coming(names: Names, service: Service, running_tasks: Sequence[Task]) -> None:
    """Refuse to pause a service while one of its replicas is about to get a new task, which would not be paused."""
    if service.is_job or service.stopped:
        return
    convergence = compute_convergence(service, names.tasks, names.nodes)
    started = {task.name for task in running_tasks if task.desired_state <= TaskState.RUNNING}
    is_updating = phase_of(service) in (Phase.PENDING, Phase.UPDATING, Phase.ROLLING_BACK)
    # Replicas that have exited for good, or that fit on no node, get no new task.
    missing = convergence.wanted - len(started) - convergence.ended - convergence.unplaceable
    awaits_new_task = missing > 0 or (is_updating and convergence.outdated)
    if awaits_new_task and not convergence.is_settled:
        problem = f"cannot pause {service.name}: a replica is about to get a new task, which would keep running"
        raise Refused("task", f"{problem}; wait for it, or pause single replicas such as {running_tasks[0].name}")


def _plan_for_task(names: Names, target: TaskTarget, action: PowerAction, now: float) -> Step:
    if action == "start":
        if not has_process(target.task):
            raise Refused("task", why_no_task_runs(names, target, now))
        return Signal((), "resume")  # only the managers can start a task, and this one runs
    task = live_task(names, target)
    if action == "restart":
        for service in names.services:
            if service.id == task.service_id:
                _refuse_if_not_replaced(service, target)
                refuse_if_kept_down(names, service, now)
                _refuse_if_being_updated(service)
        return RestartTask(task)
    has_ended = task.status.state.is_terminal
    if has_ended and action in ("pause", "resume"):
        raise Refused("task", f"{target.name} is not running")
    return Signal(() if has_ended else (task,), action)


def plan_start(names: Names, service: Service, skipped: Collection[str] = ()) -> Start | Revive:
    """Return Start for a service that is stopped or has no task left, and otherwise Revive."""
    tasks = current_tasks(names, service)
    if service.stopped or not tasks:
        return Start(service, _stopped_dependencies(names, service, skipped))
    return Revive(service, tuple(task for task in tasks if task.status.stopped_from_outside))


def _stopped_dependencies(names: Names, service: Service, skipped: Collection[str]) -> tuple[Service, ...]:
    """Return the stopped services that this one depends on, even indirectly, in the order in which to start them.

    An optional dependency is omitted if it has run to its end, or if `up` did not select it. In that case it may belong
    to a profile that the user has not activated.
    """
    by_name = {other.name: other for other in names.services if other.name not in skipped}
    needed: set[str] = set()
    reached = list(service.awaited)
    for dependency in reached:  # The list grows during the loop.
        other = by_name.get(dependency.service)
        if other is None or other.name in needed:
            continue
        if dependency.required or not (other.run_state is RunState.LEFT_OUT or has_finished(other, names.tasks)):
            needed.add(other.name)
            reached += other.spec.depends_on
    stopped = (other for other in names.services if other.name in needed and other.stopped)
    return tuple(other for group in starting_order(stopped, names.services) for other in group)


def why_no_task_runs(names: Names, target: ServiceTarget | TaskTarget, now: float) -> str:
    """Say why `start` cannot make the target run, and what to do instead."""
    name = target.service.name if isinstance(target, ServiceTarget) else target.task.service_name
    if isinstance(target, TaskTarget) and target.task.status.state.is_terminal:
        return f"{target.name} is not running; start exited replicas with: swarmtui start {name}"
    if isinstance(target, TaskTarget) and waits_for_port(target.task):
        return f"{target.name} {target.task.status.error}; see: swarmtui status"
    service = next((service for service in names.services if service.name == name), None)
    obstacle = None if service is None else find_obstacle(service, names, now)
    if obstacle:
        return f"{target.name} is not running, because {obstacle}; {obstacle.trouble.see}"
    return f"{target.name} is not running; to see why the managers have not started it: swarmtui service ps {name}"


def refuse_unsafe_restart(names: Names, service: Service, now: float) -> None:
    """Raise Refused if a restart would replace working tasks with ones that cannot work."""
    _refuse_if_update_paused(names, service)
    refuse_if_kept_down(names, service, now)


def refuse_if_kept_down(names: ObstacleRecords, service: Service, now: float) -> None:
    """Raise KeptDown if the service has running tasks and a dependency would keep new ones from starting."""
    is_running = any(task.service_id == service.id and has_process(task) for task in names.tasks)
    if not is_running:
        return
    if obstacle := find_obstacle(service, names, now):
        raise KeptDown(service, obstacle)


def _refuse_if_update_paused(names: Names, service: Service) -> None:
    """Refuse while an update is paused halfway, because a restart would give every task the spec that failed."""
    tasks = [task for task in names.tasks if task.service_id == service.id]
    if is_paused_halfway(service, tasks, {node.id: node for node in names.nodes}.get):
        convergence = compute_convergence(service, tasks, names.nodes)
        raise Refused(
            "update",
            f"cannot restart {service.name}: its update is paused, and the tasks that still run the "
            f"other version would get the one that failed; {paused_update_advice(service, convergence)}",
        )


def _refuse_if_not_replaced(service: Service, target: TaskTarget) -> None:
    """Refuse to restart one task of a stopped service or of a job.

    A task is restarted by stopping it, after which the leader creates a new one. For a stopped service the leader
    creates none, and a job would count the exit as the task's result.
    """
    name = service.name
    if service.stopped:
        raise Refused("task", f"cannot restart {target.name}: {name} is stopped; start it with: swarmtui start {name}")
    if service.is_job:
        raise Refused(
            "task", f"cannot restart {target.name}: {name} is a job; run all of it again with: swarmtui restart {name}"
        )


def _refuse_if_being_updated(service: Service) -> None:
    """Refuse to restart one task during an update, which would count the exit as a failure."""
    if phase_of(service) in (Phase.PENDING, Phase.UPDATING, Phase.ROLLING_BACK):
        advice = f"wait for that, or restart all its tasks with: swarmtui restart {service.name}"
        raise Refused("update", f"{service.name} is being updated; {advice}")
