"""The requests, responses and errors that the API's handlers work with."""

import re
from collections.abc import Awaitable, Callable, Mapping
from http import HTTPStatus
from typing import Any

import attrs
import msgspec
import trio

API_VERSION = "1.44"
API_VERSION_MIN = "1.41"  # older clients drop fields such as CapabilityAdd from the specs that they update
VERSION_PREFIX = re.compile(r"^/v([0-9]{1,3}\.[0-9]{1,3})(?=/)")

Json = dict[str, Any]
Send = Callable[[bytes], Awaitable[None]]


class ApiError(Exception):
    """An error that is sent as the response `{"message": text}`."""

    def __init__(self, text: str, status: int = HTTPStatus.BAD_REQUEST) -> None:
        super().__init__(text)
        self.status = status


@attrs.frozen
class HttpRequest:
    """An HTTP request. `name` is the part of the path that names an object, and `target` is as it was sent."""

    method: str
    path: str
    query: Mapping[str, str] = frozendict()
    body: bytes = attrs.field(default=b"", repr=False)
    name: str = ""
    target: str = ""

    def get_flag(self, key: str) -> bool:
        return self.query.get(key, "").lower() not in ("", "0", "no", "false", "none")

    def get_time(self, key: str) -> float | None:
        """Return a query parameter as a Unix time, or None if it is missing."""
        if not (text := self.query.get(key)):
            return None
        if not re.fullmatch(r"-?[0-9]{1,11}(\.[0-9]+)?", text):
            raise ApiError(f"invalid {key} {text!r}: expected a Unix timestamp")
        return float(text)

    def json(self) -> Json:
        return _decode(self.body, Json, "request body")

    def filters(self) -> list[tuple[str, str]]:
        """Return the (key, value) filters. The CLI sends `{"name": {"web": true}}`, SDKs `{"name": ["web"]}`."""
        filters = _decode(self.query.get("filters") or "{}", dict[str, dict[str, bool] | list[str]], "filters")
        return [(key, value) for key, values in filters.items() for value in values]


def _decode(text: bytes | str, shape: type[Json], description: str) -> Json:
    try:
        return msgspec.json.decode(text, type=shape)
    except (msgspec.DecodeError, UnicodeError, RecursionError) as error:
        raise ApiError(f"invalid {description}: {error}") from None


@attrs.frozen
class Response:
    """An HTTP response. `body` is sent as JSON unless it is bytes."""

    body: Any = b""
    status: int = HTTPStatus.OK


@attrs.frozen
class Forward:
    """Tells the server to send the request on `stream`, with this target and body, and to join the two connections."""

    stream: trio.SocketStream
    target: str
    body: bytes


@attrs.frozen
class StreamedResponse:
    """A streamed response. `write` calls `send` for each chunk; the headers go out with the first, even if empty."""

    content_type: str
    write: Callable[[Send], Awaitable[None]]
