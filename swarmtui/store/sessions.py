"""Client sessions, which ensure that a retried write is applied only once.

A client picks a random session ID and gives each request a serial number. The store keeps each request's result until
the client acknowledges it (`lowest`), and answers a duplicate with that result. Sessions are replicated state: only log
entries change them and snapshots include them, so they survive leader changes and restarts.

**Opening.** A request with an unknown session ID opens that session, whatever its serial. An expired session must stay
closed, because its results are gone and a retry would be applied twice. To tell new sessions from expired ones, each
request carries `since`, a log index that the client had seen when it created the session. `floor` is the highest
`since` of any expired session, and a session opens only if its `since` is higher. Otherwise the request is refused. If
that was its first attempt, it was never applied, so the client resends it in a new session.

**Expiry** depends only on the log: the clock is the highest timestamp in any entry so far. A session expires after
SESSION_IDLE_S without use. Above SESSIONS_MAX or RESULTS_MAX, the least recently used expire early. A session that
exceeds its own limits loses the older half of its results, as if the client had acknowledged them.
"""

from collections import OrderedDict
from collections.abc import Iterable
from typing import Any

import attrs

from swarmtui.objects.operations import SESSION_RESULTS_MAX, Result, Verdict
from swarmtui.store.differences import without_changes

SESSIONS_MAX = 4096
SESSION_IDLE_S = 3600.0  # measured by the log entries' timestamps
SESSION_TEXT_MAX = 64 * 1024  # characters of result text per session
RESULTS_MAX = 262_144  # in all sessions together

StoredResult = int | Result
"""A stored result. A plain success is stored as just its index."""

Row = tuple[int, int, float, int, list[tuple[int, Any]]]
"""A `ClientSession` as a snapshot stores it: (id, since, used, lowest, [(serial, encoded result), ...])."""


@attrs.define(eq=False)
class ClientSession:
    """One client's session. `results` is keyed by serial, from `lowest` up. `used` is the time of its last request."""

    id: int
    since: int  # a log index that the client had seen when it created the session
    used: float
    lowest: int = 1  # the lowest serial whose result the client has not acknowledged
    results: dict[int, StoredResult] = attrs.field(factory=dict)
    text_length: int = 0  # total length of the results' texts


