"""Sends HTTP requests to an engine, and tells its refusals from its outages.

Requests use API version 1.41, the oldest with all required features. If the engine has dropped 1.41, they use its
oldest version.
"""

import json
import os
import re
from collections.abc import AsyncIterator, Mapping
from contextlib import asynccontextmanager
from typing import IO, Any
from urllib.parse import quote, urlencode, urlsplit

import httpcore

from swarmtui.engine.responses import CONNECTION_ERRORS, EngineAway, Json, describe_error, parse_json_object, read_body

API_MINOR = 41
RESPONSE_TIMEOUT_S = 60.0  # for ordinary requests; generous, because a removal from a slow disk takes long
CONNECT_LIMIT_S = 5.0
PIECE_BYTES = 64 * 1024
CONNECTIONS_MAX = 4096  # each running container uses three
_TOO_OLD = re.compile(r"Minimum supported API version is 1\.(\d+)")  # the error of an engine that rejects our version


class EngineRefused(Exception):
    """The engine returned an error. `status` is the HTTP status, such as 404 (not found) or 409 (conflict)."""

    def __init__(self, status: int, text: str) -> None:
        super().__init__(text)
        self.status = status


class Transport:
    """The connections to one engine. Every request raises EngineAway and EngineRefused."""

    def __init__(self, address: str) -> None:
        self.minor = API_MINOR  # of the API version that requests use
        self._address = address
        parts = urlsplit(address)
        is_socket = parts.scheme == "unix"
        self._base = "http://engine" if is_socket else address
        self._pool = httpcore.AsyncConnectionPool(
            uds=parts.path if is_socket else None,
            max_connections=CONNECTIONS_MAX,
            max_keepalive_connections=2,
            keepalive_expiry=5.0,
        )

    async def aclose(self) -> None:
        await self._pool.aclose()

    async def ping(self) -> None:
        await self.request("GET", "/_ping")

    async def get_or_none(self, path: str, query: Mapping[str, str] | None = None, *, minor: int = 0) -> Json | None:
        try:
            return await self.request("GET", path, query, minor=minor)
        except EngineRefused as error:
            if error.status == 404:
                return None
            raise

    async def request(
        self,
        method: str,
        path: str,
        query: Mapping[str, str] | None = None,
        body: Mapping[str, Any] | None = None,
        *,
        minor: int = 0,
    ) -> Json:
        """Return the response's JSON object, or an empty one if it has none."""
        result = await self.request_json(method, path, query, body, minor=minor)
        return result if isinstance(result, dict) else {}

    async def request_json(
        self,
        method: str,
        path: str,
        query: Mapping[str, str] | None = None,
        body: Mapping[str, Any] | None = None,
        *,
        minor: int = 0,
    ) -> Any:
        """Return the response's JSON object or list, or None if it has neither."""
        async with self.open_response(method, path, query, body, minor=minor) as response:
            data = await read_body(response)
        try:
            return json.loads(data) if data.startswith((b"{", b"[")) else None
        except ValueError:
            raise EngineAway(f"{self._address} did not return a valid Engine API response") from None

    @asynccontextmanager
    async def open_response(
        self,
        method: str,
        path: str,
        query: Mapping[str, str] | None = None,
        body: Mapping[str, Any] | None = None,
        *,
        headers: Mapping[str, str] | None = None,
        may_block: bool = False,
        minor: int = 0,
    ) -> AsyncIterator[httpcore.Response]:
        response = await self.send(method, path, query, body, headers=headers, may_block=may_block, minor=minor)
        try:
            yield response
        finally:
            await response.aclose()

    async def send(
        self,
        method: str,
        path: str,
        query: Mapping[str, str] | None = None,
        body: Mapping[str, Any] | IO[bytes] | None = None,
        *,
        headers: Mapping[str, str] | None = None,
        may_block: bool = False,
        minor: int = 0,
    ) -> httpcore.Response:
        """Send a request and return the successful response, which the caller must close.

        `may_block` disables the read timeout, for responses that arrive only when something has finished. `minor` is
        the oldest API version that this request can use.
        """
        content, length, content_type = _encode_body(body)
        minor = max(minor, self.minor)
        # Docker Desktop rejects `/version` under an old prefix without naming the oldest one that it accepts.
        prefix = "" if path == "/version" else f"/v1.{minor}"
        url = f"{self._base}{prefix}{quote(path, safe='/:@')}"
        if query:
            url += f"?{urlencode(query)}"
        all_headers: list[tuple[bytes | str, bytes | str]] = [
            ("Host", "engine"),
            ("Content-Type", content_type),
            ("Content-Length", str(length)),
            *(headers or {}).items(),
        ]
        timeouts = {"connect": CONNECT_LIMIT_S, "write": RESPONSE_TIMEOUT_S, "pool": RESPONSE_TIMEOUT_S}
        if not may_block:
            timeouts["read"] = RESPONSE_TIMEOUT_S
        request = httpcore.Request(method, url, headers=all_headers, content=content, extensions={"timeout": timeouts})
        try:
            response = await self._pool.handle_async_request(request)
        except CONNECTION_ERRORS as error:
            raise EngineAway(f"{self._address}: {describe_error(error)}") from None
        if response.status < 300:
            return response
        try:
            result = parse_json_object(await read_body(response))
        finally:
            await response.aclose()
        text = str(result.get("message") or f"HTTP {response.status}")
        oldest = _TOO_OLD.search(text) if response.status == 400 else None
        if oldest and int(oldest[1]) > minor:
            self.minor = int(oldest[1])
            return await self.send(method, path, query, body, headers=headers, may_block=may_block)
        # Docker Desktop answers by itself while its engine is away. An engine's own errors have a message.
        if response.status >= 500:
            is_bare = method != "HEAD" and not result.get("message")
            if is_bare or path == "/_ping":
                raise EngineAway(f"{self._address}: {text}")
            if method == "HEAD" or response.status in (502, 503):
                await self.ping()  # The error may be Docker Desktop's or the engine's. This raises if it is away.
        raise EngineRefused(response.status, text)


def _encode_body(body: Mapping[str, Any] | IO[bytes] | None) -> tuple[bytes | AsyncIterator[bytes], int, str]:
    """Return a request body with its length and content type. A file is sent as a tar archive."""
    if body is None or isinstance(body, Mapping):
        data = json.dumps(body).encode() if body is not None else b""
        return data, len(data), "application/json"

    async def pieces() -> AsyncIterator[bytes]:
        body.seek(0)
        while piece := body.read(PIECE_BYTES):
            yield piece

    return pieces(), body.seek(0, os.SEEK_END), "application/x-tar"
