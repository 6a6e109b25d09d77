"""Turns what the lab's nodes do into steps, which are the same as those of real managers."""

from collections.abc import Sequence

from swarmtui.lab.node import LabNode
from swarmtui.raft.effects import Effect, Write
from swarmtui.raft.entries import Entry, EntryKind
from swarmtui.raft.messages import AnyMessage
from swarmtui.steps.capture import log_terms, members_of, message_of, reason_in, state_of
from swarmtui.steps.narration import narrate
from swarmtui.steps.step import Cause, Message, NodeState, Power, Role, Step, StepEntry


def shown_message(message: AnyMessage, number: int = 0, *, is_lost: bool = False) -> Message:
    """Copy a message for a step. Its number among those in flight becomes its serial number."""
    copy = message_of(message, message.source, message.target)
    copy.serial = number
    copy.is_lost = is_lost
    return copy


class Journal:
    """`steps` has those of the current move, and `entries` all that any log has had, by index and term."""

    def __init__(self) -> None:
        self.steps: list[Step] = []
        self.entries: dict[tuple[int, int], StepEntry] = {}
        self._stamp = 0
        self._last_steps: dict[str, Step] = {}  # of each node

    def add_entries(self, entries: Sequence[Entry]) -> None:
        for entry in entries:
            self.entries[entry.index, entry.term] = _describe(entry)

    def add_note(self, cause: Cause, node: str, text: str) -> Step:
        """Add something that happens to the nodes or between them."""
        self._stamp += 1
        self.steps.append(Step(node, self._stamp, cause, text=text))
        return self.steps[-1]

    def add_loss(self, message: AnyMessage) -> None:
        self.add_note(Cause.OTHER, message.source, "").sent = (shown_message(message, is_lost=True),)

    def add_step(
        self,
        node: LabNode,
        cause: Cause,
        received: Message | None = None,
        sent: Sequence[Message] = (),
        effects: Sequence[Effect] = (),
    ) -> str:
        """Add a step that a node has just taken, and return its sentence."""
        for effect in effects:
            if isinstance(effect, Write):
                self.add_entries(effect.entries)
        previous = self._last_steps.get(node.id)
        step = self._last_steps[node.id] = self.add_note(cause, node.id, "")
        step.number = 1 if previous is None else previous.number + 1
        step.state = _state(node, previous)
        step.received = received
        step.sent = tuple(sent)
        if cause is Cause.START:
            step.power = Power.RUNNING
        if why := reason_in(effects):
            step.rule = why.rule
            step.why = str(why)
        return narrate(step, previous.state if previous else None, self.entries)

    def add_crash(self, node: LabNode, text: str) -> None:
        self.add_step(node, Cause.FAULT)
        self.steps[-1].text = text
        self.steps[-1].power = Power.KILLED


def _describe(entry: Entry) -> StepEntry:
    if entry.kind is EntryKind.TRANSACTIONS:
        return StepEntry(entry.index, entry.term, f"x={entry.data.decode()}", key="x")
    return StepEntry(entry.index, entry.term, "no-op" if entry.kind is EntryKind.NOOP else "voters", is_raft=True)


def _state(node: LabNode, previous: Step | None) -> NodeState:
    core = node.core
    if core is None:
        assert previous is not None
        assert previous.state is not None
        return _state_on_disk(node, previous.state)
    state = state_of(core, log_terms(core.log), members_of(core.members.current), node.elected_by)
    # A core without the rule sync-before-reply takes entries for durable too early.
    while state.durable and not node.disk.has_entry(state.durable, state.term_at(state.durable)):
        state.durable -= 1
    return state


def _state_on_disk(node: LabNode, before: NodeState) -> NodeState:
    """Return what a crash has left. The entries that the node had applied are still shown as committed."""
    disk = node.disk
    first_indexes = {entry.term: entry.index for entry in reversed(disk.entries)}
    terms = tuple(sorted((index, term) for term, index in first_indexes.items()))
    last = disk.last_index
    applied = min(node.machine.index, last)
    hard_state = disk.hard_state
    return NodeState(
        Role.FOLLOWER, hard_state.term, hard_state.vote, "", 1, last, last, applied, applied, terms, before.members
    )
