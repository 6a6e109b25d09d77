"""Measures the consequences of one fault, for the banner.

An incident records the state when the fault began. It then measures the time until a new leader is elected, until that
leader first commits, and until the lost tasks run elsewhere. The times come from the nodes' own timestamps, never from
when the console received them.
"""

from collections.abc import Sequence
from itertools import combinations

import attrs
from msgspec.structs import replace

from swarmtui.console.model.cluster_assessment import ClusterAssessment
from swarmtui.console.model.cluster_snapshot import Banner
from swarmtui.console.model.happened.election_outlook import find_minority_leader, split_candidates
from swarmtui.console.model.happened.task_places import describe_moves, nodes_of_moves
from swarmtui.console.model.leaderships import LeadershipSpan
from swarmtui.console.model.services import TaskRow
from swarmtui.console.model.task_moves import TaskMove
from swarmtui.health.managers.connectivity import WriteAvailability
from swarmtui.health.managers.quorum import QuorumHealth, QuorumState
from swarmtui.util.durations import format_duration

SHOWN_FOR_S = 180.0
SAME_STEP_S = 0.4  # faults closer together than this are one incident
CUT_OFF = "cut off"
PAUSED = "paused"


@attrs.define
class Incident:
    """One fault and its measured consequences. `nodes` and `verb` form the heading, such as `n1 killed`.

    A fault on one link has only a `subject`. `faults` has the host's IDs. `slots` are the affected tasks that will be
    rescheduled, and `global_tasks` the tasks of global services, which cannot move. The `*_after_s` fields count from
    `began` and are None until known. `earlier` has the headings of previous faults in the same outage.
    """

    began: float
    verb: str
    nodes: tuple[str, ...]
    faults: tuple[int, ...] = ()
    leader_before: str = ""
    slots: dict[str, str] = attrs.field(factory=dict)  # the ID of the lost task, by slot name
    global_tasks: tuple[str, ...] = ()
    subject: str = ""
    command_id: str = ""  # identifies the command, if it affected several nodes
    earlier: tuple[str, ...] = ()
    earlier_nodes: tuple[str, ...] = ()  # the nodes of those faults
    shown_at: float = attrs.Factory(lambda self: self.began, takes_self=True)  # the time of its row
    last_fault_at: float = attrs.Factory(lambda self: self.began, takes_self=True)
    # whether the host lists the network fault, or the last of `nodes` is seen to be dead or paused
    has_taken_effect: bool = False
    stopped_writes: bool = False
    kept_leader: tuple[str, int] | None = None  # the leader and term, once they are known to have survived the fault
    leader_after_s: float | None = None
    leader_after: str = ""  # the leader that was elected because of the fault; `term_after` is its term
    term_after: int = 0
    writes_after_s: float | None = None
    replaced_after_s: dict[str, float] = attrs.field(factory=dict)  # the seconds until it ran elsewhere, by slot name
    moves: tuple[TaskMove, ...] = ()
    closed: bool = False  # whether measuring has ended

    @property
    def loses_tasks(self) -> bool:
        """Whether the fault takes whole nodes away, and with them their tasks. A fault on one link has no `verb`."""
        return bool(self.verb)

    @property
    def is_fatal(self) -> bool:
        """Whether the nodes' processes end."""
        return self.verb not in ("", CUT_OFF, PAUSED)

    def should_merge_with(self, later: Incident) -> bool:
        """Whether the later fault shares this row: it has the same verb, and the same command or a close time."""
        is_one_command = bool(self.command_id) and self.command_id == later.command_id
        is_one_step = is_one_command or abs(later.began - self.last_fault_at) < SAME_STEP_S
        # Each partition is a command of its own, so two of them never share a row.
        return self._has_same_verb(later) and is_one_step and self.verb != CUT_OFF

    def _has_same_verb(self, other: Incident) -> bool:
        return bool(self.verb) and self.verb == other.verb

    def merge_later(self, later: Incident) -> Incident:
        """Merge a later incident into this one. Durations are still measured from the start of this one."""
        has_same_verb = self._has_same_verb(later)
        return attrs.evolve(
            later,
            began=self.began,
            leader_before=self.leader_before,
            stopped_writes=self.stopped_writes,
            earlier=self.earlier if has_same_verb else (*self.earlier, self._fault_text()),
            earlier_nodes=self.earlier_nodes if has_same_verb else (*self.earlier_nodes, *self.nodes),
            nodes=tuple(dict.fromkeys((*self.nodes, *later.nodes))) if has_same_verb else later.nodes,
            faults=self.faults + later.faults if has_same_verb else later.faults,
            slots=self.slots | later.slots,
            global_tasks=tuple(dict.fromkeys((*self.global_tasks, *later.global_tasks))),
        )

    def measure(
        self, assessment: ClusterAssessment, host_fault_ids: frozenset[int], leaderships: Sequence[LeadershipSpan]
    ) -> None:
        """Record what the fault did to the leader, given the faults in the host's report and the leaders since."""
        if self.kept_leader:
            return
        if self.verb in ("", CUT_OFF):
            self.has_taken_effect |= self.faults[-1] in host_fault_ids
        else:
            self.has_taken_effect |= self.nodes[-1] in assessment.dead_or_paused_nodes
        self.stopped_writes |= assessment.quorum.health.stops_writes
        if not leaderships:
            if self.has_taken_effect and not self.stopped_writes and self._is_leader_confirmed(assessment):
                self.kept_leader = assessment.leadership.name, assessment.leadership.term
        elif self.stopped_writes or self.leader_before in self.nodes:
            # The new leader is the first since the fault that committed an entry, or else the latest one.
            span = next((span for span in leaderships if span.wrote_at is not None), leaderships[-1])
            self.leader_after = span.name
            self.term_after = span.term
            self.leader_after_s = max(0.001, span.led_at - self.began)
            if span.wrote_at is not None:
                self.writes_after_s = max(self.leader_after_s, span.wrote_at - self.began)

    def _is_leader_confirmed(self, assessment: ClusterAssessment) -> bool:
        """Whether the leader has reported since the fault, and every affected node is known to be dead or paused."""
        leader = assessment.leader
        if leader is None or leader.mark is None or leader.mark.time < self.last_fault_at:
            return False
        return self.verb in ("", CUT_OFF) or assessment.dead_or_paused_nodes.issuperset(self.nodes)

    def record_tasks(self, tasks: Sequence[TaskRow], dead_nodes: frozenset[str]) -> None:
        """Record the lost slots that now run on a live node."""
        if self.closed or not self.slots:
            return
        for task in tasks:
            lost = self.slots.get(task.name)
            if lost is None or task.id == lost or not task.is_running or task.node in dead_nodes:
                continue
            self.replaced_after_s.setdefault(task.name, max(0.001, task.since - self.began))

    def record_moves(self, moves: Sequence[TaskMove]) -> None:
        """Keep the moves of the tasks in `slots`."""
        task_ids = set(self.slots.values())
        self.moves = tuple(move for move in moves if move.old_id in task_ids)

    def close(self) -> None:
        self.closed = True

    def banner(self, assessment: ClusterAssessment) -> Banner:
        quorum = assessment.quorum
        heading = self._heading()
        leader, *steps = self._leader_steps(assessment) or [""]
        # Tasks that are only cut off keep running, and without a leader nobody gives them up.
        are_tasks_lost = quorum.held or self.verb != CUT_OFF
        if self.has_taken_effect and (self.slots or self.global_tasks) and are_tasks_lost:
            steps += describe_moves(self._finished_moves)
            steps.append(self._tasks_text(quorum))
        ink = "good"
        if quorum.health in (QuorumHealth.NO_QUORUM, QuorumHealth.UNKNOWN):
            ink = "bad"
        elif quorum.health in (QuorumHealth.NO_LEADER, QuorumHealth.ELECTING, QuorumHealth.AT_RISK):
            ink = "warn"
        return Banner(
            (f"{heading} → {leader}" if leader else heading, *steps),
            settled=self._is_settled(assessment),
            ink=ink,
            since=self.shown_at,
            term=self.term_after,
            faults=self.faults,
            nodes=(*self.earlier_nodes, *self.nodes, *self._leaders(assessment), *nodes_of_moves(self._finished_moves)),
        )

    @property
    def _finished_moves(self) -> list[TaskMove]:
        return [move for move in self.moves if move.name in self.replaced_after_s]

    def _leaders(self, assessment: ClusterAssessment) -> Sequence[str]:
        """Return the node that leads after the fault, or those that try to."""
        if self.kept_leader:
            return [self.kept_leader[0]]
        minority_leader = find_minority_leader(assessment)
        if minority_leader is not None and not assessment.quorum.held:
            return [minority_leader.name]
        if self.leader_after:
            return [self.leader_after]
        return [] if assessment.quorum.held else split_candidates(assessment)

    def _heading(self) -> str:
        between = ["…"] if len(self.earlier) > 1 else []
        return ", ".join([*self.earlier[:1], *between, self._fault_text()])

    def _fault_text(self) -> str:
        return f"{self.subject or ' '.join(self.nodes)} {self.verb}".strip()

    def _leader_steps(self, assessment: ClusterAssessment) -> list[str]:
        """Say what became of the leader and of writes, or nothing while that is not known."""
        quorum = assessment.quorum
        if self.kept_leader:
            leader, term = self.kept_leader
            return [f"{leader} still leads term {term}", "writes continued"]
        if not (self.has_taken_effect or self.leader_after):
            return []
        minority_leader = find_minority_leader(assessment)
        if minority_leader is not None and not quorum.held:
            return [minority_leader.description, minority_leader.election_forecast]
        steps = [self._leader_text(assessment), self._outage_text(assessment.now, quorum)]
        if quorum.health is QuorumHealth.NO_QUORUM:
            steps.append(_describe_quorum_remedy(assessment))
            if assessment.responding_nodes:
                steps.append("running tasks keep running")
        return list(filter(None, steps))

    def _leader_text(self, assessment: ClusterAssessment) -> str:
        quorum = assessment.quorum
        if quorum.health is QuorumHealth.NO_QUORUM:
            return "no quorum"
        if self.leader_after:
            return (
                f"{self.leader_after} leads term {self.term_after} after {format_duration(self.leader_after_s or 0.0)}"
            )
        if not quorum.held and (candidates := split_candidates(assessment)):
            return f"split vote in term {assessment.leadership.term}: {' '.join(candidates)}"
        if quorum.health is QuorumHealth.ELECTING:
            return "electing"
        if quorum.held:
            return ""
        return "no leader yet" if self.leader_before in self.nodes else "no leader"

    def _outage_text(self, now: float, quorum: QuorumState) -> str:
        if quorum.health.stops_writes:
            since = self.began if self.writes_after_s is None else self.last_fault_at
            return f"no writes for {format_duration(now - since)}"
        return "" if self.writes_after_s is None else f"writes stopped for {format_duration(self.writes_after_s)}"

    def _tasks_text(self, quorum: QuorumState) -> str:
        moved = len(self.replaced_after_s)
        remaining = len(self.slots) - len(self.replaced_after_s)
        took = f" in {format_duration(max(self.replaced_after_s.values()))}" if moved else ""
        if remaining and quorum.held:
            return f"{moved} of {_task_count_text(len(self.slots))} replaced{took}"
        parts = [f"{_task_count_text(moved)} replaced{took}"] if moved else []
        if remaining == 1:
            parts.append("1 task waits for a leader")
        elif remaining:
            parts.append(f"{remaining} tasks wait for a leader")
        if self.global_tasks:
            services = {name.rpartition(".")[0] for name in self.global_tasks}
            nodes = " ".join(dict.fromkeys(name.rpartition(".")[2] for name in self.global_tasks))
            if len(services) == 1:
                parts.append(f"{min(services)} waits for {nodes}")
            else:
                parts.append(f"{len(self.global_tasks)} tasks wait for {nodes}")
        return ", ".join(parts)

    def _is_settled(self, assessment: ClusterAssessment) -> bool:
        """Whether the numbers are final: writes work, it is known who leads, and all lost tasks run elsewhere."""
        has_outcome = bool(self.kept_leader) or self.writes_after_s is not None
        return (
            self.has_taken_effect
            and has_outcome
            and assessment.quorum.held
            and len(self.replaced_after_s) == len(self.slots)
        )


