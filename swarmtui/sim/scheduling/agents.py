"""Simulated agents, one per node, that run the tasks assigned by the leader.

An agent opens a session over the simulated network to the leader that its node knows. As on a TCP connection, nothing
arrives after a lost frame, so the session stays silent until one side times out. Tasks die with their node, but the
agent remembers the term and index of the last assignment that it accepted.
"""

import random
from collections.abc import Callable

import attrs

from swarmtui.objects.dispatch import (
    Assignment,
    Beat,
    DispatchMessage,
    Register,
    Registered,
    SessionEnded,
    StatusReport,
)
from swarmtui.objects.health import CHECK_FAILED, HEALTHY_AFTER_S, UNHEALTHY, enabled_health_check
from swarmtui.objects.records import NODE_WAS_RESTARTED, NodeDescription, Task, TaskStatus
from swarmtui.objects.slots.restart_rule import is_last_attempt
from swarmtui.objects.specs import Resources
from swarmtui.objects.states import TaskCause, TaskState
from swarmtui.raft.errors import require
from swarmtui.sim.nodes.node import SimulatedNode
from swarmtui.sim.nodes.testbed import Testbed
from swarmtui.sim.scheduling.programs import Execution, SimulatedProgram, task_program
from swarmtui.sim.scheduling.state import SchedulingState

POLL_INTERVAL_S = 0.1
STEP_SHARE = 0.7  # chance that a poll advances a task by one state
FAILURE_SHARE = 0.004  # chance that a running task fails at a poll
EARLY_END_SHARE = 0.03  # chance that a task ends early at a poll, in runs with `Parameters.varied`
TIMEOUT_BEATS = 3.0  # an agent drops its session after this many heartbeat intervals of silence
RESOURCES = Resources(4_000_000_000, 8 << 30)


@attrs.define
class SimulatedProcess:
    """A task as its agent has it. `execution` is None until its program has started."""

    task: Task
    status: TaskStatus
    execution: Execution | None = None
    state_since: float = 0.0  # simulated time, which ignores changes of the wall clock


@attrs.define(eq=False)
class SimulatedSession:
    """An agent's session with a leader. `is_broken` is set once a frame is lost; nothing arrives after that."""

    name: str
    leader: str
    heard_at: float  # when the leader's last message arrived
    beat_at: float  # when the next heartbeat is due
    is_open: bool = False
    is_broken: bool = False
    last_arrival: dict[tuple[str, str], float] = attrs.field(factory=dict)


