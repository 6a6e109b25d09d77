"""The dispatcher: sessions, assignments, status reports and heartbeat timeouts."""

import pytest

from swarmtui.manager.dispatcher.dispatcher import ConfirmLeadership, Effect, SendToAgent
from swarmtui.manager.dispatcher.silence_clock import OVERSLEPT_S, RECHECK_DELAY_S, SilenceClock
from swarmtui.manager.leadership import SessionKey
from swarmtui.manager.reconciler import Moment
from swarmtui.objects.dispatch import Assignment, Beat, Register, Registered, ReportReceived, SessionEnded, StatusReport
from swarmtui.objects.operations import Remove
from swarmtui.objects.records import Node, NodeDescription, TaskStatus
from swarmtui.objects.states import NodeState, TaskState
from tests.manager.minicluster import WALL, MiniCluster, Program

KEY = SessionKey("n1", "mine", "n2")


class ManualAgent:
    """Plays the agent of n1 by hand, in place of its fake agent."""

    def __init__(self) -> None:
        self.cluster = MiniCluster(3)
        self.cluster.agents["n1"].reconnect_at = None
        self.cluster.run(0.5)

    def send(self, message: object, key: SessionKey = KEY) -> None:
        self.cluster.manager.feed(key, message, self.cluster.moment)  # type: ignore[arg-type]

    def step(self) -> list[Effect]:
        """Apply all proposals and return the effects, without confirming the leadership."""
        cluster = self.cluster
        effects: list[Effect] = []
        for _ in range(10):
            for batch in cluster.manager.reconcile(cluster.moment):
                cluster.manager.on_outcome(batch, cluster.commit(batch.transaction).verdict, cluster.moment)
            effects += cluster.manager.effects(cluster.moment)
            cluster.now += 0.005
        return effects

    def received(self, effects: list[Effect], kind: type) -> list[object]:
        sends = [each for each in effects if isinstance(each, SendToAgent) and each.key.node_id in ("n1", "nobody")]
        return [each.message for each in sends if isinstance(each.message, kind)]

    def register(self) -> None:
        self.send(Register("n1", "mine", self.cluster.description("n1"), "127.0.0.1:7001"))
        self.step()
        self.cluster.manager.dispatcher.on_leadership_confirmed([KEY])
        self.step()


def test_complete_set_is_sent_only_after_leadership_is_confirmed() -> None:
    manual = ManualAgent()
    manual.send(Register("n1", "mine", NodeDescription("n1"), "127.0.0.1:7001"))
    effects = manual.step()
    assert manual.received(effects, Registered) == [Registered("mine", 1, 1.0, 3.0)]
    assert manual.received(effects, Assignment) == []
    assert [each for each in effects if isinstance(each, ConfirmLeadership)] == [ConfirmLeadership((KEY,))]
    assert manual.cluster.store.get(Node, "n1").status.state is NodeState.READY
    manual.cluster.service(replicas=3)
    assert manual.received(manual.step(), Assignment) == []
    manual.cluster.manager.dispatcher.on_leadership_confirmed([KEY])
    (assignment,) = manual.received(manual.step(), Assignment)
    assert isinstance(assignment, Assignment)
    assert (assignment.complete, assignment.term, len(assignment.tasks)) == (True, 1, 1)
    assert assignment.index == manual.cluster.store.index


def test_confirmation_of_an_earlier_session_does_not_count_for_a_later_one() -> None:
    manual = ManualAgent()
    manual.register()
    later = SessionKey("n1", "later", "n3")
    manual.send(Register("n1", "later", manual.cluster.description("n1"), "127.0.0.1:7001"), later)
    effects = manual.step()
    assert manual.received(effects, SessionEnded) == [SessionEnded("mine", "the node opened a newer session")]
    manual.cluster.manager.dispatcher.on_leadership_confirmed([KEY])
    assert manual.received(manual.step(), Assignment) == []


def agent_with_one_task() -> tuple[ManualAgent, Assignment]:
    manual = ManualAgent()
    manual.register()
    manual.cluster.service(replicas=1, constraints=("node.hostname == n1",))
    (assignment,) = manual.received(manual.step(), Assignment)
    assert isinstance(assignment, Assignment)
    return manual, assignment