def _describe_quorum_remedy(assessment: ClusterAssessment) -> str:
    """Say what restores the quorum: healing the network, starting managers, either of them, or only both."""
    connectivity = assessment.connectivity
    missing = connectivity.needed - len(connectivity.live)
    without_healing = missing
    if connectivity.cuts:
        without_healing = _fewest_returns_for_writes(assessment, at_least=max(1, missing))
    if without_healing == missing > 0:
        return _come_back_text(missing)
    with_healing = "the network must heal"
    if missing > 0:
        with_healing += f" and {_come_back_text(missing)}"
    return f"{with_healing}, or {_come_back_text(without_healing)}" if without_healing > 0 else with_healing


def _fewest_returns_for_writes(assessment: ClusterAssessment, *, at_least: int) -> int:
    """Return how many lost voters must come back for writes to resume despite the cut links, or 0 if none suffice."""
    connectivity = assessment.connectivity
    lost = [name for name in assessment.voters if name not in connectivity.live]
    for count in range(at_least, len(lost) + 1):
        for names in combinations(lost, count):
            if replace(connectivity, live=connectivity.live.union(names)).writes is not WriteAvailability.STOP:
                return count
    return 0


def _come_back_text(managers: int) -> str:
    return f"{managers} managers must come back" if managers > 1 else f"{managers} manager must come back"


def _task_count_text(tasks: int) -> str:
    return "1 task" if tasks == 1 else f"{tasks} tasks"


def without_replaced_slots(tasks: Sequence[TaskRow], moment: float) -> list[TaskRow]:
    """Leave out the old tasks that were replaced before this moment, as their moves belong to an earlier fault."""
    replaced = {task.name for task in tasks if not task.past and not task.is_lost and 0 < task.since < moment}
    return [task for task in tasks if not (task.past and task.name in replaced)]


def slots_and_global_tasks_on(tasks: Sequence[TaskRow], nodes: Sequence[str]) -> tuple[dict[str, str], tuple[str, ...]]:
    """Return the tasks on these nodes as a pair: replicated tasks' IDs by slot name, and global tasks' names."""
    affected = [task for task in tasks if task.node in nodes and (task.is_lost or not task.past)]
    # The name of a global task ends with its node's name instead of a slot number.
    slots = {task.name: task.id for task in affected if not task.name.endswith(f".{task.node}")}
    return slots, tuple(task.name for task in affected if task.name not in slots)