class Sessions:
    """All client sessions, least recently used first."""

    def __init__(self) -> None:
        self.clock = 0.0  # the highest timestamp of any entry so far
        self.floor = 0  # the highest `since` of any expired session
        self._result_count = 0
        self._by_id: OrderedDict[int, ClientSession] = OrderedDict()

    def __len__(self) -> int:
        return len(self._by_id)

    def advance(self, time: float) -> None:
        """Advance the clock to an entry's timestamp, and expire idle sessions."""
        # The time comes from the log. By their own clocks, one manager would expire a session and refuse its next
        # write, while another, or the same one replaying its log, would apply it. Their states would differ.
        # Fails without it: test_an_idle_session_expires_by_the_time_of_entries_and_never_comes_back
        if time > self.clock:
            self.clock = time
            while self._by_id and self._oldest_session().used + SESSION_IDLE_S < time:
                self._expire(self._oldest_session())

    def enter(self, id: int, serial: int, lowest: int, since: int, index: int) -> ClientSession | Result:
        """Look up or open a request's session.

        Return the session if the request should be applied; the caller then passes the result to `keep`. Otherwise
        return the Result to send: the stored one for a duplicate, or EXPIRED.

        `serial`, `lowest` and `since` come from the request, and `index` is that of the entry being applied.
        """
        session = self._by_id.get(id)
        if session is None:
            # A client's write may be applied, its answer lost, and its session expire before it tries again. A session
            # that opened again would have no result for that write, and would apply it a second time.
            # Fails without it: test_S52_request_of_a_forgotten_session_is_refused_everywhere
            if not self.floor < since <= index:
                text = f"session {id:x} is not known, or not any more: request {serial} of it is not carried out"
                return Result(Verdict.EXPIRED, index, text)
            session = self._open(id, since)
        elif session.used != self.clock:
            session.used = self.clock
            self._by_id.move_to_end(id)
        if serial < session.lowest:
            text = f"request {serial} of session {id:x} was answered before, and its result is not kept any more"
            return Result(Verdict.EXPIRED, index, text)
        result = session.results.get(serial)
        if result is not None:
            return Result(Verdict.DONE, result) if type(result) is int else result  # type: ignore[return-value]
        if lowest > session.lowest:
            self._discard_results(session, min(lowest, serial))
        return session

    def keep(self, session: ClientSession, serial: int, result: Result) -> None:
        """Store a request's result, and enforce the size limits."""
        results = session.results
        if result.verdict is Verdict.DONE and not result.skipped:
            results[serial] = result.index
        else:
            result = _as_stored(result)
            results[serial] = result
            session.text_length += len(result.text)
        self._result_count += 1
        if len(results) > SESSION_RESULTS_MAX or session.text_length > SESSION_TEXT_MAX:
            serials = sorted(session.results)
            self._discard_results(session, 1 + serials[(len(serials) - 1) // 2])  # up to and including the median
        while self._result_count > RESULTS_MAX and len(self._by_id) > 1:
            self._expire(self._oldest_session())

    def _open(self, id: int, since: int) -> ClientSession:
        session = self._by_id[id] = ClientSession(id, since, self.clock)
        if len(self._by_id) > SESSIONS_MAX:
            self._expire(self._oldest_session())
        return session

    def _oldest_session(self) -> ClientSession:
        return next(iter(self._by_id.values()))

    def _expire(self, session: ClientSession) -> None:
        del self._by_id[session.id]
        self._result_count -= len(session.results)
        self.floor = max(self.floor, session.since)

    def _discard_results(self, session: ClientSession, lowest: int) -> None:
        """Discard the results with serials below `lowest`."""
        results = session.results
        # Go through whichever is shorter: the range of serials, or the stored results.
        serials: Iterable[int]
        if lowest - session.lowest <= len(results):
            serials = range(session.lowest, lowest)
        else:
            serials = [serial for serial in results if serial < lowest]
        for serial in serials:
            discarded = results.pop(serial, None)
            if discarded is not None:
                self._result_count -= 1
                if type(discarded) is not int:
                    session.text_length -= len(discarded.text)  # type: ignore[union-attr]
        session.lowest = lowest

    # ---- snapshots

    def freeze(self) -> FrozenSessions:
        rows = tuple(
            (session.id, session.since, session.used, session.lowest, session.results.copy())
            for session in self._by_id.values()
        )
        return FrozenSessions(self.clock, self.floor, rows)

    def load(self, frozen: FrozenSessions) -> None:
        """Fill this empty table from a frozen copy."""
        self.clock = frozen.clock
        self.floor = frozen.floor
        for id, since, used, lowest, results in frozen.sessions:
            text_length = sum([len(result.text) for result in results.values() if isinstance(result, Result)])
            self._by_id[id] = ClientSession(id, since, used, lowest, dict(results), text_length)
            self._result_count += len(results)


@attrs.frozen
class FrozenSessions:
    """A copy of `Sessions` for a snapshot. Each tuple holds one `ClientSession`'s fields, least recently used first."""

    clock: float = 0.0
    floor: int = 0
    sessions: tuple[tuple[int, int, float, int, dict[int, StoredResult]], ...] = ()

    def rows(self) -> Iterable[Row]:
        """Yield each session as plain values, for serialization."""
        for id, since, used, lowest, results in self.sessions:
            yield id, since, used, lowest, [(serial, _encode_result(result)) for serial, result in results.items()]


def decode_session_row(row: Any) -> tuple[int, int, float, int, dict[int, StoredResult]]:
    """Decode one row from `FrozenSessions.rows`. Raises TypeError or ValueError."""
    id, since, used, lowest, results = row
    if not all(type(number) is int for number in (id, since, lowest)):
        raise TypeError(f"session {id!r} has fields of the wrong type")
    return id, since, float(used), lowest, {_check_serial(serial): _decode_result(result) for serial, result in results}


def _as_stored(result: Result) -> Result:
    """Leave out the changes that a conflict quotes, as they may hold passwords. Snapshots of 0.21.0 still have them."""
    return attrs.evolve(result, text=without_changes(result.text))


def _encode_result(result: StoredResult) -> Any:
    if isinstance(result, int):
        return result
    return str(result.verdict), result.index, result.text, result.expected, result.found, result.skipped


def _decode_result(plain: Any) -> StoredResult:
    if type(plain) is int:
        return plain
    verdict, index, text, expected, actual, skipped = plain
    has_numbers = all(type(number) is int for number in (index, skipped))
    has_versions = all(version is None or type(version) is int for version in (expected, actual))
    if not has_numbers or type(text) is not str or not has_versions:
        raise TypeError(f"session result {plain!r} has fields of the wrong type")
    return _as_stored(Result(Verdict(verdict), index, text, expected, actual, skipped))


def _check_serial(serial: Any) -> int:
    if type(serial) is not int:
        raise TypeError(f"session serial {serial!r} is not a number")
    return serial
