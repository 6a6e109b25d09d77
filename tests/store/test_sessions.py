"""Client sessions: a retried request is applied once, and a request of an expired session never."""

from collections.abc import Iterator
from typing import TYPE_CHECKING

import attrs
import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from swarmtui.objects.encoding import codec
from swarmtui.objects.encoding.transactions import encode_transactions
from swarmtui.objects.operations import SESSION_RESULTS_MAX, Create, Put, Remove, Result, Transaction, Verdict
from swarmtui.objects.records import KeyValue, Secret
from swarmtui.store import MalformedSnapshot, Store
from swarmtui.store import sessions as module
from swarmtui.store.sessions import SESSION_IDLE_S, SESSION_TEXT_MAX, SESSIONS_MAX

if TYPE_CHECKING:
    from tests.store.fed_store import Log

SESSION = 2**63 + 11


def request(serial: int, *operations: object, lowest: int = 0, since: int = 1, session: int = SESSION) -> Transaction:
    return Transaction(operations or (Put("k", b"%d" % serial),), session, serial, lowest, since)  # type: ignore[arg-type]


@pytest.fixture
def nonempty_log(log: Log) -> Log:
    """A log with one entry, so that `since=1` is valid."""
    log.do(Put("first", b""))
    return log


# ---- applied once ----


def test_a_repeat_is_answered_with_the_first_result_and_changes_nothing(nonempty_log: Log) -> None:
    (first,) = nonempty_log.entry(request(1))
    nonempty_log.do(Put("k", b"another's"))
    watch = nonempty_log.store.watch()
    (again,) = nonempty_log.entry(request(1))
    assert again == first == Result(Verdict.DONE, 2)
    assert watch.take() == []
    found = nonempty_log.store.get(KeyValue, "k")
    assert found is not None
    assert (found.value, found.version) == (b"another's", 3)


def test_a_compare_and_swap_that_succeeded_does_not_conflict_with_itself(nonempty_log: Log) -> None:
    swap = request(1, Put("lock", b"mine", 0))
    assert nonempty_log.entry(swap) == nonempty_log.entry(swap) == [Result(Verdict.DONE, 2)]


def test_a_retried_refusal_gets_the_same_result(nonempty_log: Log) -> None:
    swap = request(1, Put("lock", b"mine", 7))
    (first,) = nonempty_log.entry(swap)
    nonempty_log.do(Put("lock", b"", 0))
    nonempty_log.raw(encode_transactions([], 0.0))
    assert nonempty_log.entry(swap) == [first]
    assert (first.verdict, first.expected, first.found) == (Verdict.CONFLICT, 7, 0)


def test_any_operation_may_be_repeated(nonempty_log: Log) -> None:
    create = request(1, Create(Secret(id="s1", name="token")))
    delete = request(2, Remove("secret", "s1"))
    for asked, verdict in (
        (create, Verdict.DONE),
        (create, Verdict.DONE),
        (delete, Verdict.DONE),
        (delete, Verdict.DONE),
    ):
        assert nonempty_log.entry(asked)[0].verdict is verdict
    assert nonempty_log.store.count(Secret) == 0


def test_a_request_and_its_duplicate_may_share_an_entry(nonempty_log: Log) -> None:
    assert nonempty_log.entry(request(1), request(1)) == [Result(Verdict.DONE, 2)] * 2


def test_requests_arrive_in_any_order(nonempty_log: Log) -> None:
    results = nonempty_log.entry(*(request(serial, Put(f"k{serial}", b"")) for serial in (3, 1, 2)))
    assert [result.verdict for result in results] == [Verdict.DONE] * 3
    assert [pair.id for pair in nonempty_log.store.keys("k")] == ["k1", "k2", "k3"]


def test_a_bundle_that_overlaps_an_earlier_one_applies_only_its_new_requests(nonempty_log: Log) -> None:
    first = [request(serial, Put(f"k{serial}", b"")) for serial in (1, 2, 3)]
    assert nonempty_log.entry(*first) == [Result(Verdict.DONE, 2)] * 3
    again = [request(serial, Put(f"k{serial}", b"again")) for serial in (2, 3, 4, 5)]
    assert [result.index for result in nonempty_log.entry(*again)] == [2, 2, 3, 3]
    assert [pair.version for pair in nonempty_log.store.keys("k")] == [2, 2, 2, 3, 3]


