"""Records a client's requests and their outcomes, for a lesson to display."""

import enum
from collections import deque
from collections.abc import Iterator, Sequence
from contextlib import AbstractContextManager, contextmanager
from typing import TYPE_CHECKING

import attrs
from msgspec import Struct

from swarmtui.client.errors import NoLeader, NoQuorum, NotReached, Refused

if TYPE_CHECKING:
    import trio

    from swarmtui.objects.records import KeyValue

REQUESTS_MAX = 10
CHARACTERS_MAX = 16  # longer keys and values are abbreviated
UNSET = "unset"  # shown as the value of a key that does not exist


class RequestState(enum.StrEnum):
    PENDING = "pending"
    ACKNOWLEDGED = "acknowledged"
    REFUSED = "refused"  # the request had no effect
    UNKNOWN = "unknown"  # may have taken effect, or still may


class LoggedRequest(Struct):
    """One request. Its values are abbreviated for display, and are "" if it has read or written none."""

    text: str  # such as `put colour=red at n1`
    key: str  # "" if the request is not for a key
    state: RequestState = RequestState.PENDING
    reason: str = ""  # why it was refused, or why its outcome is unknown
    value_read: str = ""
    value_written: str = ""
    version_read: int = 0
    version_expected: int | None = None  # by a compare-and-swap
    lacked_leader: bool = False  # whether it was refused because the managers had no leader or no quorum

    @property
    def outcome(self) -> str:
        return self.value_read or self.state.value


@attrs.define
class RequestLog:
    """The latest requests, oldest first. `nursery` runs the requests that are still pending when their command ends."""

    requests: deque[LoggedRequest] = attrs.field(factory=lambda: deque(maxlen=REQUESTS_MAX))
    nursery: trio.Nursery | None = None
    client: str = ""  # the name of the client that sends the next requests, if a lesson has several

    def track(
        self, verb: str, key: str, value: bytes | None = None, *, node: str = ""
    ) -> AbstractContextManager[LoggedRequest]:
        """Record a request for a key, which is pending until the block ends."""
        text = f"{verb} {_abbreviate_value(key.encode())}"
        value_written = ""
        if value is not None:
            value_written = _abbreviate_value(value)
            text += f"={value_written}"
        if node:
            text += f" at {node}"
        return self._track(LoggedRequest(text, key, value_written=value_written))

    def track_scale(self, service: str, replicas: int) -> AbstractContextManager[LoggedRequest]:
        return self._track(LoggedRequest(f"scale {service}={replicas}", key=""))

    @contextmanager
    def _track(self, request: LoggedRequest) -> Iterator[LoggedRequest]:
        if self.client:
            request.text = f"{self.client}: {request.text}"
        self.requests.append(request)
        try:
            yield request
        except BaseException as error:
            is_refused = isinstance(error, Refused | NoQuorum | NoLeader | NotReached)
            request.state = RequestState.REFUSED if is_refused else RequestState.UNKNOWN
            request.reason = str(error) if isinstance(error, Exception) else "the client stopped waiting"
            request.lacked_leader = isinstance(error, NoQuorum | NoLeader)
            raise
        request.state = RequestState.ACKNOWLEDGED


def latest_for_a_key(requests: Sequence[LoggedRequest]) -> LoggedRequest | None:
    return next((request for request in reversed(requests) if request.key), None)


def value_text(record: KeyValue | None) -> str:
    """Return a key's value, abbreviated for display."""
    return UNSET if record is None else _abbreviate_value(record.value)


def _abbreviate_value(value: bytes) -> str:
    text = value.decode(errors="replace") or '""'
    return text if len(text) <= CHARACTERS_MAX else text[: CHARACTERS_MAX - 1] + "…"
