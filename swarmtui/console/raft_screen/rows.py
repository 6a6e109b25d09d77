"""Folds steps into the rows of a sequence diagram.

A message has its row where it arrives or is lost. Equal messages share a row, as those of a broadcast do, but only if
each node's rows stay in the order of its steps. The rounds of a pre-vote that gets nowhere share their rows too.
"""

import enum
from collections.abc import Callable, Iterator, Sequence
from functools import lru_cache
from itertools import groupby
from typing import NamedTuple

import attrs

from swarmtui.console.model.exchange import Arrow, Delivery
from swarmtui.console.raft_screen.picture import Flight, RaftPicture
from swarmtui.steps.history import StepHistory
from swarmtui.steps.step import PRE_VOTE_KINDS, Cause, Message, MessageKind, NodeState, Power, Role, Step, StepEntry
from swarmtui.steps.words import count_votes, entries_in, entry_at, name_entries, name_indexes, outcome_of

STEPS_READ_MAX = 600  # before the position; their rows fill any screen, unless nearly all are folded
FOLDED_ROWS_MIN = 2
ENDS_READ = 8  # of a long run of entries, only this many at each end are described (`step_reports`)
_REPLIES = (MessageKind.VOTE_REPLY, MessageKind.PRE_VOTE_REPLY, MessageKind.APPEND_REPLY, MessageKind.SNAPSHOT_REPLY)


class RowKind(enum.Enum):
    MESSAGE = enum.auto()
    REFUSAL = enum.auto()  # a message that says no
    ACTION = enum.auto()
    CAMPAIGN = enum.auto()
    LEADER = enum.auto()  # a win or a commit
    SETBACK = enum.auto()  # a leader steps down, or entries are discarded
    FAULT = enum.auto()
    HEAL = enum.auto()
    GAP = enum.auto()
    FOLDED = enum.auto()


class _EqualMessages(NamedTuple):
    """The requests of one broadcast, or the equal replies to it. `sender` is the node that sent the requests."""

    text: str
    detail: str
    sender: str
    term: int


class _EqualEvents(NamedTuple):
    kind: RowKind
    text: str


type _Group = _EqualMessages | _EqualEvents | None


@attrs.define(eq=False)
class Row:
    """Messages (`arrows`), or what some `nodes` did. `entries` follow its `text`, and `detail` follows them."""

    kind: RowKind
    text: str
    detail: str = ""
    arrows: list[Arrow] = attrs.field(factory=list)
    nodes: list[str] = attrs.field(factory=list)
    entries: Sequence[StepEntry] = ()
    term: int = 0
    group: _Group = None  # rows of one group may be merged
    is_routine: bool = False  # it is about entries that the user has not asked for
    can_repeat: bool = False
    is_futile: bool = False  # a round of a pre-vote whose requests are all lost, as they were before
    rounds: int = 1
    commit: int = 0  # the index that it commits
    positions: list[int] = attrs.field(factory=list)  # of its steps
    down: frozenset[str] = frozenset()  # the nodes that do not run at that time
    serial: int = 0  # of its one message in flight

    def locate(self, position: int, down: frozenset[str]) -> None:
        self.positions = [position]
        self.down = down

    def has_party_of(self, other: Row) -> bool:
        """Whether this row already shows an arrow or a node of the other."""
        return bool({*other.arrows} & {*self.arrows} or {*other.nodes} & {*self.nodes})

    def merge(self, other: Row) -> None:
        """Take in a row of the same group. A new round starts whenever this row's first arrow or node comes again."""
        starts_new_round = other.arrows[:1] == self.arrows[:1] and other.nodes[:1] == self.nodes[:1]
        if not self.has_party_of(other):
            self.arrows += other.arrows
            self.nodes += other.nodes
        elif starts_new_round:
            self.rounds += 1
        self.positions += other.positions
        self.is_routine &= other.is_routine


