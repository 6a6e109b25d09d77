"""The store's scenarios in tests/raft/README.md: retried requests and expired sessions."""

from swarmtui.objects.encoding import codec
from swarmtui.objects.encoding.transactions import encode_transactions
from swarmtui.objects.operations import Put, Result, Transaction, Verdict
from swarmtui.objects.records import KeyValue
from swarmtui.store import Store
from swarmtui.store.sessions import SESSION_IDLE_S

SESSION = 2**62 + 5
SWAP = Transaction((Put("lock", b"mine", 0),), SESSION, 1, 1, 1)  # (session, serial 1, lowest 1, since 1)


Entry = tuple[int, bytes]  # (term, data)


def entry(time: float, *transactions: Transaction, term: int = 2) -> Entry:
    return term, encode_transactions([codec.encode(transaction) for transaction in transactions], time)


def replica(entries: list[Entry], snapshot: bytes = b"") -> tuple[Store, list[list[Result]]]:
    """Restore a store from the snapshot, if any, and apply the entries. Return the store and their results."""
    store = Store()
    if snapshot:
        store.restore([snapshot])
    return store, [store.apply(store.index + 1, term, data) for term, data in entries]


def test_S51_request_sent_again_is_applied_once():
    """The request is retried after a leader change, a snapshot and a replay. Every replica returns the first result."""
    entries = [entry(1.0, Transaction((Put("first", b""),))), entry(2.0, SWAP)]
    store, (_, (first,)) = replica(entries)
    assert first == Result(Verdict.DONE, 2)
    other = Transaction((Put("lock", b"another's"),))
    again = [entry(3.0, SWAP, term=3), entry(4.0, other, term=3), entry(5.0, SWAP, term=4)]
    results = [store.apply(store.index + 1, term, data)[0] for term, data in again]
    assert results == [first, Result(Verdict.DONE, 4), first]
    snapshot = b"".join(store.freeze().chunks())
    last = entry(6.0, SWAP, term=5)
    from_snapshot, (answer,) = replica([last], snapshot)
    replayed, answers = replica([*entries, *again, last])
    assert answer == answers[-1] == [first]
    for each in (from_snapshot, replayed):
        lock = each.get(KeyValue, "lock")
        assert lock is not None
        assert (lock.value, lock.version) == (b"another's", 4)
    assert from_snapshot.digest() == replayed.digest()


def test_S52_request_of_a_forgotten_session_is_refused_everywhere():
    """Every replica refuses a request of an expired or unopened session identically, even after restoring a
    snapshot.
    """
    late = 3.0 + SESSION_IDLE_S
    unknown = Transaction((Put("lock", b"stolen"),), SESSION + 1, 7, 1, 0)
    before = [entry(1.0, Transaction((Put("first", b""),))), entry(2.0, SWAP)]
    after = [entry(late, Transaction((Put("tick", b""),))), entry(late, SWAP), entry(late, unknown)]
    whole, answers = replica([*before, *after])
    early, _ = replica(before)
    from_snapshot, answers_behind = replica(after, b"".join(early.freeze().chunks()))
    assert answers[2:] == answers_behind
    assert [answer[0].verdict for answer in answers] == [*[Verdict.DONE] * 3, *[Verdict.EXPIRED] * 2]
    assert "is not known, or not any more" in answers[3][0].text
    assert whole.digest() == from_snapshot.digest()
    lock = whole.get(KeyValue, "lock")
    assert lock is not None
    assert (lock.value, lock.version) == (b"mine", 2)
