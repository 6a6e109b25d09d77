"""Undoes what a test did to a cluster: ends its faults, starts what it killed or stopped, and waits for health."""

import time
import warnings
from collections import Counter
from collections.abc import Sequence
from contextlib import suppress

import attrs

from swarmtui.client import BlockingCluster, ClientError, Consistency, FaultMissedWarning, NoCluster, NoHost
from swarmtui.client.errors import TryAgain
from swarmtui.client.waiting import POLL_INTERVAL_S
from swarmtui.health.verdict import ServiceVerdict, judge_service
from swarmtui.objects.events import EventKind
from swarmtui.objects.health import enabled_health_check, is_paused, is_unhealthy
from swarmtui.objects.records import Node, Service, Task
from swarmtui.objects.servers import is_server
from swarmtui.objects.slots.crash_loops import list_exits
from swarmtui.objects.slots.lifecycle import newest_tasks
from swarmtui.objects.specs import ServiceSpec
from swarmtui.objects.states import RestartCondition, TaskState
from swarmtui.wire.host_calls import Heal, Power

RESET_TIMEOUT_S = 60.0
# A reset looks for more services to start after each round, because a node reports its lost tasks only when it is back.
# The rounds grow, because each one runs the health checks again, and those may be slow.
FIRST_ROUND_S = 1.0
ROUND_SHARE = 0.5  # of the time that the reset has taken so far
STARTS_MAX = 3  # of one service in one reset
HOST_TIMEOUT_S = 10.0


@attrs.frozen
class ClusterBaseline:
    """The state of a cluster at one moment, to compare with an earlier or a later one."""

    services: Sequence[Service] = ()
    tasks: Sequence[Task] = ()
    nodes: Sequence[Node] = ()
    node_pids: frozenset[int] = frozenset()
    open_ports: frozenset[int] = frozenset()

    @property
    def specs(self) -> object:
        """The specs of the services and the nodes, which a reset does not restore. Use this only to compare states."""
        service_specs = {service.id: _without_restarts(service.spec) for service in self.services}
        node_specs = {node.id: node.spec for node in self.nodes}
        return service_specs, node_specs

    @property
    def stopped_ids(self) -> set[str]:
        return {service.id for service in self.services if service.stopped}

    def verdict(self, service: Service) -> ServiceVerdict:
        return judge_service(service, self.tasks, self.nodes)

    def can_replace(self, initial: ClusterBaseline) -> bool:
        """Whether another test may begin in this healthy state instead of the `initial` one.

        That requires the same specs, the same stopped services and the same node processes. After a node's restart, the
        records may still show tasks as running that the node has lost.
        """
        return (self.specs, self.stopped_ids, self.node_pids) == (initial.specs, initial.stopped_ids, initial.node_pids)

    @property
    def health_summary(self) -> object:
        """A summary for comparing states. If it equals that of a healthy state, the cluster is still healthy."""
        tasks = {
            task.id: (task.status.state, task.desired_state, is_paused(task), is_unhealthy(task)) for task in self.tasks
        }
        services = {
            service.id: (service.spec_version, service.run_state, service.revived, service.revived_slots)
            for service in self.services
        }
        return tasks, services, {node.id: node.status.state for node in self.nodes}, self.node_pids, self.open_ports


def _without_restarts(spec: ServiceSpec) -> ServiceSpec:
    return attrs.evolve(spec, task_template=attrs.evolve(spec.task_template, force_update=0))


def services_to_start(initial: ClusterBaseline, current: ClusterBaseline) -> list[str]:
    """Return the services that were meant to run at first, and that will not run again by themselves."""
    started_ids = {service.id for service in initial.services if not service.stopped}
    return [
        service.name
        for service in current.services
        if service.id in started_ids and _is_down(current.verdict(service), initial)
    ]


def services_to_restart(current: ClusterBaseline) -> list[str]:
    """Return the services whose crashes would lengthen a later restart delay, or use up its attempts."""

    def has_crashed(service: Service) -> bool:
        policy = service.spec.task_template.restart_policy
        if policy.condition is RestartCondition.NONE:
            return False
        exits = list_exits(current.verdict(service).slots)
        # A kill by the test does not lengthen the delay, but it does use up one of a limited number of attempts.
        return any(policy.max_attempts or not task_exit.by_user for task_exit in exits)

    def is_restartable(service: Service) -> bool:
        return not (service.stopped or service.is_job or _has_completed_script(current.verdict(service)))

    return [service.name for service in current.services if is_restartable(service) and has_crashed(service)]


def newly_completed(before: ClusterBaseline, current: ClusterBaseline) -> set[str]:
    """Return the IDs of the tasks that ran before, and have since exited with code 0 without being replaced."""
    running_before = {task.id for task in before.tasks if task.status.state is TaskState.RUNNING}
    non_job_ids = {service.id for service in current.services if not (service.is_job or service.schedule)}
    completed = filter(_is_complete, newest_tasks(current.tasks))
    return {task.id for task in completed if task.id in running_before and task.service_id in non_job_ids}


def _is_complete(task: Task) -> bool:
    return task.status.state is TaskState.COMPLETE


