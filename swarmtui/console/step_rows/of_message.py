"""Makes the row of one message."""

from swarmtui.console.model.exchange import Arrow, Delivery
from swarmtui.console.step_rows.row import EqualMessages, Repeats, Row, RowKind
from swarmtui.steps.history import StepHistory
from swarmtui.steps.step import PRE_VOTE_KINDS, Message, MessageKind
from swarmtui.steps.words import entries_in, outcome_of

_REPLIES = (MessageKind.VOTE_REPLY, MessageKind.PRE_VOTE_REPLY, MessageKind.APPEND_REPLY, MessageKind.SNAPSHOT_REPLY)


def message_row(
    message: Message, history: StepHistory, delivery: Delivery, fate: str = "", *, is_routine: bool = False
) -> Row:
    """`fate` says why the message has not arrived, such as "dropped"."""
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
        group=EqualMessages(text, detail, message.target if is_reply else message.source, message.term),
        repeats=Repeats.UNTIL_OTHER_ROW if message.kind in PRE_VOTE_KINDS else Repeats.NEVER,
        is_routine=is_routine,
    )
