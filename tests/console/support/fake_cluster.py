"""A scripted, deterministic cluster that serves as the console's Backend.

Its clock advances only in `step` and during simulated failovers. It obeys two rules of Raft: terms never decrease along
a log, and committed entries never change.
"""

import asyncio
from collections.abc import Sequence

import attrs

from swarmtui.console.backend import Sink
from swarmtui.console.model.key_values import KeyUsed, ValuePeriod, ValueSeen
from swarmtui.console.model.observations import LogSeen, NodeLinked, NodeLost, OutputSeen
from swarmtui.console.model.value_colours import UNSET, Value
from swarmtui.interpreter.answer import Answer
from swarmtui.objects.records import Task
from swarmtui.objects.states import NodeRole, TaskState
from swarmtui.wire.host_calls import FaultReport, Power
from swarmtui.wire.node_calls import LogLine, LogLines
from swarmtui.wire.task_calls import OutputLine, OutputLines
from tests.console.support.fake_nodes import FakeNode, ScriptedNodes

FAILOVER_S = 0.083
FIRST_WRITE_S = 0.013  # from the election to the first commit
MOVE_S = 0.6


class ScriptedCluster(ScriptedNodes):
    """The Backend. `ran` lists the commands that it received."""

    command = ""  # the command that new faults are attributed to

    # --------------------------------------------------------------------------------------------------- backend

    def start(self, sink: Sink) -> None:
        self._sink = sink

    async def stop(self) -> None:
        self._sink = None

    async def wait_until_started(self) -> None:
        """Wait until the application starts this backend, which it does after its first frame."""
        while self._sink is None:
            await asyncio.sleep(0.001)

    def fetch_log(self, node: str, first: int, last: int) -> None:
        self.log_requests.append((node, first, last))
        member = self.nodes[node]
        if not member.lives or node in self.silent:
            return
        lines = tuple(
            LogLine(
                index,
                member.log[index],
                "transactions",
                entry_text(index, member.log[index]),
                96,
                index <= member.commit,
            )
            for index in range(first, last + 1)
            if index in member.log
        )
        self.emit(LogSeen(node, LogLines(lines, 1, member.last, member.commit)))

    def follow_output(self, tasks: Sequence[tuple[str, str]], *, restart: bool = True) -> None:
        known = () if restart else self.followed
        fresh = [task for task in tasks if task not in known]
        self.followed = list(tasks)
        for position, (node, task_id) in enumerate(fresh):
            lines = tuple(
                OutputLine(
                    self.now - 5 + step + position / 10, "stderr" if step == 3 and position == 1 else "stdout", text
                )
                for step, text in enumerate(
                    ("listening on port 20001", "GET / 200", "GET /health 200", "slow client dropped", "GET / 200")
                )
            )
            self.emit(OutputSeen(node, OutputLines(task_id, lines)))

    async def run(self, words: Sequence[str]) -> Answer:
        self.ran.append(tuple(words))
        if (answer := self.answers.get(" ".join(words))) is not None:
            return answer
        self.apply_command(*words)
        return Answer(0, (f"{' '.join(words)} done",))

    async def follow_key(self, key: str) -> None:
        """Report the values that a test has put into `values`, if there are any."""
        self.followed_key = key
        if self.values is not None and key:
            self.emit(KeyUsed(key))
            value = Value(self.values[key], self.values[key]) if key in self.values else UNSET
            for member in self.managers:
                self.emit(ValueSeen(member.name, key, ValuePeriod(value, 1, member.commit)))

    async def catch_up(self) -> None:
        """Do nothing, because a command's effects are emitted at once."""

    async def fetch_journals(self) -> dict[str, list[tuple[float, object]]]:
        return {}

    async def complete_names(self, kind: str, prefix: str) -> Sequence[str]:
        return ("ticker",) if kind == "key" else ()

    def command_names(self) -> Sequence[str]:
        return ("kill", "status", "service ls", "service scale")

    # ------------------------------------------------------------------------------------------------------- acts

    def print_lines(self, *texts: str) -> None:
        """Make the first followed task print these lines."""
        lines = tuple(OutputLine(self.now + 1, "stdout", text) for text in texts)
        self.emit(OutputSeen("n1", OutputLines(self.followed[0][1], lines)))

    def step(self, seconds: float, *, writes: int = 0) -> None:
        """Advance the clock, commit `writes` entries and send a mark from every live node."""
        self.now += seconds
        leader = self.leader
        if leader is not None and self.holds_quorum(leader):
            for _ in range(writes):
                index = leader.last + 1
                for member in self.managers:
                    if member.lives and member.side == leader.side and member.name not in self.silent:
                        member.log[index] = leader.term
                        member.commit = index
        self.emit_marks()

    def _abandon(self, nodes: Sequence[str]) -> list[Task]:
        """Mark these nodes' tasks for shutdown, and return the replicated ones."""
        lost = []
        for task in list(self.tasks.values()):
            if (
                task.node_id.removesuffix("id") in nodes
                and task.desired_state is TaskState.RUNNING
                and not task.status.state.is_terminal
            ):
                self.tasks[task.id] = attrs.evolve(task, desired_state=TaskState.SHUTDOWN)
                if task.slot:
                    lost.append(task)
        return lost

    def apply_command(self, verb: str, *names: str) -> None:
        """Apply a command's effects immediately, advancing the clock by the time they would take."""
        match verb:
            case "kill" | "stop" | "pause":
                for name in names:
                    if name in self.nodes:
                        self.break_node(verb, name)
            case "start" | "restart" | "resume":
                for name in names:
                    if name in self.nodes:
                        self.bring_back(name)
            case "heal" | "undo":
                self.counted_down.clear()
                for member in self.nodes.values():
                    member.side = 0
                    if not member.lives:
                        self.bring_back(member.name)
                self.faults[:] = [fault for fault in self.faults if fault.kind == "pace" and "--keep-pace" in names]
                self.emit_host_report()
            case "drain" | "activate":
                (self.drained.update if verb == "drain" else self.drained.difference_update)(names)
                self.emit_records()
            case "partition":
                self.partition(names)
            case _:
                return

    def _fault(self, kind: str, text: str, nodes: Sequence[str]) -> None:
        self.faults.append(
            FaultReport(len(self.faults) + 1, kind, text, self.now, None, tuple(nodes), order=self.command)
        )
        self.event("you", "fault", text)

    def break_node(self, verb: str, name: str) -> None:
        """Kill, stop or pause a node, then elect a leader and move its tasks if necessary."""
        member = self.nodes[name]
        led = self.leader is member
        member.power = {"kill": Power.KILLED, "stop": Power.STOPPED, "pause": Power.PAUSED}[verb]
        member.power_since = self.now
        self._fault(verb, f"{verb} {name}", (name,))
        self.emit_host_report()
        if verb != "pause":
            self.emit(NodeLost(name, "connection refused", refused=True))
        began = self.now
        if led:
            self.elect([other for other in self.managers if other.lives and other.side == member.side])
        if self.leader is not None and verb != "pause":
            self.now = began + MOVE_S
            self._move([name])
        self.emit_marks()

    def count_down(self, *names: str) -> None:
        """Make the managers declare these live nodes down, and start replacements for their tasks."""
        self.counted_down.update(names)
        self._move(names)

    def _move(self, nodes: Sequence[str]) -> None:
        """Reschedule these nodes' tasks on other nodes."""
        places = [
            other.name
            for other in self.nodes.values()
            if other.lives and other.name not in self.drained and other.name not in nodes
        ]
        for position, task in enumerate(self._abandon(nodes)):
            self.place(task.service_name, task.slot, places[(position + 3) % len(places)], self.now - 0.1 * position)
        self.emit_records()

    def elect(self, side: Sequence[FakeNode]) -> None:
        """Elect a leader for a new term among these managers, if they form a quorum."""
        if len(side) <= len(self.managers) // 2:
            for member in side:
                member.raft_role = "pre-candidate" if member is side[0] else "follower"
            return
        winner = side[1] if len(side) > 3 else side[0]
        winner.raft_role, term = "candidate", max(member.term for member in side) + 1
        for member in side:
            member.term = term
        self.emit_marks()
        self.event(
            winner.name,
            "election",
            f"{winner.name} asks for votes: connection to leader refused, 412 ms left on the timer",
            term=term,
        )
        self.now += FAILOVER_S
        winner.raft_role = "leader"
        index = winner.last + 1
        for member in side:
            member.log[index] = term
            member.commit = index
        self.event(
            winner.name,
            "election",
            f"{winner.name} leads term {term} with {len(side)} of {len(self.managers)} votes",
            term=term,
            index=index,
            role="leader",
            rule="timer",
            operands={"timer_ms": 812},
            votes=[member.name for member in side],
        )
        self.now += FIRST_WRITE_S
        self.event(
            winner.name,
            "raft",
            f"{winner.name} may write: first entry {index} of term {term} committed",
            term=term,
            index=index,
            milestone="leading",
        )
        self.emit_marks()

    def bring_back(self, name: str) -> None:
        """Restart or resume a node as a follower that has caught up."""
        member = self.nodes[name]
        member.power, member.power_since = Power.RUNNING, self.now
        self.counted_down.discard(name)
        self.faults = [fault for fault in self.faults if fault.nodes != (name,)]
        leader = self.leader
        if leader is not None and leader is not member and member.role is NodeRole.MANAGER:
            member.raft_role, member.term = "follower", leader.term
            member.log, member.commit = dict(leader.log), leader.commit
        if not any(
            t.node_id == member.id and not t.slot and t.desired_state is TaskState.RUNNING for t in self.tasks.values()
        ):
            self.place("agent", 0, name, self.now)
        self.event("host", "host", f"{name} started, pid {4000 + int(name[1:])}")
        self.emit_host_report()
        self.emit(NodeLinked(name, self.report(member)))
        self.emit_records()

    def partition(self, names: Sequence[str]) -> None:
        """Separate these nodes from all others. A leader on the minority side does not step down."""
        here = [name for name in names if name != "/"]
        for member in self.nodes.values():
            member.side = 1 if member.name in here else 0
        rest = [name for name in self.nodes if name not in here]
        self._fault("partition", f"partition {' '.join(here)} / {' '.join(rest)}", list(self.nodes))
        self.emit_host_report()
        leader = self.leader
        if leader is not None and not self.holds_quorum(leader):
            for index in (leader.last + 1, leader.last + 2):  # appended by the minority, so never committed
                leader.log[index] = leader.term
            self.elect([member for member in self.managers if member.lives and member.side != leader.side])
        self.emit_marks()


def entry_text(index: int, term: int) -> str:
    """Return a plausible text for a log entry."""
    if index % 13 == 0:
        return f"advance web.{index % 5 + 1} running on n{index % 5 + 1}"
    if index % 7 == 0:
        return f"no-op: first entry of term {term}" if index % 49 == 0 else f"put cart:{index % 31} = {index % 9}"
    return f"put ticker = {index * 3}"
