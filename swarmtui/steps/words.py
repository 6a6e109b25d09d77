"""Names messages, their fields and entries with the words of the Raft paper's Figure 2."""

from collections.abc import Mapping

from swarmtui.steps.step import Message, MessageKind, NodeState, StepEntry

BRIEF_LETTERS_MAX = 24

Entries = Mapping[tuple[int, int], StepEntry]
"""The entries that are known, by index and term."""


def fields_of(message: Message) -> list[str]:
    """Return a message's fields, the most telling first. An entry is written as index/term, such as 3/t2."""
    fields = [f"term={message.term}"]
    accepted = str(message.is_accepted).lower()
    match message.kind:
        case MessageKind.REQUEST_VOTE | MessageKind.PRE_VOTE:
            fields += [f"lastLogIndex={message.index}", f"lastLogTerm={message.log_term}"]
            fields.append(f"candidateId={message.source}")
        case MessageKind.VOTE_REPLY | MessageKind.PRE_VOTE_REPLY:
            fields.append(f"voteGranted={accepted}")
        case MessageKind.APPEND:
            fields += [f"prevLogIndex={message.index}", f"prevLogTerm={message.log_term}"]
            fields += [f"entries=[{_entry_list(message)}]", f"leaderCommit={message.commit}"]
            fields.append(f"leaderId={message.source}")
        case MessageKind.APPEND_REPLY:
            fields.append(f"success={accepted}")
            if message.is_accepted:
                fields.append(f"matchIndex={message.index}")
            elif message.index:
                fields.append(f"hint={message.index}/t{message.log_term}")
        case MessageKind.SNAPSHOT:
            fields += [f"lastIncludedIndex={message.index}", f"lastIncludedTerm={message.log_term}"]
        case MessageKind.SNAPSHOT_REPLY:
            fields.append(f"installed={accepted}")
        case MessageKind.READ_REPLY:
            fields.append(f"readIndex={message.index}" if message.is_accepted else "refused")
    return fields


def _entry_list(message: Message) -> str:
    known = [f"{index}/t{term}" for index, term in zip(message.indexes, message.entry_terms, strict=False)]
    if len(known) < message.entry_count:
        return f"{known[0]},…,{message.indexes[-1]}"
    return ",".join(known)


def outcome_of(message: Message) -> str:
    """Return the word or two that follow a message's name in a diagram, or ""."""
    match message.kind:
        case MessageKind.VOTE_REPLY | MessageKind.PRE_VOTE_REPLY:
            return "granted" if message.is_accepted else "refused"
        case MessageKind.APPEND_REPLY:
            return f"success, has {message.index}" if message.is_accepted else "rejected"
        case MessageKind.APPEND if not message.entry_count:
            return f"heartbeat, commit {message.commit}"
        case MessageKind.REQUEST_VOTE | MessageKind.PRE_VOTE:
            return f"for term {message.term}"
        case MessageKind.SNAPSHOT:
            return f"up to {message.index}"
        case MessageKind.SNAPSHOT_REPLY:
            return "installed" if message.is_accepted else "send more"
    return ""


def entries_in(message: Message, entries: Entries) -> list[StepEntry]:
    """Return those of a message's first few entries that are known."""
    places = zip(message.indexes, message.entry_terms, strict=False)
    return [entries[place] for place in places if place in entries]


def entry_at(index: int, state: NodeState, entries: Entries) -> StepEntry | None:
    return entries.get((index, state.term_at(index)))


def name_indexes(indexes: range) -> str:
    """Return `entry 7`, `entries 7 and 8` or `entries 7 to 12`."""
    if len(indexes) == 1:
        return f"entry {indexes[0]}"
    return f"entries {indexes[0]} {'and' if len(indexes) == 2 else 'to'} {indexes[-1]}"


def name_entries(indexes: range, state: NodeState, entries: Entries) -> str:
    """Name these entries of a node's log, with what the first few of them hold: `entry 7 (green)`."""
    known = [entry for index in indexes[:3] if (entry := entry_at(index, state, entries))]
    texts = [brief_text(entry) for entry in known if entry.key or entry.is_raft or len(indexes) == 1]
    if not texts:
        return name_indexes(indexes)
    if len(texts) < len(indexes):
        texts.append("…")
    return f"{name_indexes(indexes)} ({', '.join(texts)})"


def brief_text(entry: StepEntry, *, names_key: bool = False) -> str:
    """Return what an entry holds. A number always has its key, so that it does not look like an index."""
    text = entry.brief
    if entry.key and entry.value and (names_key or entry.value[0].isdigit()):
        text = f"{entry.key}={text}"
    return text if len(text) <= BRIEF_LETTERS_MAX else text[: BRIEF_LETTERS_MAX - 1] + "…"


def count_votes(state: NodeState) -> str:
    """Return `2 of 5 votes`."""
    return f"{len(state.votes)} of {len(state.members.voters)} votes"
