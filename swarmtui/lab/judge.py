"""Runs the simulator's invariant checks and names the violations that they raise.

The simulator also checks causes, such as a reply that is sent before the disk is synced. The lab leaves those checks
out: they would fail as soon as a rule is off, before any harm is visible.
"""

import enum
from collections.abc import Iterator, Mapping
from contextlib import contextmanager

import attrs

from swarmtui.lab.client import LabClient, LabRequest, RequestOutcome
from swarmtui.lab.node import LabNode
from swarmtui.raft.errors import InvariantViolation
from swarmtui.sim.nodes.invariants import Observer


class Harm(enum.StrEnum):
    TWO_LEADERS = "two leaders"
    WRITE_LOST = "acknowledged write lost"
    ENTRY_LOST = "committed entry lost"
    STALE_READ = "stale read"
    OTHER = "invariant violated"


@attrs.frozen
class Violation:
    """A violation as it is shown. `term` is set only for two leaders, and is the term that they share."""

    harm: enum.StrEnum  # a Harm or, for a student's code, a FailureKind
    detail: str
    term: object = None

    @property
    def name(self) -> str:
        return f"{self.harm} in term {self.term}" if self.term else str(self.harm)


class Judge:
    """Checks the invariants. `violations` holds the first violation of each kind, in order of occurrence."""

    def __init__(self, nodes: Mapping[str, LabNode], client: LabClient) -> None:
        self.observer = Observer(nodes)
        self.violations: dict[enum.StrEnum, Violation] = {}
        self._nodes = nodes
        self._client = client

    @contextmanager
    def recording_violations(self, node: LabNode, read: LabRequest | None = None) -> Iterator[Observer]:
        """Record a violation that the block raises. The run continues, so that its consequences can be seen.

        `read` is the request whose answer the block checks, if it checks one.
        """
        try:
            yield self.observer
        except InvariantViolation as error:
            # The observer compares log indexes, which the client cannot see. Ignore a first stale read that the client
            # could not notice: the newer write had the same value, or could have taken effect before the one read.
            if read is not None and Harm.STALE_READ not in self.violations and not self._client.saw_impossible_values():
                return
            self.record(error, node)
            if read is not None:
                read.harm = "stale"

    def check_last_write_survives(self) -> None:
        """Record a violation as soon as an acknowledged write exists on no node.

        Only the last such write is checked. Barring an earlier violation, a log that has it also has those before it.
        """
        write = self._client.last_acknowledged
        if write is not None and not any(node.has_entry(write.index, write.term) for node in self._nodes.values()):
            write.harm = "but lost"
            detail = f"No node has the acknowledged write x={write.value} any longer, in memory or on disk."
            self.violations.setdefault(Harm.WRITE_LOST, Violation(Harm.WRITE_LOST, detail))

    def record(self, error: InvariantViolation, node: LabNode) -> None:
        violation = self._to_violation(error, node)
        if violation.harm is Harm.ENTRY_LOST and Harm.WRITE_LOST in self.violations:
            return  # a lost write is not reported again as a lost entry
        if violation.harm is not Harm.OTHER or not self.violations:  # ignore mere consequences of earlier violations
            self.violations.setdefault(violation.harm, violation)

    def _to_violation(self, error: InvariantViolation, node: LabNode) -> Violation:
        match error.rule, error.operands:
            case "one leader in a term", {"term": term, "one": first, "other": second}:
                return Violation(
                    Harm.TWO_LEADERS, f"{first} and {second} both won the election (Election Safety).", term
                )
            case "a leader has all that is committed", {"term": term, "index": int(index)}:
                harm, lost = self._describe_loss(node, index)
                return Violation(harm, f"{node.id} leads term {term} without {lost} (Leader Completeness).")
            case "the same entry is applied everywhere", _:
                harm, lost = self._describe_loss(node, node.machine.index)
                return Violation(harm, f"{node.id} applied another entry in place of {lost} (State Machine Safety).")
            case "a read is not stale", {"acknowledged_before": int(index)}:
                newer = f"the write at index {index} completed before the read began"
                return Violation(Harm.STALE_READ, f"{node.id} answered x={node.value}, but {newer} (linearizability).")
        return Violation(Harm.OTHER, f"{node.id} failed the check '{error.rule}'.")

    def _describe_loss(self, node: LabNode, index: int) -> tuple[Harm, str]:
        """Describe the node's data loss: a missing acknowledged write if there is one, or else the entry at `index`."""
        for write in self._client.requests_with_outcome(RequestOutcome.ACKNOWLEDGED):
            stored_entries = [(entry.term, entry.data) for entry in node.running_core.entries(write.index, write.index)]
            if write.index <= index and stored_entries != [(write.term, write.value.encode())]:
                write.harm = "but lost"
                return Harm.WRITE_LOST, f"the acknowledged write x={write.value}"
        return Harm.ENTRY_LOST, f"the committed entry {index}/t{self.observer.committed[index].term}"