def test_a_duplicate_in_the_middle_of_a_bundle_is_detected(nonempty_log: Log) -> None:
    assert nonempty_log.entry(request(2, Put("k2", b""))) == [Result(Verdict.DONE, 2)]
    together = [request(serial, Put(f"k{serial}", b"again")) for serial in (1, 2, 3)]
    assert [result.index for result in nonempty_log.entry(*together)] == [3, 2, 3]
    assert [pair.version for pair in nonempty_log.store.keys("k")] == [3, 2, 3]


def test_a_conflict_within_a_bundle_is_stored_with_its_request(nonempty_log: Log) -> None:
    asked = [request(1, Put("a", b"")), request(2, Put("b", b"", 9)), request(3, Put("c", b""))]
    first = nonempty_log.entry(*asked)
    assert [result.verdict for result in first] == [Verdict.DONE, Verdict.CONFLICT, Verdict.DONE]
    nonempty_log.do(Put("b", b""))
    assert nonempty_log.entry(*asked) == first


def test_bundles_beyond_the_result_limit_drop_the_older_half(nonempty_log: Log) -> None:
    half = SESSION_RESULTS_MAX // 2
    for first in (1, half + 1, 2 * half + 1):
        nonempty_log.entry(*(request(serial, Put(f"{serial}", b"")) for serial in range(first, first + half)))
    (kept,) = nonempty_log.store._sessions.freeze().sessions
    assert len(kept[4]) <= SESSION_RESULTS_MAX
    refused(nonempty_log, request(half, Put("late", b"")), "was answered before")
    assert nonempty_log.entry(request(2 * half + 1))[0].index == 4


def test_sessions_are_independent(nonempty_log: Log) -> None:
    nonempty_log.entry(request(1, Put("k", b"a"), session=5))
    assert nonempty_log.entry(request(1, Put("k", b"b"), session=6)) == [Result(Verdict.DONE, 3)]


# ---- refusals ----


def refused(log: Log, asked: Transaction, match: str) -> None:
    watch = log.store.watch()
    (result,) = log.entry(asked)
    assert result.verdict is Verdict.EXPIRED
    assert match in result.text
    assert watch.take() == []


def test_an_unknown_session_is_refused_unless_it_may_be_opened(nonempty_log: Log) -> None:
    refused(nonempty_log, request(1, since=0), "is not known")
    refused(nonempty_log, request(1, since=99), "is not known")  # an index in the future
    assert nonempty_log.entry(request(1, since=nonempty_log.store.index))[0].verdict is Verdict.DONE
    assert nonempty_log.entry(request(2, since=0))[0].verdict is Verdict.DONE


def test_a_retry_of_an_acknowledged_request_is_refused(nonempty_log: Log) -> None:
    nonempty_log.entry(request(1))
    nonempty_log.entry(request(2, lowest=2))
    refused(nonempty_log, request(1), "was answered before")
    assert nonempty_log.entry(request(2))[0].index == 3


def test_acknowledging_future_requests_discards_only_earlier_results(nonempty_log: Log) -> None:
    nonempty_log.entry(request(5, lowest=2**63))
    assert nonempty_log.entry(request(5))[0].verdict is Verdict.DONE
    refused(nonempty_log, request(4), "was answered before")


def test_an_idle_session_expires_by_the_time_of_entries_and_never_comes_back(nonempty_log: Log) -> None:
    nonempty_log.entry(request(1))
    nonempty_log.time += SESSION_IDLE_S - 2
    assert nonempty_log.entry(request(1))[0].index == 2
    nonempty_log.time += SESSION_IDLE_S + 1
    refused(nonempty_log, request(1), "is not known")
    refused(nonempty_log, request(2), "is not known")
    assert nonempty_log.entry(request(1, session=77, since=nonempty_log.store.index))[0].verdict is Verdict.DONE


def test_an_earlier_entry_timestamp_expires_nothing(nonempty_log: Log) -> None:
    nonempty_log.entry(request(1))
    nonempty_log.time -= 10 * SESSION_IDLE_S
    assert nonempty_log.entry(request(1))[0].index == 2


def test_the_sessions_used_last_are_kept(nonempty_log: Log) -> None:
    nonempty_log.entry(request(1, session=1))
    nonempty_log.entry(*(request(1, Put(f"{number}", b""), session=number) for number in range(2, SESSIONS_MAX + 1)))
    nonempty_log.entry(request(2, session=1))  # used again
    since = nonempty_log.store.index
    nonempty_log.entry(request(1, session=SESSIONS_MAX + 1, since=since))
    assert nonempty_log.entry(request(1, session=1))[0].index == 2
    refused(nonempty_log, request(1, session=2), "is not known")
    assert len(nonempty_log.store._sessions) == SESSIONS_MAX