def test_changes_follow_the_complete_set() -> None:
    manual, assignment = agent_with_one_task()
    (task,) = assignment.tasks
    assert not assignment.complete
    assert task.desired_state is TaskState.RUNNING
    running = TaskStatus(TaskState.RUNNING, WALL + 1000, "running", pid=5)
    manual.send(StatusReport("mine", 1, ((task.id, running),)))
    assert manual.received(manual.cluster.manager.effects(manual.cluster.moment), ReportReceived) == []
    effects = manual.step()
    assert manual.received(effects, ReportReceived) == [ReportReceived("mine", 1)]
    assert manual.received(effects, Assignment) == []  # an agent's own report is not sent back to it
    manual.cluster.scale("web", 0)
    (assignment,) = manual.received(manual.step(), Assignment)
    assert isinstance(assignment, Assignment)
    assert [each.desired_state for each in assignment.tasks] == [TaskState.REMOVE]
    stopped = TaskStatus(TaskState.SHUTDOWN, WALL + 1001, "shutdown")
    manual.send(StatusReport("mine", 2, ((task.id, stopped),)))
    (assignment,) = manual.received(manual.step(), Assignment)
    assert isinstance(assignment, Assignment)
    assert assignment.removed == (task.id,)


def test_a_shutdown_from_before_the_session_does_not_disconnect_the_node() -> None:
    """A node that was stopped while there was no quorum must not stay Disconnected after it returns."""
    manual, assignment = agent_with_one_task()
    (task,) = assignment.tasks
    stopped = manual.cluster.moment.wall + 1
    manual.cluster.now += 2
    again = SessionKey("n1", "again", "n2")
    manual.send(Register("n1", "again", manual.cluster.description("n1"), "127.0.0.1:7001"), again)
    manual.send(StatusReport("again", 1, ((task.id, TaskStatus(TaskState.SHUTDOWN, stopped, "shutdown")),)), again)
    manual.step()
    assert manual.cluster.store.get(Node, "n1").status.state is NodeState.READY
    (task,) = [each for each in manual.cluster.store.tasks(node_id="n1") if each.status.state < TaskState.SHUTDOWN]
    for serial, state in ((2, TaskState.RUNNING), (3, TaskState.SHUTDOWN)):
        status = TaskStatus(state, manual.cluster.moment.wall, state.word.lower())
        manual.send(StatusReport("again", serial, ((task.id, status),)), again)
    manual.step()
    assert manual.cluster.store.get(Node, "n1").status.state is NodeState.DISCONNECTED


@pytest.mark.parametrize("state", [TaskState.PENDING, TaskState.ASSIGNED, TaskState.ORPHANED, TaskState.REMOVE])
def test_states_that_only_the_manager_may_set_are_ignored_in_reports(state: TaskState) -> None:
    manual = ManualAgent()
    manual.register()
    manual.cluster.service(replicas=1, constraints=("node.hostname == n1",))
    manual.step()
    (task,) = manual.cluster.tasks()
    manual.send(StatusReport("mine", 1, ((task.id, TaskStatus(state, WALL + 1000)),)))
    effects = manual.step()
    assert manual.received(effects, ReportReceived) == [ReportReceived("mine", 1)]
    assert manual.cluster.tasks()[0].status.state is TaskState.ASSIGNED


def test_a_report_on_another_nodes_task_is_ignored() -> None:
    manual = ManualAgent()
    manual.register()
    manual.cluster.service(replicas=1, constraints=("node.hostname == n2",))
    manual.cluster.run(0.2)
    (task,) = manual.cluster.running()
    manual.send(
        StatusReport("mine", 1, ((task.id, TaskStatus(TaskState.FAILED, WALL + 1000)), ("nonsense", task.status)))
    )
    assert manual.received(manual.step(), ReportReceived) == [ReportReceived("mine", 1)]
    assert manual.cluster.running() == [task]


def test_a_large_report_is_batched_and_acknowledged_once_fully_stored() -> None:
    manual = ManualAgent()
    manual.register()
    manual.cluster.service(replicas=450, constraints=("node.hostname == n1",))
    for _ in range(5):
        manual.step()
    tasks = manual.cluster.tasks()
    before = len(manual.cluster.transactions)
    statuses = tuple((task.id, TaskStatus(TaskState.RUNNING, WALL + 1000, "running")) for task in tasks)
    manual.send(StatusReport("mine", 7, statuses))
    acknowledged = [manual.received(manual.step(), ReportReceived) for _ in range(3)]
    assert [each for each in acknowledged if each] == [[ReportReceived("mine", 7)]]
    assert len(manual.cluster.transactions) - before == 3
    assert len(manual.cluster.running()) == 450