class _Past(NamedTuple):
    """The parts of a picture that its past rows depend on. Timers and flights change far more often than these."""

    history: StepHistory
    version: int  # of the history
    position: int
    rows_from: int
    includes: Callable[[Step], bool] | None
    current: int | None
    folds: bool
    key: str
    overdue: frozenset[tuple[str, int]]
    names: tuple[str, ...]


def past_rows(picture: RaftPicture) -> list[Row]:
    """Return the rows of the steps up to the picture's position, oldest first."""
    past = _Past(
        picture.history,
        picture.history.version,
        picture.position,
        picture.rows_from,
        picture.includes,
        picture.current,
        picture.folds,
        picture.key,
        picture.overdue,
        tuple(picture.names),
    )
    return _rows_of(past)


@lru_cache(maxsize=1)
def _rows_of(past: _Past) -> list[Row]:
    history = past.history
    first = max(0, past.rows_from, past.position - STEPS_READ_MAX)
    table = _Table({name for name in past.names if history.power_at(name, first - 1) != Power.RUNNING})
    for position in range(first, past.position + 1):
        step = history.steps[position]
        table.note_power(step)
        if past.includes is None or past.includes(step):
            table.add_step(step, position, _StepRows(past, step, is_current=position == past.current).rows())
    return _with_routine_folded(table.rows, past.current) if past.folds else table.rows


def flight_rows(picture: RaftPicture) -> list[Row]:
    """Return the rows of the messages that have not arrived yet."""
    rows: list[Row] = []
    down = frozenset(manager.name for manager in picture.managers if not manager.condition.is_responding)
    for flight in picture.flights:
        row = _flight_row(flight, picture)
        row.down = down
        same = next((other for other in rows if other.group == row.group), None)
        if same is None or picture.selected_flight:
            rows.append(row)
        else:
            same.arrows += row.arrows
    return rows


def _flight_row(flight: Flight, picture: RaftPicture) -> Row:
    message = flight.message
    row = _message_row(message, picture.history, Delivery.UNKNOWN, "" if picture.selected_flight else "in flight")
    row.arrows = [Arrow(message.source, message.target, Delivery.UNKNOWN, flight.progress)]
    row.serial = message.serial
    return row


def _message_row(
    message: Message, history: StepHistory, delivery: Delivery, fate: str = "", *, is_routine: bool = False
) -> Row:
    is_reply = message.kind in _REPLIES
    text = message.kind
    entries = [entry for entry in entries_in(message, history.entries) if entry.key or entry.is_raft]
    if message.entry_count:
        indexes = message.indexes
        text += f" {indexes[0]}" if len(indexes) == 1 else f" {indexes[0]}–{indexes[-1]}"
    outcome = outcome_of(message)
    if delivery is Delivery.LOST and message.kind == MessageKind.APPEND and not message.entry_count:
        outcome = "heartbeat"
    detail = ", ".join(filter(None, (outcome, fate)))
    is_refusal = is_reply and not message.is_accepted and message.kind != MessageKind.SNAPSHOT_REPLY
    return Row(
        RowKind.REFUSAL if is_refusal else RowKind.MESSAGE,
        text,
        detail,
        arrows=[Arrow(message.source, message.target, delivery)],
        entries=entries,
        term=message.term,
        group=_EqualMessages(text, detail, message.target if is_reply else message.source, message.term),
        is_routine=is_routine,
        can_repeat=message.kind in PRE_VOTE_KINDS,
    )