def test_a_session_with_too_many_results_loses_the_older_half(nonempty_log: Log) -> None:
    nonempty_log.entry(*(request(serial, Put(f"{serial}", b"")) for serial in range(1, SESSION_RESULTS_MAX + 2)))
    refused(nonempty_log, request(1), "was answered before")
    assert nonempty_log.entry(request(SESSION_RESULTS_MAX + 1))[0].index == 2


def test_a_session_with_too_long_texts_loses_results(nonempty_log: Log) -> None:
    for serial in range(1, 1_500):
        nonempty_log.entry(request(serial, Put("lock", b"", 7)))
    (session,) = nonempty_log.store._sessions.freeze().sessions
    texts = [len(kept.text) for kept in session[4].values() if isinstance(kept, Result)]
    assert SESSION_TEXT_MAX / 3 < sum(texts) <= SESSION_TEXT_MAX
    assert nonempty_log.store._sessions._by_id[SESSION].text_length == sum(texts)


def test_results_of_all_sessions_are_bounded(nonempty_log: Log, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(module, "RESULTS_MAX", 5)
    for session in (1, 2, 3):
        nonempty_log.entry(*(request(serial, Put(f"{session}-{serial}", b""), session=session) for serial in (1, 2)))
    refused(nonempty_log, request(1, session=1), "is not known")
    assert nonempty_log.entry(request(1, session=2))[0].index == 3


# ---- snapshots ----


def restored(log: Log) -> Log:
    other = type(log)()
    other.time = log.time
    other.store.restore(log.store.freeze().chunks())
    return other


def test_sessions_are_in_the_snapshot(nonempty_log: Log) -> None:
    nonempty_log.entry(request(1), request(2, Put("lock", b"", 9)))
    nonempty_log.entry(request(1, session=7))
    nonempty_log.time += SESSION_IDLE_S
    nonempty_log.entry(request(1, Put("other", b""), session=8))
    after = restored(nonempty_log)
    assert after.store.digest() == nonempty_log.store.digest()
    for asked in (request(1), request(2, Put("lock", b"", 9)), request(1, session=8), request(3)):
        assert nonempty_log.entry(asked) == after.entry(asked)
    refused(after, request(1, session=7), "is not known")
    assert after.store.digest() == nonempty_log.store.digest()


def test_the_digest_includes_sessions(nonempty_log: Log) -> None:
    other = restored(nonempty_log)
    nonempty_log.entry(request(1, Put("k", b"")))
    other.entry(Transaction((Put("k", b""),)))
    assert other.store.digest() != nonempty_log.store.digest()


@pytest.mark.parametrize(
    "row", [[1], [1, 1, 1.0, 1, [[1, "x"]]], ["1", 1, 1.0, 1, []], [1, 1, 1.0, 1, [[1, ["no", 1]]]]]
)
def test_a_snapshot_with_a_bad_session_is_refused(nonempty_log: Log, row: object) -> None:
    chunks = list(nonempty_log.store.freeze().chunks())
    from swarmtui.store.snapshot import _encode_block

    with pytest.raises(MalformedSnapshot, match="sessions"):
        Store().restore([chunks[0], _encode_block("sessions", [row]), *chunks[1:]])


# ---- any log, against an oracle ----


@attrs.frozen
class Request:
    session: int
    serial: int
    lowest: int
    elapsed: float


@attrs.define
class OracleSession:
    """A session in the oracle, which keeps all results, even those below `lowest`."""

    since: int
    used: float
    lowest: int = 1
    results: dict[int, Result] = attrs.field(factory=dict)


class Oracle:
    """A naive implementation of the rules in `store.sessions`."""

    def __init__(self, idle_s: float, sessions_max: int, results_max: int, session_results_max: int) -> None:
        self.idle_s, self.sessions_max = idle_s, sessions_max
        self.results_max, self.session_results_max = results_max, session_results_max
        self.known: list[tuple[int, OracleSession]] = []
        self.forgotten: list[int] = [0]  # the `since` of each expired session
        self.clock = 0.0

    def forget(self, position: int) -> None:
        self.forgotten.append(self.known.pop(position)[1].since)

    def begin(self, time: float) -> None:
        self.clock = max(self.clock, time)
        while self.known and self.known[0][1].used + self.idle_s < self.clock:
            self.forget(0)

    def judge(self, asked: Request, since: int, index: int) -> Result | None:
        """Return the result of a duplicate or a refusal, or None if the request must be applied."""
        at = [position for position, (id, _) in enumerate(self.known) if id == asked.session]
        if not at:
            if since > index or since <= max(self.forgotten):
                return Result(Verdict.EXPIRED, index)
            self.known.append((asked.session, OracleSession(since, self.clock)))
            if len(self.known) > self.sessions_max:
                self.forget(0)
        elif self.known[at[0]][1].used != self.clock:
            self.known.append(self.known.pop(at[0]))
        session = next(each for id, each in self.known if id == asked.session)
        session.used = self.clock
        if asked.serial < session.lowest:
            return Result(Verdict.EXPIRED, index)
        if asked.serial in session.results:
            return session.results[asked.serial]
        session.lowest = max(session.lowest, min(asked.lowest, asked.serial))
        return None

    def applied(self, asked: Request, result: Result) -> None:
        session = next(each for id, each in self.known if id == asked.session)
        session.results[asked.serial] = result
        kept = sorted(serial for serial in session.results if serial >= session.lowest)
        if len(kept) > self.session_results_max:
            session.lowest = kept[(len(kept) - 1) // 2] + 1
        while len(self.known) > 1 and self.count() > self.results_max:
            self.forget(0)

    def count(self) -> int:
        return sum(len([serial for serial in each.results if serial >= each.lowest]) for _, each in self.known)


sessions, serials, lowests = st.integers(1, 5), st.integers(1, 7), st.integers(0, 8)
elapsed = st.sampled_from([0.0, 0.0, 1.0, 4.0, -5.0])
loose = st.lists(st.builds(Request, sessions, serials, lowests, elapsed), max_size=4)


@st.composite
def calls(draw: st.DrawFn) -> list[Request]:
    """Generate the requests of one call: from one session, and often distinct and in order."""
    session, lowest = draw(sessions), draw(lowests)
    asked = draw(st.lists(serials, min_size=2, max_size=4))
    if draw(st.booleans()):
        asked = sorted(set(asked))
    return [Request(session, serial, lowest, 0.0) for serial in asked]


histories = st.lists(
    st.one_of(loose, calls(), st.tuples(calls(), loose).map(lambda both: both[0] + both[1])), max_size=14
)


@pytest.fixture(scope="module", autouse=False)
def small() -> Iterator[tuple[float, int, int, int]]:
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(module, "SESSION_IDLE_S", 6.0)
        patch.setattr(module, "SESSIONS_MAX", 3)
        patch.setattr(module, "RESULTS_MAX", 6)
        patch.setattr(module, "SESSION_RESULTS_MAX", 4)
        yield 6.0, 3, 6, 4


@pytest.mark.slow
@given(histories, st.data())
@settings(max_examples=300, deadline=None)
def test_any_request_history_matches_the_oracle_and_nothing_is_applied_twice(
    small: tuple[float, int, int, int], history: list[list[Request]], data: st.DataObject
) -> None:
    """The store is restored from a snapshot at a random point. Each session keeps its `since`."""
    oracle, store, time = Oracle(*small), Store(), 100.0
    sinces: dict[int, int] = {}
    counts: dict[tuple[int, int], int] = {}
    cut = data.draw(st.integers(0, len(history)))
    store.skip(1, 1)
    for number, entry in enumerate(history):
        if number == cut:
            chunks = list(store.freeze().chunks())
            store = Store()
            store.restore(chunks)
        index = store.index + 1
        time += sum(asked.elapsed for asked in entry)
        oracle.begin(time)
        encoded: list[bytes] = []
        for position, asked in enumerate(entry):
            since = sinces.setdefault(asked.session, data.draw(st.integers(1, index), label="since"))
            key = f"{asked.session}/{asked.serial}/{index}/{position}"
            encoded.append(
                codec.encode(Transaction((Put(key, b""),), asked.session, asked.serial, asked.lowest, since))
            )
        results = store.apply(index, 1, encode_transactions(encoded, time))
        for position, (asked, result) in enumerate(zip(entry, results, strict=True)):
            wanted = oracle.judge(asked, sinces[asked.session], index)
            written = store.get(KeyValue, f"{asked.session}/{asked.serial}/{index}/{position}") is not None
            assert written == (wanted is None)
            if wanted is None:
                oracle.applied(asked, result)
                counts[asked.session, asked.serial] = counts.get((asked.session, asked.serial), 0) + 1
            else:
                assert (result.verdict, result.index) == (wanted.verdict, wanted.index)
        assert store._sessions._result_count == oracle.count()
        assert [id for id, *_ in store._sessions.freeze().sessions] == [id for id, _ in oracle.known]
    assert all(count == 1 for count in counts.values())