def test_statuses_are_stored_while_the_timers_are_stopped() -> None:
    manual = ManualAgent()
    manual.register()
    cluster = manual.cluster
    cluster.service(replicas=1, constraints=("node.hostname == n1",))
    manual.step()
    (task,) = cluster.tasks()
    for serial, state in enumerate((TaskState.STARTING, TaskState.RUNNING), 1):
        moment = Moment(cluster.moment.now, cluster.moment.wall + serial)
        manual.send(StatusReport("mine", serial, ((task.id, TaskStatus(state, moment.wall)),)))
        for batch in cluster.manager.reconcile(moment):
            cluster.manager.on_outcome(batch, cluster.commit(batch.transaction).verdict, moment)
        assert cluster.tasks()[0].status.state is state


def test_overlong_texts_are_cut() -> None:
    manual = ManualAgent()
    manual.register()
    manual.cluster.service(replicas=1, constraints=("node.hostname == n1",))
    manual.step()
    (task,) = manual.cluster.tasks()
    manual.send(StatusReport("mine", 1, ((task.id, TaskStatus(TaskState.RUNNING, WALL + 1000, error="x" * 100_000)),)))
    manual.step()
    assert len(manual.cluster.tasks()[0].status.error) == 1000


@pytest.mark.parametrize(
    ("register", "reason"),
    [
        (Register("n2", "mine", NodeDescription(), "a"), "a node can only register under its own ID"),
        (Register("n1", "other", NodeDescription(), "a"), "a node can only register under its own ID"),
    ],
)
def test_registration_under_another_id_is_refused(register: Register, reason: str) -> None:
    manual = ManualAgent()
    manual.send(register)
    assert manual.received(manual.step(), SessionEnded) == [SessionEnded(register.session, reason)]
    assert any(reason in said.text for said in manual.cluster.manager.take_narrations())


def test_unknown_nodes_and_too_frequent_registrations_are_refused() -> None:
    manual = ManualAgent()
    key = SessionKey("nobody", "s", "n2")
    manual.send(Register("nobody", "s", NodeDescription(), "a"), key)
    assert manual.received(manual.step(), SessionEnded) == [SessionEnded("s", "this cluster has no such node")]
    answers: list[object] = []
    for number in range(20):
        key = SessionKey("n1", f"s{number}", "n2")
        manual.send(Register("n1", f"s{number}", NodeDescription(), "a"), key)
        answers += manual.received(manual.step(), Registered)
    assert len(answers) == 16
    manual.cluster.now += 8
    manual.send(Register("n1", "again", NodeDescription(), "a"), SessionKey("n1", "again", "n2"))
    assert len(manual.received(manual.step(), Registered)) == 1


def test_a_message_from_an_unknown_session_gets_session_ended() -> None:
    manual = ManualAgent()
    manual.send(Beat("mine"))
    effects = manual.cluster.manager.effects(manual.cluster.moment)
    assert manual.received(effects, SessionEnded) == [
        SessionEnded("mine", "the session is unknown to this leader", is_unknown_to_leader=True)
    ]


def test_heartbeats_are_answered_without_waking_the_control_loops() -> None:
    manual = ManualAgent()
    manual.register()
    assert manual.cluster.manager.feed(KEY, Beat("mine"), manual.cluster.moment) is False
    effects = manual.cluster.manager.effects(manual.cluster.moment)
    assert manual.received(effects, Beat) == [Beat("mine")]


def test_a_node_that_accepts_connections_is_not_down_when_its_session_breaks(cluster: MiniCluster) -> None:
    cluster.service(replicas=3)
    cluster.run(1.0)
    before = {task.id for task in cluster.running()}
    for _ in range(5):
        cluster.break_session("n2")
        cluster.run(0.5)
    assert {task.id for task in cluster.running()} == before
    assert not any("down" in text for text in cluster.logged)


def test_a_broken_session_of_a_node_that_hangs_is_unknown_then_down_by_silence(cluster: MiniCluster) -> None:
    cluster.run(1.0)
    cluster.break_session("n2")
    cluster.pause("n2")
    cluster.run(1.6)
    assert cluster.store.get(Node, "n2").status.state is NodeState.UNKNOWN
    cluster.run(1.6)
    assert cluster.store.get(Node, "n2").status.state is NodeState.DOWN


def test_a_gracefully_stopping_node_gets_no_new_tasks(cluster: MiniCluster) -> None:
    """The replacements go elsewhere, although the stopping node is now the emptiest."""
    cluster.service(replicas=6)
    cluster.run(1.0)
    agent = cluster.agents["n2"]
    for process in agent.tasks.values():
        agent.set(process, TaskState.SHUTDOWN)
    cluster.run(0.2)
    assert cluster.store.get(Node, "n2").status.state is NodeState.DISCONNECTED
    assert cluster.spread() == {"n1": 3, "n2": 0, "n3": 3}
    cluster.kill("n2")
    cluster.run(0.2)
    assert cluster.store.get(Node, "n2").status.state is NodeState.DOWN