class _StepRows:
    """Makes the rows of one step. Disk writes and applied entries are many, so most get a row only while current."""

    def __init__(self, past: _Past, step: Step, *, is_current: bool) -> None:
        self._past = past
        self._history = past.history
        self._step = step
        self._is_current = is_current
        self._before = past.history.state_before(step) if step.state else None

    def rows(self) -> Iterator[Row]:
        step = self._step
        was_pre_candidate = self._before is not None and self._before.role == Role.PRE_CANDIDATE
        asks_again = was_pre_candidate and step.cause == Cause.TIMEOUT
        is_futile = asks_again and all(message.is_lost for message in step.sent) and not self._is_current
        for row in self._rows():
            yield attrs.evolve(row, is_futile=True) if is_futile else row

    def _rows(self) -> Iterator[Row]:
        step = self._step
        if step.node and step.node not in self._past.names and step.state is None:
            return  # a fault of a worker
        if self._history.follows_gap(step):
            yield self._event(RowKind.GAP, "steps not reported", can_repeat=True)
        if step.received is not None:
            yield self._arrival(step.received)
        elif row := self._own_action():
            yield row
        if self._before is not None and step.state is not None and step.cause != Cause.FAULT:
            yield from self._results(self._before, step.state)
        for message in step.sent:
            if message.is_lost:
                yield self._failed(message, Delivery.LOST, "dropped")
            elif message.key in self._past.overdue:
                yield self._failed(message, Delivery.UNKNOWN, "not arrived")

    def _event(self, kind: RowKind, text: str, *, is_routine: bool = False, can_repeat: bool = False) -> Row:
        nodes = [self._step.node] if self._step.node else []
        group = _EqualEvents(kind, text)
        return Row(kind, text, nodes=nodes, group=group, is_routine=is_routine, can_repeat=can_repeat)

    def _is_of_interest(self, entry: StepEntry) -> bool:
        """Whether the entry is Raft's own, or writes the key that the user follows. Without one, any key counts."""
        if entry.is_raft:
            return True
        if self._past.key:
            return entry.key == self._past.key
        return bool(entry.key)

    def _are_routine(self, indexes: range) -> bool:
        """Whether none of these entries is of interest. In a passage that the user has chosen, nothing is routine."""
        state = self._step.state
        if state is None or self._past.includes is not None:
            return False
        described = {*indexes[:ENDS_READ], *indexes[-ENDS_READ:]}
        entries = (entry_at(index, state, self._history.entries) for index in described)
        return not any(map(self._is_of_interest, filter(None, entries)))

    def _is_routine(self, message: Message) -> bool:
        """Whether the message only carries or confirms routine entries."""
        if message.kind == MessageKind.APPEND:
            refuses_or_changes_role = bool(self._step.rule)
            return not refuses_or_changes_role and self._are_routine(message.indexes)
        if message.kind == MessageKind.APPEND_REPLY and message.is_accepted:
            return self._are_routine(self._newly_confirmed(message))
        return False

    def _newly_confirmed(self, reply: Message) -> range:
        """Return the entries that a reply adds to the leader's matchIndex, or else just the last that it confirms."""
        first = reply.index
        if self._before is not None and (progress := self._before.progress_of(reply.source)):
            _, match_index = progress
            first = match_index + 1
        return range(first, reply.index + 1)

    def _has_notable_effect(self) -> bool:
        """Whether the step discards entries, or learns that one of interest is committed."""
        before = self._before
        after = self._step.state
        if before is None or after is None:
            return False
        committed = range(before.commit + 1, after.commit + 1)
        return bool(before.entries_missing_from(after)) or not self._are_routine(committed)

    def _arrival(self, message: Message) -> Row:
        is_routine = self._is_routine(message)
        if is_routine and message.kind == MessageKind.APPEND and self._has_notable_effect():
            is_routine = False
        return _message_row(message, self._history, Delivery.ARRIVED, is_routine=is_routine)

    def _failed(self, message: Message, delivery: Delivery, fate: str) -> Row:
        return _message_row(message, self._history, delivery, fate, is_routine=self._is_routine(message))

    def _own_action(self) -> Row | None:
        step = self._step
        state = step.state
        if step.cause in (Cause.FAULT, Cause.HEAL, Cause.NOTE):
            kinds: dict[str, RowKind] = {Cause.FAULT: RowKind.FAULT, Cause.HEAL: RowKind.HEAL}
            return self._event(kinds.get(step.cause, RowKind.ACTION), step.text)
        if state is None:
            return None
        match step.cause:
            case Cause.START:
                return self._event(RowKind.HEAL, "starts")
            case Cause.TIMEOUT | Cause.LEADER_LOST:
                return self._timeout(state)
            case Cause.WRITE | Cause.MEMBERS:
                return self._request(state)
            case Cause.READ:
                return self._event(RowKind.ACTION, f"a client reads {self._past.key}")
            case Cause.TRANSFER:
                return self._event(RowKind.ACTION, "is asked to hand over")
            case Cause.SNAPSHOT_TAKEN:
                return self._event(RowKind.ACTION, f"takes a snapshot up to {state.snapshot}")
            case Cause.SNAPSHOT_INSTALLED:
                return self._event(RowKind.ACTION, f"installs the snapshot up to {state.snapshot}")
            case Cause.APPLY:
                return self._apply(state)
            case Cause.DISK if self._is_current or not self._past.folds:
                has_stored = self._before is None or self._before.durable < state.durable
                return self._event(
                    RowKind.ACTION, f"entry {state.durable} is on disk" if has_stored else "vote is on disk"
                )
            case Cause.HEARTBEAT if self._is_current or not self._past.folds:
                return self._event(RowKind.ACTION, "heartbeat timer")
            case Cause.CONNECTED if self._is_current:
                return self._event(RowKind.ACTION, "gets a new connection")
        return None

    def _timeout(self, state: NodeState) -> Row | None:
        is_port_closed = self._step.cause == Cause.LEADER_LOST or self._step.rule == "dial-refused"
        cause = "leader's port closed" if is_port_closed else "timeout"
        if state.role == Role.CANDIDATE:
            return self._event(RowKind.CAMPAIGN, f"{cause}: candidate in term {state.term}")
        if state.role == Role.PRE_CANDIDATE:
            return self._event(RowKind.CAMPAIGN, f"{cause}: starts a pre-vote", can_repeat=True)
        return self._event(RowKind.ACTION, cause) if self._is_current else None

    def _request(self, state: NodeState) -> Row:
        if self._step.rule:  # the rule of Raft by which it was refused
            return self._event(RowKind.SETBACK, "refuses a request", can_repeat=True)
        new = range((self._before.last if self._before else state.last - 1) + 1, state.last + 1)
        entries = [entry for index in new[:3] if (entry := entry_at(index, state, self._history.entries))]
        verb = "a client writes" if any(entry.key for entry in entries) else "appends"
        text = f"{verb} {name_indexes(new)}" if new else "gets a request"
        row = self._event(RowKind.ACTION, f"{text}:" if entries else text, is_routine=self._are_routine(new))
        return attrs.evolve(row, entries=entries)

    def _apply(self, state: NodeState) -> Row | None:
        entry = entry_at(state.applied, state, self._history.entries)
        is_refused = entry is not None and bool(entry.no_change and entry.key)
        if not self._is_current and not (is_refused and state.role == Role.LEADER):
            return None
        text = f"applies entry {state.applied}"
        return self._event(RowKind.SETBACK, f"{text}: no change") if is_refused else self._event(RowKind.ACTION, text)

    def _results(self, before: NodeState, after: NodeState) -> Iterator[Row]:
        if before.role == Role.LEADER and after.role != Role.LEADER:
            reasons = {"contact-lost": "it has lost its majority", "newer-term": f"it has seen term {after.term}"}
            reason = reasons.get(self._step.rule)
            yield self._event(RowKind.SETBACK, f"steps down: {reason}" if reason else "steps down")
        if after.role == Role.CANDIDATE and after.term > before.term and self._step.received is not None:
            yield self._event(RowKind.CAMPAIGN, f"candidate in term {after.term}")
        if after.role == Role.LEADER and before.role != Role.LEADER:
            yield self._event(RowKind.LEADER, f"leads term {after.term}, with {count_votes(after)}")
        if discarded := before.entries_missing_from(after):
            yield self._event(RowKind.SETBACK, f"discards {name_entries(discarded, before, self._history.entries)}")
        if after.role == Role.LEADER and after.members != before.members:
            yield self._event(RowKind.ACTION, f"voters: {' '.join(after.members.voters)}")
        if after.role == Role.LEADER and after.commit > before.commit:
            committed = range(before.commit + 1, after.commit + 1)
            copies = f"{len(after.copies_of(after.commit, self._step.node))} of {len(after.members.voters)} copies"
            text = f"commits {name_indexes(committed)}, with {copies}"
            row = self._event(RowKind.LEADER, text, is_routine=self._are_routine(committed))
            yield attrs.evolve(row, commit=after.commit)


