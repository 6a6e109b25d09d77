"""Connects httpcore to an engine through `docker system dial-stdio`, one process per connection.

For an ssh context, we run that command on the server, as Docker does, but in a session of a shared login; see `ssh`.
For other contexts it runs here, which leaves TLS and its settings to Docker. It is missing from `docker --help`.
"""

import math
import os
import re
import socket
import time
from collections.abc import Collection
from contextlib import suppress
from typing import Any

import httpcore
import trio

from swarmtui.docker_swarm.errors import NoSuchContext, SwarmUnreachable
from swarmtui.docker_swarm.ssh.login import LOGIN_LIMIT_S
from swarmtui.docker_swarm.ssh.sharing import NO_SESSION, SharedLogins, can_share
from swarmtui.docker_swarm.ssh.target import parse_target, read_settings
from swarmtui.docker_swarm.ssh.unshared import UnsharedLogins
from swarmtui.docker_swarm.stdio_process import StdioProcess, describe_errors
from swarmtui.engine.address import NoEngine, host_of_context

RETRY_S = 0.5  # between the connections to a context whose last one has failed
RETRY_POLL_S = 0.05
SSH_FAILED = 255  # ssh's exit code for an error of its own
CONNECTION_CLOSED = "the connection was closed"
DEFAULT_CONTEXT = "default"
DEFAULT_CONTEXT_VARIABLES = ("DOCKER_HOST", "DOCKER_TLS", "DOCKER_TLS_VERIFY", "DOCKER_CERT_PATH")
OVERRIDING_VARIABLES = (*DEFAULT_CONTEXT_VARIABLES, "DOCKER_CONTEXT", "DOCKER_API_VERSION")
_CONTEXT_NAME = re.compile(r"[a-zA-Z0-9][a-zA-Z0-9_.+-]*")
_UNKNOWN_CONTEXT = re.compile(r'context not found|context "[^"]*" does not exist')


def docker_invocation(context: str, *words: str) -> tuple[list[str], dict[str, str]]:
    """Return the arguments and environment of a docker command that can only reach this context."""
    if not _CONTEXT_NAME.fullmatch(context):  # for an empty name, docker would use the current context
        raise NoSuchContext(f"invalid Docker context name {context!r}; see: docker context ls")
    # The default context is defined by these variables, so keep them for it.
    kept_names = DEFAULT_CONTEXT_VARIABLES if context == DEFAULT_CONTEXT else ()
    return ["docker", "--context", context, *words], docker_environment(kept_names)


def docker_environment(kept_names: Collection[str] = ()) -> dict[str, str]:
    """Return this process's environment without the variables that choose an engine, except `kept_names`."""
    return {name: value for name, value in os.environ.items() if name in kept_names or name not in OVERRIDING_VARIABLES}


async def _find_ssh(context: str) -> SharedLogins | UnsharedLogins | None:
    """Return the logins for an ssh context. Return None to leave the context, and its errors, to the docker command."""
    _, environment = docker_invocation(context)
    try:
        url = (
            environment.get("DOCKER_HOST", "") if context == DEFAULT_CONTEXT else host_of_context(context, environment)
        )
    except NoEngine:
        return None
    target = parse_target(url)
    if target is None:
        return None
    settings = await read_settings(target, environment)
    if settings and await can_share(target, environment):
        return SharedLogins(target, settings, environment)
    return UnsharedLogins(target)


class Dialer(httpcore.AsyncNetworkBackend):
    """Opens the connections to one context. While they fail, its callers share one attempt every RETRY_S.

    Only the first connection may prompt for a password or a host key, because after that the console owns the terminal.
    """

    def __init__(self, context: str) -> None:
        self.context = context
        self.dials = 0  # how many processes have been started
        self.first_dialed_at = 0.0  # the Unix time when the first was started, which is after an ssh login
        self.logins: SharedLogins | UnsharedLogins | None = None  # set by the first connection to an ssh context
        self.connections: set[Connection] = set()  # those that are open
        self.failure: httpcore.ReadError | None = None  # of the last connection, if that ended without any answer
        self._retry_at = -math.inf

    @property
    def uses_ssh(self) -> bool:
        return self.logins is not None

    @property
    def shared_logins(self) -> SharedLogins | None:
        """The logins, if they are shared."""
        return self.logins if isinstance(self.logins, SharedLogins) else None

    @property
    def needs_login(self) -> bool:
        """Whether a new connection would log in to an ssh server."""
        return self.uses_ssh and not (self.shared_logins and self.shared_logins.is_logged_in)

    def drop_logins(self) -> None:
        """Give up the shared logins and their sessions, because the engine has not answered through them."""
        if self.shared_logins:
            self.shared_logins.drop()
            for connection in self.connections:
                connection.end_if_dropped()

    async def connect_tcp(self, *_: Any, **__: Any) -> httpcore.AsyncNetworkStream:
        return await self.dial()

    async def dial(self) -> Connection:
        await trio.lowlevel.checkpoint()
        await self._wait_for_turn()
        connection = Connection(self)
        self.connections.add(connection)
        try:
            await connection.start()
        except BaseException:
            await connection.aclose()
            raise
        return connection

    async def start_process(self, stdin: socket.socket, refusing_paths: Collection[str]) -> tuple[StdioProcess, str]:
        """Return the process for a connection, and the socket of its ssh login or ""."""
        arguments, environment = docker_invocation(self.context, "system", "dial-stdio")
        if not self.dials and not self.logins:
            found = await _find_ssh(self.context)
            self.logins = self.logins or found  # a concurrent caller may have been quicker
        control_path = ""
        try:
            if self.shared_logins:
                control_path = await self.shared_logins.find_login(refusing_paths)
                arguments = self.shared_logins.session_arguments(control_path)
            elif isinstance(self.logins, UnsharedLogins):
                arguments = await self.logins.next_arguments()
            self.dials += 1
            self.first_dialed_at = self.first_dialed_at or time.time()
            may_prompt = self.dials == 1 and not self.shared_logins
            return StdioProcess(arguments, environment, stdin, may_prompt=may_prompt), control_path
        except OSError as error:
            reason = "it is not installed or not on PATH" if isinstance(error, FileNotFoundError) else error.strerror
            program = "ssh" if self.uses_ssh else "docker"
            raise SwarmUnreachable(f"cannot run the {program} command: {reason}") from None

    async def _wait_for_turn(self) -> None:
        earlier_failure = self.failure
        while self.failure and time.monotonic() < self._retry_at:
            await trio.sleep(RETRY_POLL_S)
            if self.failure not in (None, earlier_failure):
                raise httpcore.ConnectError(str(self.failure))
        if self.failure:
            self._retry_at = time.monotonic() + RETRY_S


