"""`start`: runs a project on a temporary cluster and connects to it.

A separate process, `swarmtui.commands.local.temporary`, creates and owns the cluster, so that it is removed even if the
caller is killed. `start_protocol` defines what the two say to each other.
"""

import os
import subprocess
import sys
import threading
import warnings
from collections.abc import AsyncIterator, Callable, Iterable, Mapping, Sequence
from contextlib import asynccontextmanager, suppress
from pathlib import Path
from typing import Any

import attrs
import trio

from swarmtui.client.allowed_uses import AllowedUses
from swarmtui.client.arguments import as_names, as_text, wrong_type
from swarmtui.client.cluster import Cluster, connect_to
from swarmtui.client.connection import Connection
from swarmtui.client.errors import ClientError, OldPortWarning, StartFailed
from swarmtui.client.start_protocol import OwnerFailed, Started, StartReply, StartRequest, StartWarning, decode_reply
from swarmtui.datadir.old_port_uses import OldPortReader
from swarmtui.objects.encoding.codec import encode_json
from swarmtui.objects.templates import VOLUME_VARIABLE_PREFIX
from swarmtui.program import command
lazy from swarmtui.client.blocking import BlockingCluster
lazy from swarmtui.client.health import last_output

OWNER_MODULE = "swarmtui.commands.local.temporary"
PROGRAM_VARIABLES = ("PATH", "VIRTUAL_ENV")


def start(
    *files: Path | str,
    services: Sequence[str] = (),
    profiles: Sequence[str] = (),
    environment: Mapping[str, str] | None = None,
    managers: int | None = None,
    workers: int | None = None,
    free_ports: bool = True,
    allow_volumes: Sequence[str] = (),
    accept_ports: Sequence[int] = (),
    strict: bool = True,
    timeout_s: float | None = None,
    build: bool = False,
) -> Connection:
    """Run a project on a temporary cluster, wait until it is healthy, and connect to it. Leaving the `with` or `async
    with` block removes the cluster and its volumes. An exception that leaves the block gets the services' last output
    as a note. Raises StartFailed. Warns with OldPortWarning.

    `files`, `services`, `profiles`, `managers`, `workers`, `timeout_s` and `build` are as for `swarmtui up`.
    `environment` is added to this process's variables. `free_ports` replaces the published ports with free ones.
    `allow_volumes` names the `external` or explicitly named volumes, and the data directories, that the cluster may
    share with others, and `accept_ports` the other programs' ports that it may reach. Any other database or port that
    it would share causes a refusal before a task starts, or without `strict` a warning."""
    request = StartRequest(
        files=tuple(os.fspath(file) for file in files),
        services=as_names("services", services),
        profiles=as_names("profiles", profiles),
        managers=managers,
        workers=workers,
        free_ports=free_ports,
        allow_volumes=as_names("allow_volumes", allow_volumes),
        accept_ports=_as_ports(accept_ports),
        strict=bool(strict),
        timeout_s=timeout_s,
        build=build,
    )
    if timeout_s is not None and not timeout_s > 0:
        raise ValueError(f"timeout_s must be positive, not {timeout_s}")
    extra_variables = {key: as_text(f"the value of {key}", value) for key, value in (environment or {}).items()}
    return TemporaryConnection(request, extra_variables)


def _as_ports(ports: Sequence[int]) -> tuple[int, ...]:
    if not isinstance(ports, Iterable):
        raise wrong_type("accept_ports", "a list of port numbers", ports)
    numbers = tuple(ports)
    for number in numbers:
        if not isinstance(number, int):
            raise wrong_type("each of accept_ports", "int", number)
    return numbers


def without_volume_paths(variables: Mapping[str, str], directory: Path) -> dict[str, str]:
    """Return the variables without those whose values contain the path of one of the caller's volumes.

    Under `swarmtui run web pytest`, the caller inherits the paths of the development cluster's volumes. If the
    temporary cluster got them too, a test could change that data.

    Two kinds of variables are kept: those that locate programs, and those for a volume that contains the test's own
    `directory`, since that volume is shared in any case.
    """
    volumes = [value for key, value in variables.items() if key.startswith(VOLUME_VARIABLE_PREFIX) and value]
    hidden_paths = [path for path in volumes if not directory.is_relative_to(path)]
    return {
        key: value
        for key, value in variables.items()
        if key in PROGRAM_VARIABLES or not any(path in value for path in hidden_paths)
    }


