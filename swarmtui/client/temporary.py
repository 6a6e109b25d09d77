"""`start`: runs a project on a temporary cluster and connects to it.

A separate process, `swarmtui.commands.temporary`, creates and owns the cluster, so that it is removed even if the
caller is killed. That process gets a `StartRequest` as its argument and prints a `StartReply` as one line of JSON,
after one for each warning. When its standard input has a byte or is closed, it removes the cluster and exits. If the
removal fails, it prints another reply.
"""

from __future__ import annotations

import os
import subprocess
import warnings
from collections.abc import AsyncIterator, Mapping, Sequence
from contextlib import asynccontextmanager, suppress
from pathlib import Path

import attrs
import trio

from swarmtui.client.arguments import as_names, as_text
from swarmtui.client.cluster import Cluster, connect_to
from swarmtui.client.connection import Connection
from swarmtui.client.errors import ClientError, OldPortWarning, StartFailed
from swarmtui.objects.codec import decode_json, encode_json
from swarmtui.program import command

OWNER_MODULE = "swarmtui.commands.temporary"


@attrs.frozen(kw_only=True)
class StartRequest:
    files: tuple[str, ...] = ()
    services: tuple[str, ...] = ()
    profiles: tuple[str, ...] = ()
    managers: int | None = None
    workers: int | None = None
    free_ports: bool = True
    allow_volumes: tuple[str, ...] = ()
    timeout_s: float | None = None


@attrs.frozen
class PortWarning:
    port: int
    text: str


@attrs.frozen(kw_only=True)
class StartReply:
    """The `.swarmtui/` of the healthy cluster, an error, or a warning that precedes one of these."""

    directory: str = ""
    error: str = ""
    warning: PortWarning | None = None


def start(
    *files: Path | str,
    services: Sequence[str] = (),
    profiles: Sequence[str] = (),
    environment: Mapping[str, str] | None = None,
    managers: int | None = None,
    workers: int | None = None,
    free_ports: bool = True,
    allow_volumes: Sequence[str] = (),
    timeout_s: float | None = None,
) -> Connection:
    """Run a project on a temporary cluster, wait until it is healthy, and connect to it. Leaving the `with` or `async
    with` block removes the cluster and its volumes. Raises StartFailed. Warns with OldPortWarning.

    `files`, `services`, `profiles`, `managers`, `workers` and `timeout_s` are as for `swarmtui up`. `environment` is
    added to this process's variables. `free_ports` replaces the published ports with free ones. `allow_volumes` names
    the `external` or explicitly named volumes, and the data directories, that the cluster may share with others."""
    request = StartRequest(
        files=tuple(os.fspath(file) for file in files),
        services=as_names("services", services),
        profiles=as_names("profiles", profiles),
        managers=managers,
        workers=workers,
        free_ports=free_ports,
        allow_volumes=as_names("allow_volumes", allow_volumes),
        timeout_s=timeout_s,
    )
    if timeout_s is not None and not timeout_s > 0:
        raise ValueError(f"timeout_s must be positive, not {timeout_s}")
    added = {key: as_text(f"the value of {key}", value) for key, value in (environment or {}).items()}
    return Connection(_temporary_cluster(request, Path.cwd(), {**os.environ, **added}))


@asynccontextmanager
async def _temporary_cluster(request: StartRequest, cwd: Path, environment: dict[str, str]) -> AsyncIterator[Cluster]:
    owner = await trio.lowlevel.open_process(
        command(OWNER_MODULE, encode_json(request)),
        stdin=subprocess.PIPE,
        stdout=subprocess.PIPE,
        cwd=cwd,
        env=environment,
        start_new_session=True,  # Ctrl-C and a closed terminal must not interrupt the owner
    )
    try:
        while (reply := await _read_reply(owner)).warning is not None:
            warnings.warn(OldPortWarning(reply.warning.text, reply.warning.port), stacklevel=1)
        if reply.error:
            raise StartFailed(reply.error)
        async with connect_to(Path(reply.directory)) as cluster:
            yield cluster
    finally:
        with trio.CancelScope(shield=True):
            error = await _remove_cluster(owner)
    if error:  # not reached if the block raised, so that its exception takes precedence
        raise ClientError(f"the temporary cluster was not removed, and the next start will try again: {error}")


async def _read_reply(owner: trio.Process) -> StartReply:
    assert owner.stdout is not None
    line = b""
    while not line.endswith(b"\n"):
        if not (data := await owner.stdout.receive_some(1)):  # the next reply may follow at once
            return StartReply(error=f"{OWNER_MODULE} exited with code {await owner.wait()}")
        line += data
    return decode_json(line, StartReply)


async def _remove_cluster(owner: trio.Process) -> str:
    """Tell the owner process to remove the cluster, wait until it has, and return its error, if any."""
    assert owner.stdin is not None
    assert owner.stdout is not None
    async with owner.stdin, owner.stdout:
        with suppress(trio.BrokenResourceError):
            await owner.stdin.send_all(b"\n")  # closing is not enough if the caller has forked
        while not (reply := await _read_reply(owner)).error:
            continue  # skip the replies of a start that was interrupted
        return reply.error if await owner.wait() else ""