class Connection(httpcore.AsyncNetworkStream):
    """One connection to an engine. If an ssh login refuses its session, it moves to another, with its unread input."""

    def __init__(self, dialer: Dialer) -> None:
        self._dialer = dialer
        our_end, self._child_input = socket.socketpair()
        self._input = trio.SocketStream(trio.socket.from_stdlib_socket(our_end))
        self._process: StdioProcess | None = None
        self._control_paths: list[str] = []  # of the ssh logins that were tried; the last one is in use
        self._has_answered = False
        self._is_dropped = False

    async def start(self) -> None:
        with trio.move_on_after(LOGIN_LIMIT_S):
            self._process, control_path = await self._dialer.start_process(self._child_input, self._control_paths)
            if control_path:
                self._control_paths.append(control_path)
            else:
                self._child_input.close()
            return
        raise httpcore.ConnectTimeout

    async def read(self, max_bytes: int, timeout: float | None = None) -> bytes:  # noqa: ASYNC109
        while True:
            assert self._process is not None
            if data := await _receive(self._process.output, max_bytes, timeout or math.inf):
                self._note_answer()
                return data
            if self._is_dropped:
                raise httpcore.ReadTimeout
            if self._has_answered or NO_SESSION not in self._process.errors:
                await self._raise_unless_ended_normally(self._process)
                return b""
            self._process.close()
            self._process = None
            await self.start()

    async def write(self, buffer: bytes, timeout: float | None = None) -> None:  # noqa: ASYNC109
        with trio.move_on_after(timeout or math.inf):
            with suppress(trio.BrokenResourceError, trio.ClosedResourceError):  # the next read reports why
                await self._input.send_all(buffer)
            return
        raise httpcore.WriteTimeout

    def end_input(self) -> None:
        self._input.socket.close()

    def end_if_dropped(self) -> None:
        """Make reads fail if the session's login was dropped. The user's login stays open, and would never end them."""
        logins = self._dialer.shared_logins
        if logins and self._process and self._control_paths[-1] in logins.dropped_paths:
            self._is_dropped = True
            with suppress(OSError):
                self._process.output.socket.shutdown(socket.SHUT_RDWR)

    async def aclose(self) -> None:
        self._dialer.connections.discard(self)
        if self._process is not None:
            self._process.close()
        self._child_input.close()
        self.end_input()

    def get_extra_info(self, info: str) -> Any:
        """Report whether the stream is readable. httpcore uses this to detect a closed idle connection."""
        return self._process.output.socket.is_readable() if self._process and info == "is_readable" else None

    def _note_answer(self) -> None:
        if self._has_answered:
            return
        self._has_answered = True
        self._child_input.close()
        self._dialer.failure = None
        if self._dialer.shared_logins:
            self._dialer.shared_logins.note_answer(self._control_paths[-1])
        elif isinstance(self._dialer.logins, UnsharedLogins):
            self._dialer.logins.note_answer()

    async def _raise_unless_ended_normally(self, process: StdioProcess) -> None:
        if await process.wait_for_exit() != SSH_FAILED and self._has_answered:
            return
        if not self._dialer.uses_ssh and _UNKNOWN_CONTEXT.search(process.errors):
            raise NoSuchContext(f"the Docker context {self._dialer.context} does not exist; see: docker context ls")
        error = httpcore.ReadError(describe_errors(process.errors) or CONNECTION_CLOSED)
        if not self._has_answered:
            self._dialer.failure = error
            if isinstance(self._dialer.logins, UnsharedLogins):
                self._dialer.logins.note_failure(str(error))
        raise error


async def _receive(stream: trio.SocketStream, max_bytes: int, limit_s: float) -> bytes:
    with trio.move_on_after(limit_s):
        try:
            return bytes(await stream.receive_some(max_bytes))
        except trio.BrokenResourceError, trio.ClosedResourceError:
            return b""
    raise httpcore.ReadTimeout