def _warn(warning: StartWarning) -> None:
    """Issue a warning of the start. A filter can turn it into an error only if it is about a replaced port.

    If the others could be errors too, they would break suites that run with `-W error`.
    """
    if warning.served_ports:
        warnings.warn(warning.as_warning(), stacklevel=1)
    else:
        warn_without_failing(warning.as_warning())


def warn_without_failing(warning: Warning) -> None:
    """Show the warning unless it is filtered out, but do not raise it, even under `-W error`."""
    try:
        warnings.warn(warning, stacklevel=1)
    except type(warning):
        warnings.showwarning(warning, type(warning), __file__, 0)


def warn_of_allowed_uses(lines: Iterable[str]) -> None:
    for line in sorted(lines):
        warn_without_failing(UserWarning(line))


@attrs.frozen
class _Caller:
    """Who entered a `start` block. `task` is None for a plain `with`, which blocks its whole thread."""

    thread: threading.Thread
    task: object = None
    pid: int = attrs.field(factory=os.getpid)

    def blocks(self, other: _Caller) -> bool:
        """Whether `other` cannot leave its block while this caller waits."""
        is_same_thread = self.thread is other.thread and self.pid == other.pid
        return is_same_thread and (self.task is None or other.task in (None, self.task))


# The temporary clusters that this process is running.
_callers_by_connection: dict[TemporaryConnection, _Caller] = {}


class TemporaryConnection(Connection):
    """What `start` returns.

    The pytest plugin sets `request`, `directory`, `inherited`, `warn` and `report_allowed_uses` before entering.
    """

    _caller: _Caller
    port_uses: OldPortReader  # set once the cluster runs; the uses that no one has taken are reported at the end

    def __init__(self, request: StartRequest, extra_variables: Mapping[str, str]) -> None:
        super().__init__(self._run_cluster(extra_variables))
        self.request = request
        self.directory = Path.cwd()
        self.inherited: Mapping[str, str] = dict(os.environ)
        self.warn: Callable[[StartWarning], None] = _warn
        self.allowed_uses = AllowedUses()
        self.report_allowed_uses: Callable[[Iterable[str]], None] = warn_of_allowed_uses
        self.fixed_ports: tuple[int, ...] = ()
        self.notes: tuple[str, ...] = ()
        self._error: BaseException | None = None

    async def __aenter__(self) -> Cluster:
        is_trio = trio.lowlevel.in_trio_task()
        task = trio.lowlevel.current_task() if is_trio else sys.modules["asyncio"].current_task()
        self._caller = _Caller(threading.current_thread(), task)
        return await super().__aenter__()

    async def __aexit__(self, *error: Any) -> None:
        self._error = error[1]
        await super().__aexit__(*error)

    def __enter__(self) -> BlockingCluster:
        self._caller = _Caller(threading.current_thread())
        return super().__enter__()

    def __exit__(self, *error: Any) -> None:
        self._error = error[1] if error else None
        super().__exit__(*error)

    @asynccontextmanager
    async def _run_cluster(self, extra_variables: Mapping[str, str]) -> AsyncIterator[Cluster]:
        owner = await self._start_owner(extra_variables)
        try:
            started = await self._wait_until_started(owner)
            self._record_start(started)
            directory = Path(started.directory)
            async with connect_to(directory, warns=True, is_temporary=True, has_raised=self._has_raised) as cluster:
                try:
                    yield cluster
                finally:
                    self.allowed_uses.check_ports()
                    await self._explain_failure(cluster)
            if not self._has_raised():
                self._warn_of_old_ports()
        finally:
            _callers_by_connection.pop(self, None)
            with trio.CancelScope(shield=True):
                failure = await _remove_cluster(owner)
            self.report_allowed_uses(self.allowed_uses.lines)
        if failure is not None:  # not reached if the block raised, so that its exception takes precedence
            problem = "the temporary cluster was not removed, and the next start will try again"
            raise ClientError(f"{problem}: {failure.error}")

    async def _start_owner(self, extra_variables: Mapping[str, str]) -> trio.Process:
        held_ports: list[int] = []
        for connection, caller in _callers_by_connection.copy().items():
            if self._caller.blocks(caller):
                held_ports += connection.fixed_ports
        request = attrs.evolve(self.request, held_ports=tuple(held_ports))
        return await trio.lowlevel.open_process(
            command(OWNER_MODULE, encode_json(request)),
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            cwd=self.directory,
            env={**without_volume_paths(self.inherited, self.directory), **extra_variables},
            start_new_session=True,  # Ctrl-C and a closed terminal must not interrupt the owner
        )

    async def _wait_until_started(self, owner: trio.Process) -> Started:
        """Pass on the owner's warnings until the cluster is healthy. Raises StartFailed."""
        while True:
            reply = await _read_reply(owner)
            match reply:
                case StartWarning(is_allowed_use=True):
                    self.allowed_uses.lines.add(reply.text)
                case StartWarning():
                    self.warn(reply)
                case OwnerFailed():
                    raise StartFailed(reply.error)
                case Started():
                    for text in reply.cautions:
                        warn_without_failing(UserWarning(text))
                    return reply

    def _record_start(self, started: Started) -> None:
        """Keep what the owner has reported, and begin to watch for uses of the replaced ports."""
        self.fixed_ports = started.fixed_ports
        self.notes = started.notes
        _callers_by_connection[self] = self._caller
        directory = Path(started.directory)
        self.port_uses = OldPortReader(directory)
        accepted_ports = set(started.replaced_ports) & set(self.request.accept_ports)
        self.allowed_uses.watch_ports(directory, accepted_ports)

    def _has_raised(self) -> bool:
        """Whether an exception is leaving the caller's block."""
        return self._error is not None

    async def _explain_failure(self, cluster: Cluster) -> None:
        """If the block has failed, add the notes and the services' last output to its exception."""
        if self._error is not None and _is_failure(self._error):
            notes = [f"note: {note}" for note in (*self.notes, *self.port_uses.take())]
            await _add_note(cluster, self._error, notes)

    def _warn_of_old_ports(self) -> None:
        for use in self.port_uses.take():
            if use.port not in self.request.accept_ports:
                warnings.warn(OldPortWarning(str(use), use.port), stacklevel=1)


