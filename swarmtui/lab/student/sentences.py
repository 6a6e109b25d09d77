"""Describes the messages and steps of a student's nodes, with the names that their code uses."""

import dataclasses
from collections.abc import Iterator, Mapping, Sequence

from swarmtui.lab.kit import AppendEntries, Entry, InstallSnapshot, Message, Request
from swarmtui.lab.student.moves import MoveKind
from swarmtui.lab.student.records import Answer, Command, NodeState, StudentStep
from swarmtui.util.prose import join_names
from swarmtui.util.screen_text import one_line

ENTRIES_SHOWN_MAX = 8
COMMAND_LETTERS_MAX = 20


def command_text(command: Command) -> str:
    if isinstance(command, Request):
        return one_line(("read" if command.word is None else f"+{command.word}")[:COMMAND_LETTERS_MAX])
    return "no-op" if command is None else one_line(command[:COMMAND_LETTERS_MAX])


def request_text(request: Request) -> str:
    action = "read" if request.word is None else f"append {request.word}"
    return one_line(f"{request.client}'s request {request.serial} ({action})")


def words_text(text: Sequence[str]) -> str:
    return one_line(f'"{" ".join(text)}"')


def answer_text(answer: Answer) -> str:
    return f"{answer.node} answers {request_text(answer.request)} with {words_text(answer.text)}"


def entry_text(index: int, entry: Entry) -> str:
    return f"{index}/t{entry.term} ({command_text(entry.command)})"


def _list_text(items: Sequence[str]) -> str:
    shown = ["...", *items[-ENTRIES_SHOWN_MAX:]] if len(items) > ENTRIES_SHOWN_MAX else items
    return f"[{', '.join(shown)}]"


def log_text(log: Sequence[Entry], snapshot_index: int = 0) -> str:
    snapshot = [f"snapshot up to {snapshot_index}"] if snapshot_index else []
    return _list_text(
        snapshot + [entry_text(index, entry) for index, entry in enumerate(log) if index > snapshot_index]
    )


def message_fields(message: Message, sender: str) -> list[str]:
    """Return the fields as `name=value`, without the sender's own ID and an unused conflict_index."""
    values = {field.name: getattr(message, field.name) for field in dataclasses.fields(message)}
    if isinstance(message, AppendEntries):
        entries = enumerate(message.entries, message.prev_log_index + 1)
        values["entries"] = _list_text([f"{index}/t{entry.term}" for index, entry in entries])
    if isinstance(message, InstallSnapshot):
        values["snapshot"] = f"{message.snapshot.index}/t{message.snapshot.term}"
    usual_values = {"candidate_id": sender, "leader_id": sender, "conflict_index": 0}
    return [one_line(f"{name}={value}") for name, value in values.items() if usual_values.get(name) != value]


def message_text(message: Message, sender: str) -> str:
    return f"{type(message).__name__}({', '.join(message_fields(message, sender))})"


def cause_text(step: StudentStep) -> str:
    """Say what happened to the node."""
    if step.received:
        sender = step.received.sender
        return f"{step.node} receives {sender}'s {message_text(step.received.message, sender)}"
    if step.request:
        again = " again" if step.kind is MoveKind.RETRY else ""
        return f"{step.node} receives {request_text(step.request)}{again}"
    return {
        MoveKind.COMPACT: f"{step.node} is asked to compact its log",
        MoveKind.TIMEOUT: f"{step.node}'s election timer expires",
        MoveKind.HEARTBEAT: f"{step.node}'s heartbeat timer expires",
        MoveKind.WRITE: f"A client asks {step.node} for {step.command}",
        MoveKind.CRASH: f"{step.node} crashes",
        MoveKind.START: f"{step.node} starts",
    }[step.kind]


def state_fields(state: NodeState) -> dict[str, str]:
    """Return the text of each of a running node's variables, the student's own last."""
    fields = {
        "role": str(state.role),
        "current_term": str(state.current_term),
        "voted_for": one_line(str(state.voted_for)),
        "log": log_text(state.log, state.snapshot_index),
        "commit_index": str(state.commit_index),
        "applied": _list_text([command_text(command) for command in state.applied]),
        "next_index": _indexes_text(state.next_index),
        "match_index": _indexes_text(state.match_index),
    }
    return fields | {f"self.{name}": text for name, text in state.variables.items()}


def _indexes_text(indexes: Mapping[str, int]) -> str:
    return "{" + ", ".join(f"{peer}: {index}" for peer, index in indexes.items()) + "}"


def changes_text(step: StudentStep) -> str:
    """List the variables that the step has changed. For a start, list what the node has read from its disk."""
    if step.after.role is None:
        return ""
    after = state_fields(step.after)
    if step.kind is MoveKind.START:
        return ", ".join(f"{name}={after[name]}" for name in ("current_term", "voted_for", "log"))
    before = state_fields(step.before)
    return ", ".join(f"{name}={text}" for name, text in after.items() if before.get(name) != text)


def sent_texts(step: StudentStep) -> Iterator[str]:
    """Yield each different message of the step, with its targets."""
    targets: dict[str, dict[str, None]] = {}
    for sent in step.sent:
        targets.setdefault(message_text(sent.message, step.node), {})[sent.target] = None
    for text, ids in targets.items():
        yield f"{text} to {join_names(ids)}"


def step_sentence(step: StudentStep) -> str:
    changes = changes_text(step)
    sentences = [cause_text(step), changes and f"Now {changes}", *map(answer_text, step.answers)]
    return " ".join(f"{sentence}." for sentence in sentences if sentence)


def lines_text(lines: Mapping[str, Sequence[int]]) -> str:
    """List the lines that ran, as in `on_message 20-22, 25; on_request_vote 50-56`."""
    return "; ".join(f"{function} {', '.join(_ranges(numbers))}" for function, numbers in lines.items())


def _ranges(numbers: Sequence[int]) -> Iterator[str]:
    starts = [number for number in numbers if number - 1 not in numbers]
    ends = [number for number in numbers if number + 1 not in numbers]
    for start, end in zip(starts, ends, strict=True):
        yield str(start) if start == end else f"{start}-{end}"