class _Table:
    """The rows so far, and the last row that each node and each message in flight has to come after.

    A `position` counts steps, and a `number` counts rows. A step's `earliest` is the first row that it may join.

        row 0   n1 -> n2   AppendEntries
        row 1   n2 -> n1   reply
        row 2   n3         timeout

    If n1's AppendEntries now reaches n3, it must not join row 0, because n3's `earliest` is 2. Without row 2 it would.
    A round of a pre-vote is the exception: it repeats an earlier row, whatever `earliest` is.
    """

    def __init__(self, down: set[str]) -> None:
        self.rows: list[Row] = []
        self._down = frozenset(down)
        self._row_of_node: dict[str, int] = {}
        self._row_of_sending: dict[tuple[str, int], int] = {}
        self._row_of_group: dict[_Group, int] = {}
        self._row_of_fault = 0
        self._first_repeating_row = 0  # all rows from here on can repeat

    def note_power(self, step: Step) -> None:
        """A node that receives a message runs, even if the host reports a moment later that it has resumed it."""
        if step.power == Power.RUNNING or (step.received is not None and step.node in self._down):
            self._down -= {step.node}
        elif step.power:
            self._down |= {step.node}

    def add_step(self, step: Step, position: int, rows: Iterator[Row]) -> None:
        earliest = max(self._row_of_fault, self._row_of_node.get(step.node, 0))
        if step.received is not None:
            earliest = max(earliest, self._row_of_sending.pop(step.received.key, 0))
        for row in rows:
            row.locate(position, self._down)
            earliest = max(earliest, self._place(row, earliest))
            if row.kind in (RowKind.FAULT, RowKind.HEAL):
                self._row_of_fault = earliest
        self._row_of_node[step.node] = earliest
        for message in step.sent:
            self._row_of_sending[message.key] = earliest

    def _place(self, row: Row, earliest: int) -> int:
        """Merge a row into an earlier one or append it, and return its number."""
        number = self._row_of_group.get(row.group)
        if number is not None and (self._repeats(row, number) or self._joins(row, number, earliest)):
            self.rows[number].merge(row)
            return number
        self._row_of_group[row.group] = len(self.rows)
        self.rows.append(row)
        if not row.can_repeat:
            self._first_repeating_row = len(self.rows)
        return len(self.rows) - 1

    def _joins(self, row: Row, number: int, earliest: int) -> bool:
        """Whether the row adds a party to that row, as n3's arrow of a broadcast does to n2's, and keeps the order."""
        return number >= earliest and not self.rows[number].has_party_of(row)

    def _repeats(self, row: Row, number: int) -> bool:
        """Whether the row is another round of that row, as when a pre-vote is tried again.

        Only other rounds may lie between the two. The rounds of a node that is cut off are merged until the next fault.
        """
        first_row = self._row_of_fault if row.is_futile else self._first_repeating_row
        return row.can_repeat and number >= first_row


def _with_routine_folded(rows: Sequence[Row], current: int | None) -> list[Row]:
    folded: list[Row] = []
    for is_routine, group in groupby(rows, lambda row: row.is_routine):
        run = list(group)
        positions = sorted({*row.positions for row in run})
        if not is_routine or len(run) < FOLDED_ROWS_MIN or current in positions:
            folded += run
            continue
        commit = max(row.commit for row in run)
        text = f"{len(positions)} steps" if len(positions) > 1 else "1 step"
        detail = f"other entries, committed up to {commit}" if commit else "other entries and heartbeats"
        folded.append(Row(RowKind.FOLDED, text, detail, positions=positions, down=run[-1].down))
    return folded
