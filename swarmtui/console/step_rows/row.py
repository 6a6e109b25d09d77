"""One row of the sequence diagram."""

import enum
from collections.abc import Sequence
from typing import NamedTuple

import attrs

from swarmtui.console.model.exchange import Arrow
from swarmtui.steps.step import StepEntry


class RowKind(enum.Enum):
    MESSAGE = enum.auto()
    REFUSAL = enum.auto()  # a message that says no
    ACTION = enum.auto()
    CAMPAIGN = enum.auto()
    LEADER = enum.auto()  # a win or a commit
    SETBACK = enum.auto()  # a leader steps down, entries are discarded, or a request is refused or changes nothing
    FAULT = enum.auto()
    HEAL = enum.auto()
    GAP = enum.auto()
    FOLDED = enum.auto()


class Repeats(enum.Enum):
    """When a row that comes again is counted in the earlier row ("3 times") instead of being drawn again."""

    NEVER = enum.auto()
    UNTIL_OTHER_ROW = enum.auto()  # until a row comes that never repeats
    UNTIL_FAULT = enum.auto()  # until the next fault or heal, whatever the other nodes do meanwhile


class EqualMessages(NamedTuple):
    """The requests of one broadcast, or the equal replies to it. `sender` is the node that sent the requests."""

    text: str
    detail: str
    sender: str
    term: int


class EqualEvents(NamedTuple):
    kind: RowKind
    text: str


type Group = EqualMessages | EqualEvents | None


@attrs.define(eq=False)
class Row:
    """Messages (`arrows`), or what some `nodes` did. It is drawn as `text`, then `entries`, then `detail`."""

    kind: RowKind
    text: str
    detail: str = ""
    arrows: list[Arrow] = attrs.field(factory=list)
    nodes: list[str] = attrs.field(factory=list)
    entries: Sequence[StepEntry] = ()
    term: int = 0
    down: frozenset[str] = frozenset()  # the nodes that do not run at that time
    # For selecting it.
    positions: list[int] = attrs.field(factory=list)  # of its steps
    serial: int = 0  # of its one message in flight
    # For `merging`.
    group: Group = None  # only rows of one group are merged
    repeats: Repeats = Repeats.NEVER
    rounds: int = 1
    # For `kept`.
    is_routine: bool = False
    is_action: bool = False  # whether a user has done this: a write, a fault or its end

    @property
    def parties(self) -> list[Arrow | str]:
        """Who takes part: the arrows of messages, or the nodes of an event. A fault of the network has none."""
        return [*self.arrows, *self.nodes]

    def copy(self) -> Row:
        """Return a row that can be merged without changing this one."""
        return attrs.evolve(self, arrows=[*self.arrows], nodes=[*self.nodes], positions=[*self.positions])

    def add_steps_of(self, other: Row) -> None:
        """Let this row stand for the steps of a row that is merged into it."""
        self.positions += other.positions
        self.is_routine &= other.is_routine
