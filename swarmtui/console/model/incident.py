"""Measures the consequences of one fault, for the banner.

An incident records the state when the fault began. It then measures the time until a new leader is elected, until that
leader first commits, and until the lost tasks run elsewhere. The times come from the nodes' own timestamps, never from
when the console received them.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence

import attrs

from swarmtui.console.model.leaderships import LeadershipSpan
from swarmtui.console.model.picture import Banner, Leadership
from swarmtui.console.model.services import TaskRow
from swarmtui.console.model.situation import Situation
from swarmtui.health.quorum import Quorum, QuorumHealth
from swarmtui.util.durations import format_duration

SHOWN_FOR_S = 180.0
SAME_STEP_S = 0.4  # faults closer together than this are one incident


@attrs.define
class Incident:
    """One fault and its measured consequences. `nodes` and `verb` form the heading, such as `n1 killed`.

    `slots` are the affected tasks that will be rescheduled, and `bound` the tasks of global services, which cannot
    move. The `*_after_s` fields count from `began` and are None until known. `earlier` has the headings of previous
    faults in the same outage.
    """

    began: float
    verb: str
    nodes: tuple[str, ...]
    leader_before: str
    slots: dict[str, str]  # the ID of the lost task, by slot name
    loses_tasks: bool
    bound: tuple[str, ...] = ()
    subject: str = ""
    command_id: str = ""  # identifies the command, if it affected several nodes
    earlier: tuple[str, ...] = ()
    last_fault_at: float = attrs.Factory(lambda self: self.began, takes_self=True)
    leader_after_s: float | None = None
    leader_after: str = ""
    term_after: int = 0
    writes_after_s: float | None = None
    moved: dict[str, float] = attrs.field(factory=dict)
    closed: bool = False  # whether measuring has ended

    def should_merge_with(self, later: Incident) -> bool:
        is_one_command = bool(self.command_id) and self.command_id == later.command_id
        return self.verb == later.verb and (is_one_command or abs(later.began - self.last_fault_at) < SAME_STEP_S)

    def merge_later(self, later: Incident) -> Incident:
        """Merge a later incident into this one. Durations are still measured from the start of this one."""
        is_alike = later.verb == self.verb
        return attrs.evolve(
            later,
            began=self.began,
            leader_before=self.leader_before,
            earlier=self.earlier if is_alike else (*self.earlier, self._fault_text()),
            nodes=tuple(dict.fromkeys((*self.nodes, *later.nodes))) if is_alike else later.nodes,
            slots=self.slots | later.slots,
            bound=tuple(dict.fromkeys((*self.bound, *later.bound))),
            loses_tasks=self.loses_tasks or later.loses_tasks,
        )

    def record_response(self, node: str, moment: float) -> None:
        """Do nothing: only a recovery tracks which nodes respond."""

    def record_leaders(self, leaderships: Sequence[LeadershipSpan]) -> None:
        """Record the new leader: the first since the fault that committed an entry, or else the latest one."""
        if self.closed or not leaderships:
            return
        span = next((span for span in leaderships if span.wrote_at is not None), leaderships[-1])
        self.leader_after, self.term_after = span.name, span.term
        self.leader_after_s = max(0.001, span.led_at - self.began)
        self.writes_after_s = None if span.wrote_at is None else max(self.leader_after_s, span.wrote_at - self.began)

    def record_tasks(self, tasks: Sequence[TaskRow], dead: frozenset[str]) -> None:
        """Record the lost slots that now run on a live node."""
        if self.closed or not self.slots:
            return
        for task in tasks:
            lost = self.slots.get(task.name)
            if lost is None or task.id == lost or not task.is_running or task.node in dead:
                continue
            self.moved.setdefault(task.name, max(0.001, task.since - self.began))

    def banner(self, situation: Situation) -> Banner:
        now, quorum = situation.now, situation.quorum
        parts = [f"{self._heading()} → {self._leader_text(now, quorum, situation.leadership)}"]
        ink = "good"
        if (minority_leader := situation.minority_leader) is not None and not quorum.held:
            parts = [f"{self._heading()} → {minority_leader.description}", minority_leader.election_forecast]
        elif (writes := self._outage_text(now, quorum)) is not None:
            parts.append(writes)
        if quorum.health is QuorumHealth.NO_QUORUM:
            missing = quorum.needed - quorum.up
            parts += [f"{missing} manager{'s' * (missing > 1)} must come back", "tasks on live nodes keep running"]
        if self.loses_tasks and (self.slots or self.bound):
            parts.append(self._tasks_text(quorum))
        if quorum.health in (QuorumHealth.NO_QUORUM, QuorumHealth.UNKNOWN):
            ink = "bad"
        elif quorum.health in (QuorumHealth.NO_LEADER, QuorumHealth.ELECTING, QuorumHealth.AT_RISK):
            ink = "warn"
        waits = self._is_still_recovering(quorum)
        return Banner(tuple(parts), settled=not waits, ink=ink, since=self.last_fault_at)

    def _heading(self) -> str:
        between = ["…"] if len(self.earlier) > 1 else []
        return ", ".join([*self.earlier[:1], *between, self._fault_text()])

    def _fault_text(self) -> str:
        return f"{self.subject or ' '.join(self.nodes)} {self.verb}".strip()

    def _leader_text(self, now: float, quorum: Quorum, leadership: Leadership) -> str:
        if quorum.health is QuorumHealth.NO_QUORUM:
            return "no quorum"
        if self.leader_after:
            return (
                f"{self.leader_after} leads term {self.term_after} after {format_duration(self.leader_after_s or 0.0)}"
            )
        if quorum.health is QuorumHealth.ELECTING:
            return "electing"
        if self.leader_before in self.nodes and not quorum.held:
            return "no leader yet"
        return f"{leadership.name} still leads term {leadership.term}" if leadership.name else "no leader"

    def _outage_text(self, now: float, quorum: Quorum) -> str | None:
        if quorum.health.stops_writes:
            since = self.began if self.writes_after_s is None else self.last_fault_at
            return f"no writes for {format_duration(now - since)}"
        if self.writes_after_s is not None:
            return f"writes stopped for {format_duration(self.writes_after_s)}"
        if self.leader_after:
            return None
        return "writes continued"

    def _tasks_text(self, quorum: Quorum) -> str:
        moved, left = len(self.moved), len(self.slots) - len(self.moved)
        took = f" in {format_duration(max(self.moved.values()))}" if moved else ""
        if left and quorum.held:
            return f"{moved} of {_task_count_text(len(self.slots))} replaced{took}"
        parts = [f"{_task_count_text(moved)} replaced{took}"] if moved else []
        if left:
            parts.append(f"{_task_count_text(left)} wait{'s' * (left == 1)} for a leader")
        if self.bound:
            services = {name.rpartition(".")[0] for name in self.bound}
            nodes = " ".join(dict.fromkeys(name.rpartition(".")[2] for name in self.bound))
            bound = f"{min(services)} waits" if len(services) == 1 else f"{len(self.bound)} tasks wait"
            parts.append(f"{bound} for {nodes}")
        return ", ".join(parts)

    def _is_still_recovering(self, quorum: Quorum) -> bool:
        if self.closed:
            return False
        awaits_writes = bool(self.leader_after and self.writes_after_s is None)
        return not quorum.held or awaits_writes or len(self.moved) < len(self.slots)


def _task_count_text(tasks: int) -> str:
    return f"{tasks} task{'s' * (tasks != 1)}"


def slots_and_global_tasks_on(tasks: Sequence[TaskRow], nodes: Sequence[str]) -> tuple[dict[str, str], tuple[str, ...]]:
    """Return the tasks on these nodes as a pair: replicated tasks' IDs by slot name, and global tasks' names."""
    here = [task for task in tasks if task.node in nodes and (task.is_lost or not task.past)]
    slots = {task.name: task.id for task in here if not task.name.endswith(f".{task.node}")}
    return slots, tuple(task.name for task in here if task.name not in slots)


VERBS: Mapping[str, tuple[str, bool]] = {
    "kill": ("killed", True),
    "stop": ("stopped", True),
    "pause": ("paused", True),
    "partition": ("cut off", True),
    "cut": ("cut", False),
    "link": ("slowed", False),
    "exit": ("exited unexpectedly", True),
}
"""For each kind of fault: its verb in the banner, and whether the affected nodes' tasks get rescheduled."""
