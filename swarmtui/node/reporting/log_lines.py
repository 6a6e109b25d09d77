"""Formats this node's Raft log for display, one line per entry."""

from collections.abc import Iterable

from swarmtui.objects.encoding.codec import MalformedObject
from swarmtui.objects.encoding.transactions import count_transactions
from swarmtui.objects.entry_contents import EntryContents
from swarmtui.raft.configuration import InvalidConfiguration, Member, decode_configuration
from swarmtui.raft.core import RaftCore
from swarmtui.raft.entries import Entry, EntryKind
from swarmtui.store import Store
from swarmtui.store.describe import describe_entry
from swarmtui.store.entry_contents import transaction_contents
from swarmtui.util.natural_order import natural_sort_key
from swarmtui.wire.node_calls import LOG_RANGE_MAX, LogLine, LogLines


def log_lines(core: RaftCore, store: Store, first: int, last: int, commit: int) -> LogLines:
    """Format the entries from `first` to `last` that are still in memory, at most the newest LOG_RANGE_MAX."""
    first_in_memory = core.log.base + 1
    last_in_memory = core.log.last
    start = max(first, first_in_memory, last - LOG_RANGE_MAX + 1)
    stop = min(last, last_in_memory)
    entries = core.entries(start, stop) if start <= stop else []
    known = store.indexes_with_known_effect(start, stop)
    skipped = store.indexes_without_effect(start, stop)
    without_effect = {
        entry.index for entry in entries if entry.index in skipped and entry.kind is EntryKind.TRANSACTIONS
    }
    lines = tuple(
        LogLine(
            entry.index,
            entry.term,
            entry.kind.name.lower(),
            f"no change: {entry_text(entry, store)}" if entry.index in without_effect else entry_text(entry, store),
            len(entry.data),
            entry.index <= commit,
            *_commit_holders_index_and_term(core, entry.index),
            without_effect=entry.index in without_effect,
            writes=_write_count(entry),
            with_effect=entry.index in known and entry.index not in skipped,
            no_effects=store.no_effects(entry.index),
            contents=entry_contents(entry, store, is_without_effect=entry.index in without_effect),
        )
        for entry in entries
    )
    return LogLines(lines, first_in_memory, last_in_memory, commit)


def _write_count(entry: Entry) -> int:
    try:
        return count_transactions(entry.data) if entry.kind is EntryKind.TRANSACTIONS else 1
    except MalformedObject:
        return 1


def _commit_holders_index_and_term(core: RaftCore, index: int) -> tuple[tuple[str, ...], int, int]:
    """Return the names of the majority that committed an entry, and the index and term that they had reached."""
    commit_index, holders = core.commits.find_commit(index)
    if not commit_index:
        return (), 0, 0
    # A member that has left since is named only in the configuration of that time.
    earlier_names = {member.id: member.name for member in core.members.configuration_at(index).members}
    names = tuple(earlier_names.get(id) or core.name(id) for id in holders)
    return names, commit_index, core.log.term_at(commit_index) or 0


def entry_text(entry: Entry, store: Store) -> str:
    match entry.kind:
        case EntryKind.NOOP:
            return f"no-op: new leader for term {entry.term}"
        case EntryKind.CONFIGURATION:
            try:
                return str(decode_configuration(entry.data))
            except InvalidConfiguration as error:
                return f"members: {error}"
        case EntryKind.TRANSACTIONS:
            return describe_entry(entry.data, store, store.transactions_without_effect(entry.index))
        case EntryKind.FEATURE:
            return f"feature level {entry.data.hex()}"


def entry_contents(entry: Entry, store: Store, *, is_without_effect: bool = False) -> EntryContents:
    match entry.kind:
        case EntryKind.TRANSACTIONS:
            has_outcome = is_without_effect or bool(store.transactions_without_effect(entry.index))
            return transaction_contents(entry.data, store, has_outcome=has_outcome)
        case EntryKind.CONFIGURATION:
            return _configuration_contents(entry.data)
        case _:
            return EntryContents(is_complete=True, begins_term=entry.kind is EntryKind.NOOP)


def _configuration_contents(data: bytes) -> EntryContents:
    try:
        configuration = decode_configuration(data)
    except InvalidConfiguration:
        return EntryContents(is_complete=True)
    voters = dict.fromkeys((*_names(configuration.voters), *_names(configuration.outgoing)))
    return EntryContents(is_complete=True, voters=tuple(voters), learners=_names(configuration.learners))


def _names(members: Iterable[Member]) -> tuple[str, ...]:
    return tuple(sorted((member.name for member in members), key=natural_sort_key))