class SimulatedAgent:
    """A node's agent. `last_assignment` is the highest (term, index) that it has accepted, and survives crashes."""

    def __init__(
        self,
        scheduling: SchedulingState,
        send_to_leader: Callable[[SimulatedAgent, SimulatedSession, DispatchMessage], None],
        node: SimulatedNode,
    ) -> None:
        self.scheduling = scheduling
        self.send_to_leader = send_to_leader
        self.cluster = scheduling.cluster
        self.id = node.id
        self.node = node
        self.rng = random.Random(f"agent {self.cluster.seed} {node.id}")
        self.incarnation = 0  # the node's incarnation at the last poll; if it differs, the node has restarted
        self.last_assignment = (0, 0)
        self.processes: dict[str, SimulatedProcess] = {}
        self.session: SimulatedSession | None = None
        self.session_count = 0
        self.serial = 0  # the number of the last status report
        self.unreported: dict[str, None] = {}  # the IDs of the tasks whose status must be reported, as an ordered set
        self.beat_s = 1.0

    def begin(self) -> None:
        self.cluster.after(self.rng.uniform(0, POLL_INTERVAL_S), self._poll)

    def move_to(self, node: SimulatedNode) -> None:
        """Attach the agent to the new Raft member that replaces its node, which counts as a restart."""
        self.node = node
        self.incarnation = -1  # differs from every incarnation, so the next poll sees a restart

    def running_tasks(self) -> list[Task]:
        if self.node.core is None:
            return []
        states = (TaskState.STARTING, TaskState.RUNNING)
        return [process.task for process in self.processes.values() if process.status.state in states]

    def update_executions(self) -> None:
        """Advance the tasks' simulated programs to the current time, since they also run between the agent's polls."""
        if not self.node.core or self.node.incarnation != self.incarnation:
            return
        for process in self.processes.values():
            if process.execution is not None and not process.status.state.is_terminal:
                process.execution.run_until(self.cluster.now)

    def stop_tasks(self) -> None:
        """Stop all tasks, as `swarmtui down` does before the node exits."""
        if not self.node.is_running or self.node.incarnation != self.incarnation:
            return
        for process in self.processes.values():
            if not process.status.state.is_terminal:
                self._set_state(process, TaskState.SHUTDOWN)

    def _poll(self) -> None:
        if self.scheduling.is_active:
            self.cluster.after(POLL_INTERVAL_S * self.rng.uniform(0.5, 1.5), self._poll)
        if self.node.incarnation != self.incarnation:
            self._on_node_restart()
        if self.node.is_running:
            self._advance_tasks_and_report()

    def _on_node_restart(self) -> None:
        """Drop the session and fail all tasks, because the node's process has ended since the last poll."""
        self.incarnation = self.node.incarnation
        self.session = None
        for process in self.processes.values():
            if not process.status.state.is_terminal:
                process.status = attrs.evolve(process.status, passed_monitor=False)  # lost on a restart
                self._set_state(process, TaskState.FAILED, NODE_WAS_RESTARTED, TaskCause.NODE_RESTARTED)

    def _advance_tasks_and_report(self) -> None:
        now = self.cluster.now
        session = self.session
        for process in list(self.processes.values()):
            if self.rng.random() < STEP_SHARE:
                self._advance_task(process)
        if session is None:
            self._connect()
            return
        if now - session.heard_at > TIMEOUT_BEATS * self.beat_s:
            self.session = None
            return
        if session.is_open and now >= session.beat_at:
            session.beat_at = now + self.beat_s
            self._send(Beat(session.name))
        if session.is_open and self.unreported:
            self.serial += 1
            statuses = tuple((id, self.processes[id].status) for id in self.unreported if id in self.processes)
            self.unreported.clear()
            self._send(StatusReport(session.name, self.serial, statuses))

    # ---- the session ----

    def _connect(self) -> None:
        core = self.node.core
        assert core is not None
        leader = core.role.leader
        if not leader:
            return
        self.session_count += 1
        name = f"{self.id}-{self.session_count}"
        self.session = SimulatedSession(name, leader, self.cluster.now, self.cluster.now)
        description = NodeDescription(hostname=self.id, os="sim", architecture="sim", resources=RESOURCES)
        self._send(Register(self.id, name, description, f"sim:{self.id}"))

    def _send(self, message: DispatchMessage) -> None:
        session = self.session
        assert session is not None
        self.send_to_leader(self, session, message)

    def receive(self, session: SimulatedSession, message: DispatchMessage) -> None:
        """Handle a message from the leader, unless it belongs to an earlier session."""
        if session is not self.session or self.node.incarnation != self.incarnation:
            return
        session.heard_at = self.cluster.now
        match message:
            case Registered(heartbeat_s=beat_s):
                session.is_open = True
                self.beat_s = beat_s
                self.unreported = dict.fromkeys(self.processes)
            case SessionEnded():
                self.session = None
            case Assignment():
                self._apply_assignment(message)

    # ---- tasks ----

    def _apply_assignment(self, assignment: Assignment) -> None:
        if (assignment.term, assignment.index) < self.last_assignment:
            return
        self.last_assignment = (assignment.term, assignment.index)
        for task in assignment.tasks:
            process = self.processes.get(task.id)
            if process is not None:
                process.task = attrs.evolve(task, desired_state=max(task.desired_state, process.task.desired_state))
            elif not task.status.state.is_terminal:
                require(task.node_id == self.id, "a node is given its own tasks", node=self.id, task=task)
                self.processes[task.id] = SimulatedProcess(task, task.status)
        removed_ids = set(assignment.removed)
        if assignment.complete:
            removed_ids |= set(self.processes) - {task.id for task in assignment.tasks}
        for id in removed_ids:
            self.processes.pop(id, None)
            self.unreported.pop(id, None)

    def _set_state(self, process: SimulatedProcess, state: TaskState, error: str = "", cause: str = "") -> None:
        wall = max(self.scheduling.wall_time, process.status.timestamp + 1e-6)
        process.status = attrs.evolve(process.status, state=state, timestamp=wall, error=error, cause=cause)
        process.state_since = self.cluster.now
        self.unreported[process.task.id] = None

    def _draw_optional_next_state(self, process: SimulatedProcess) -> TaskState | None:
        """Draw a next state that occurs only in runs with `Parameters.varied`, or return None.

        Those states are an early end, the completion of a job's task, and ACCEPTED and PREPARING.
        """
        if not self.cluster.parameters.varied:
            return None
        state = process.status.state
        if self.scheduling.in_fault_phase and self.rng.random() < EARLY_END_SHARE:
            has_started = state >= TaskState.STARTING
            return self.rng.choice([TaskState.FAILED, TaskState.COMPLETE]) if has_started else TaskState.REJECTED
        if state is TaskState.RUNNING and process.task.job_iteration:
            return TaskState.COMPLETE
        return {TaskState.ASSIGNED: TaskState.ACCEPTED, TaskState.ACCEPTED: TaskState.PREPARING}.get(state)

    def _advance_task(self, process: SimulatedProcess) -> None:
        """Move the task on by at most one state, according to its desired state and to what its program does."""
        state = process.status.state
        desired = process.task.desired_state
        program = task_program(process.task.spec)
        if state.is_terminal:
            return
        if desired >= TaskState.SHUTDOWN:
            self._set_state(process, TaskState.SHUTDOWN)
        elif process.execution is not None and process.execution.run_until(self.cluster.now):
            self._handle_failure(process, program)
        elif program is SimulatedProgram.MISSING:
            self._set_state(process, TaskState.REJECTED, error="no such program")
        elif (next_state := self._draw_optional_next_state(process)) is not None:
            self._set_state(process, next_state)
        elif state < TaskState.READY:
            self._set_state(process, TaskState.READY)
        elif state is TaskState.READY and desired >= TaskState.RUNNING:
            has_health_check = enabled_health_check(process.task.spec.container_spec) is not None
            self._set_state(process, TaskState.STARTING if has_health_check else TaskState.RUNNING)
            self.cluster.counts["tasks started"] += 1
            process.execution = Execution(process.task, self.cluster.now)
            self.scheduling.executions.append(process.execution)
        elif state is TaskState.STARTING and program is not SimulatedProgram.NEVER_HEALTHY:
            self._set_state(process, TaskState.RUNNING)
        elif state is TaskState.RUNNING:
            self._update_running_task(process)

    def _update_running_task(self, process: SimulatedProcess) -> None:
        """Fail a running task at random, or report that it has passed its trial or its monitor period."""
        status = process.status
        running_s = self.cluster.now - process.state_since
        may_fail = self.scheduling.in_fault_phase and not self.cluster.parameters.updates
        if may_fail and self.rng.random() < FAILURE_SHARE:
            self._set_state(process, TaskState.FAILED, error="it ended by itself")
        elif process.task.on_trial and not status.passed_trial and running_s >= HEALTHY_AFTER_S:
            process.status = attrs.evolve(status, timestamp=status.timestamp + 1e-6, passed_trial=True)
            self.unreported[process.task.id] = None
        elif not status.passed_monitor and 0 < process.task.monitor_s <= running_s:
            process.status = attrs.evolve(status, timestamp=status.timestamp + 1e-6, passed_monitor=True)
            self.unreported[process.task.id] = None

    def _handle_failure(self, process: SimulatedProcess, program: SimulatedProgram) -> None:
        """Fail a task whose program crashed. An unhealthy task fails only if it would be replaced."""
        is_replaced = self.session is not None and not is_last_attempt(process.task)
        if program is SimulatedProgram.CRASHES or is_replaced:
            self._set_state(process, TaskState.FAILED, error=program.value)
        elif not process.status.error:
            process.status = attrs.evolve(process.status, message=CHECK_FAILED)
            self._set_state(process, process.status.state, f"{UNHEALTHY}{program}", TaskCause.CHECK_FAILED)


def send_frame(
    cluster: Testbed,
    source: SimulatedNode,
    target: SimulatedNode,
    session: SimulatedSession,
    on_arrival: Callable[[], None],
) -> None:
    """Deliver a frame in order over the session's connection. Nothing is delivered after a lost frame."""
    if session.is_broken:
        return
    path = (source.id, target.id)
    if source is not target and path in cluster.network.cuts:
        session.is_broken = True
        return
    arrival = cluster.network.arrival_time(path, cluster.now)
    arrival = max(arrival, session.last_arrival.get(path, 0.0))
    session.last_arrival[path] = arrival
    cluster.at(arrival, cluster.deliver_if_alive, target, target.incarnation, on_arrival)