def test_a_node_without_tasks_gets_none_once_it_has_left_gracefully(cluster: MiniCluster) -> None:
    cluster.edit_cluster(death_is_down=False)
    cluster.run(1.0)
    cluster.agents["n2"].alive = False
    cluster.break_session("n2", "stopping: n2 was stopped gracefully", is_stopping=True)
    cluster.run(0.1)
    cluster.service(replicas=4)
    cluster.run(0.5)
    assert cluster.store.get(Node, "n2").status.state is NodeState.DISCONNECTED
    assert cluster.spread() == {"n1": 2, "n2": 0, "n3": 2}


def test_tasks_lost_in_a_quick_node_restart_are_replaced_at_once(cluster: MiniCluster) -> None:
    cluster.service(replicas=3)
    cluster.run(1.0)
    cluster.edit_cluster(death_is_down=False)
    cluster.kill("n2")
    cluster.start("n2")
    cluster.run(0.3)
    assert len(cluster.running()) == 3
    assert any("n2 was restarted" in text for text in cluster.logged)


def test_removed_node_loses_its_session(cluster: MiniCluster) -> None:
    cluster.run(1.0)
    cluster.apply(Remove(Node.TABLE, "n2"))
    cluster.run(1.0)
    assert cluster.store.get(Node, "n2") is None
    assert cluster.agents["n2"].session == "" or cluster.agents["n2"].beat_at is None


def test_the_manager_recovers_from_missed_store_changes(cluster: MiniCluster) -> None:
    cluster.programs["web"] = Program(ends=2.0, code=1)
    cluster.service(replicas=5)
    cluster.run(1.0)
    cluster.manager._watch.force_resync(cluster.store.index, "as if")
    cluster.scale("web", 7)
    cluster.run(0.5)
    assert len(cluster.running()) == 7
    cluster.run(20.0)
    assert len({task.slot for task in cluster.tasks() if task.desired_state <= TaskState.RUNNING}) == 7


# ---- silence ----


def test_a_node_expires_only_at_the_recheck() -> None:
    clock = SilenceClock()
    clock.start("a", 0.0, 3.0)
    clock.reset("a", 1.0)
    assert clock.deadline == 3.0
    assert clock.pop_expired(3.0) == []
    assert clock.deadline == 4.0
    assert clock.pop_expired(4.0) == []
    assert clock.pop_expired(4.0 + RECHECK_DELAY_S) == [("a", pytest.approx(3.0 + RECHECK_DELAY_S))]
    assert clock.deadline is None


def test_a_heartbeat_before_the_recheck_prevents_expiry() -> None:
    clock = SilenceClock()
    clock.start("a", 0.0, 3.0)
    clock.pop_expired(3.0)
    clock.reset("a", 3.05)
    assert clock.pop_expired(3.0 + RECHECK_DELAY_S) == []
    assert clock.deadline == pytest.approx(6.05)


@pytest.mark.parametrize("late_s", [OVERSLEPT_S + 0.01, 60.0])
def test_a_late_check_restarts_all_timeouts(late_s: float) -> None:
    clock = SilenceClock()
    clock.start("a", 0.0, 3.0)
    assert clock.pop_expired(3.0 + late_s) == []
    assert clock.deadline == pytest.approx(6.0 + late_s)


def test_a_reported_suspension_restarts_all_timeouts(cluster: MiniCluster) -> None:
    """All nodes, including the leader, are suspended for a minute."""
    cluster.service(replicas=3)
    cluster.run(1.0)
    before = {task.id for task in cluster.running()}
    for name in cluster.agents:
        cluster.pause(name)
    cluster.now += 60.0
    cluster.manager.on_gap(cluster.now)
    cluster.run(2.5)
    for name in cluster.agents:
        cluster.resume(name)
    cluster.run(10.0)
    assert {task.id for task in cluster.running()} == before
    assert not any("down" in text for text in cluster.logged)


def test_an_unreported_suspension_marks_no_node_down(cluster: MiniCluster) -> None:
    cluster.run(1.0)
    for name in cluster.agents:
        cluster.pause(name)
    cluster.now += 60.0
    cluster.settle()
    cluster.run(2.0)
    for name in cluster.agents:
        cluster.resume(name)
    cluster.run(5.0)
    assert not any("down" in text for text in cluster.logged)