def _is_down(verdict: ServiceVerdict, initial: ClusterBaseline) -> bool:
    """Whether the service is stopped, or has tasks that ended during the test and will not be replaced."""
    service = verdict.service
    if service.stopped or service.schedule:
        return service.stopped
    if verdict.convergence.failures or service.is_job:
        return bool(verdict.convergence.failures)
    initially_complete = {task.id for task in initial.tasks if _is_complete(task)}
    completed_during_test = any(task.id not in initially_complete for task in verdict.completed_tasks)
    return completed_during_test and not _has_completed_script(verdict)


def _has_completed_script(verdict: ServiceVerdict) -> bool:
    """Whether a script, such as a migration, has exited with code 0 and was not interrupted. It must not run again."""
    has_check = enabled_health_check(verdict.service.spec.task_template.container_spec)
    if is_server(verdict.service) or has_check or not verdict.completed_tasks:
        return False
    return not any(task.status.ended_by_user for task in newest_tasks(verdict.tasks))


def heal_quietly(cluster: BlockingCluster) -> None:
    """End the host's faults. Drop the data that they hold, or TCP would deliver it seconds later, in another test.

    The plugin reports misses itself, whatever the filters for warnings are.
    """
    with warnings.catch_warnings(action="ignore", category=FaultMissedWarning):
        cluster.host.end_faults(Heal(drops_held=True))


class Resetter:
    """Returns a cluster to the healthy state that it has when this object is created.

    It keeps three states to compare: that initial one, the last one that was healthy, and the latest one that it read.
    """

    def __init__(self, cluster: BlockingCluster, timeout_s: float | None = None) -> None:
        self._cluster = cluster
        self._timeout_s = timeout_s or RESET_TIMEOUT_S
        self._initial_state = self._healthy_state = self._latest_state = self._read_state()

    def reset(self) -> bool:
        """Return whether another test may use the cluster. Raises ClientError if it does not become healthy."""
        began = time.monotonic()
        deadline = began + self._timeout_s
        starts = Counter[str]()
        before = self._healthy_state
        while True:
            waited_s = time.monotonic() - began
            try:
                self._repair(starts, round_s=max(FIRST_ROUND_S, waited_s * ROUND_SHARE))
            except NoHost, NoCluster:  # the test shut it down
                return False
            except ClientError:
                if (
                    self._latest_state.specs != self._initial_state.specs
                ):  # the test may have broken a service on purpose
                    return False
                if time.monotonic() >= deadline or max(starts.values(), default=0) >= STARTS_MAX:
                    raise
                time.sleep(POLL_INTERVAL_S)
            else:
                return self._latest_state.can_replace(self._initial_state) and not self._may_have_lost_task(before)

    def _may_have_lost_task(self, before: ClusterBaseline) -> bool:
        """Whether a task has exited with code 0 since `before`, perhaps because of a fault or a restart.

        The program may be a queue worker that quit when its connection broke, and must run again. It may also be a slow
        script that has finished, and must not. The records cannot tell which, but a new cluster is right for both.
        """
        if not newly_completed(before, self._latest_state):
            return False
        slots = {task.name: task.id for task in newest_tasks(self._initial_state.tasks)}
        scheduled = {service.id for service in self._latest_state.services if service.schedule}
        has_restarts = any(
            slots.get(task.name) != task.id
            for task in newest_tasks(self._latest_state.tasks)
            if task.service_id not in scheduled
        )
        return has_restarts or any(event.kind == EventKind.FAULT for event in self._cluster.events(follow=False))

    def try_reset(self) -> bool:
        """Like `reset`, but return False instead of raising."""
        with suppress(ClientError):
            return self.reset()
        return False

    def _repair(self, starts: Counter[str], round_s: float) -> None:
        """Undo the faults and start what is down, counting the starts of each service in `starts`.

        Raises ClientError unless all services work within `round_s`.
        """
        host = self._cluster.host.report(HOST_TIMEOUT_S)
        if host.is_shutting_down:
            raise NoHost("the cluster is shutting down")
        if host.faults or any(node.power is not Power.RUNNING for node in host.nodes):
            heal_quietly(self._cluster)
        state = self._latest_state = self._read_state()
        frozen = self._cluster.tasks.frozen(state.tasks, strict=True)
        if state.health_summary == self._healthy_state.health_summary and not frozen:
            return
        for task in (*filter(is_paused, state.tasks), *frozen):
            self._cluster.tasks.signal(task.id, "resume")
        if frozen:  # look again: the record of a task that has just ended may still say that it runs
            raise TryAgain(f"{frozen[0].name} was paused or killed by another program")
        for name in services_to_start(self._initial_state, state):
            self._cluster.host.power(f"service/{name}", "start")
            starts[name] += 1
        for name in services_to_restart(state):
            if not starts[name]:  # it may crash again until its dependencies are back
                self._cluster.host.power(f"service/{name}", "restart")
                starts[name] += 1
        self._cluster.services.wait_healthy(timeout_s=round_s)
        self._healthy_state = self._latest_state = self._read_state()

    def _read_state(self) -> ClusterBaseline:
        host = self._cluster.host.report(HOST_TIMEOUT_S)
        read = self._cluster.records(Service.TABLE, Task.TABLE, Node.TABLE, consistency=Consistency.LINEARIZABLE)
        return ClusterBaseline(
            [record for record in read.records if isinstance(record, Service)],
            [record for record in read.records if isinstance(record, Task)],
            [record for record in read.records if isinstance(record, Node)],
            frozenset(node.pid for node in host.nodes),
            frozenset(port.port for port in host.published if port.listening),
        )