def _is_failure(error: BaseException) -> bool:
    """Whether the block failed rather than being interrupted. `pytest.fail` raises a BaseException too."""
    asyncio = sys.modules.get("asyncio")  # importing it is slow
    if asyncio and isinstance(error, asyncio.CancelledError):
        return False
    return not isinstance(error, (KeyboardInterrupt, SystemExit, GeneratorExit, trio.Cancelled))


async def _add_note(cluster: Cluster, error: BaseException, first_lines: Sequence[str]) -> None:
    lines = [*first_lines, *await last_output(cluster.tasks)]
    with suppress(AttributeError):  # an exception of a frozen class cannot take a note
        if lines:
            error.add_note("\n".join(lines))


async def _read_reply(owner: trio.Process) -> StartReply:
    assert owner.stdout is not None
    line = b""
    while not line.endswith(b"\n"):
        data = await owner.stdout.receive_some(1)  # one byte, because the next reply may follow at once
        if not data:
            exit_code = await owner.wait()
            return OwnerFailed(f"{OWNER_MODULE} exited with code {exit_code}")
        line += data
    return decode_reply(line)


async def _remove_cluster(owner: trio.Process) -> OwnerFailed | None:
    """Tell the owner process to remove the cluster, wait until it has, and return its failure, if any."""
    assert owner.stdin is not None
    assert owner.stdout is not None
    async with owner.stdin, owner.stdout:
        with suppress(trio.BrokenResourceError):
            await owner.stdin.send_all(b"\n")  # closing is not enough if the caller has forked
        reply = await _read_reply(owner)
        while not isinstance(reply, OwnerFailed):  # skip the replies of a start that was interrupted
            reply = await _read_reply(owner)
        exit_code = await owner.wait()
        return reply if exit_code else None
