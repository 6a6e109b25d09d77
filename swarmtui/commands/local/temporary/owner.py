"""The process that owns the cluster of one `swarmtui.start`. `client.start_protocol` defines its messages."""

import os
import signal
import sys
from collections.abc import Awaitable, Callable
from contextlib import suppress
from functools import partial
from pathlib import Path

import trio

from swarmtui.client.errors import ClientError
from swarmtui.client.start_protocol import OwnerFailed, StartReply, StartRequest, encode_reply
from swarmtui.commands.framework.context import Context
from swarmtui.commands.framework.errors import CommandFailed
from swarmtui.commands.framework.output import CollectedOutput
from swarmtui.commands.framework.place import Place
from swarmtui.commands.local.ports.moved.reservations import Reservations, open_reservations
from swarmtui.commands.local.temporary.directory import temporary_directory
from swarmtui.commands.local.temporary.project import IsolatedProject, read_isolated_project, start_project
from swarmtui.commands.machine.machine import ThisMachine
from swarmtui.datadir.old_port_uses import create_use_file
from swarmtui.datadir.temporary_clusters import record_origin, temporary_root
from swarmtui.objects.encoding.codec import decode_json
from swarmtui.util.exception_groups import open_unwrapping_nursery

CALLER_POLL_S = 0.5

Reply = Callable[[StartReply], None]


def main(caller_pid: int) -> None:
    request = decode_json(sys.argv[1], StartRequest)
    reply = partial(_send_reply, os.dup(sys.stdout.fileno()))
    os.dup2(sys.stderr.fileno(), sys.stdout.fileno())  # keeps build output out of the reply pipe
    signal.signal(signal.SIGTERM, lambda *_: None)  # SIGTERM must not interrupt the cleanup
    context = Context(out=CollectedOutput(), place=Place(None, Path.cwd(), os.environ), machine=ThisMachine())
    root = temporary_root()
    try:
        project = read_isolated_project(context.place, context.machine, request)
        with (
            open_reservations() as reservations,
            temporary_directory(context, root, for_other_users=project.switches_user) as base,
        ):
            work = partial(_start_and_keep_cluster, context, request, project, base, reservations, reply)
            trio.run(_run_until_stopped, work, caller_pid)
    except (CommandFailed, ClientError) as error:
        reply(OwnerFailed(str(error)))
        sys.exit(1)


def _send_reply(descriptor: int, reply: StartReply) -> None:
    with suppress(BrokenPipeError), open(descriptor, "wb", closefd=False) as pipe:  # the caller may have been killed
        pipe.write(encode_reply(reply))


async def _start_and_keep_cluster(
    context: Context,
    request: StartRequest,
    project: IsolatedProject,
    base: Path,
    reservations: Reservations,
    reply: Reply,
) -> None:
    try:
        create_use_file(base)
        record_origin(base, context.place.working_directory)
    except OSError as error:
        raise CommandFailed(f"cannot create a temporary cluster in {base}: {error.strerror}") from None
    started = await start_project(context, request, project, base, reservations, warn=reply)
    reply(started)
    await trio.sleep_forever()


async def _run_until_stopped(work: Callable[[], Awaitable[None]], caller_pid: int) -> None:
    """Run `work` until SIGTERM arrives, standard input is closed, or the caller exits."""

    async def cancel_after(wait: Callable[[], Awaitable[object]]) -> None:
        await wait()
        nursery.cancel_scope.cancel()

    with trio.open_signal_receiver(signal.SIGTERM) as signals:
        async with open_unwrapping_nursery() as nursery:
            nursery.start_soon(cancel_after, partial(anext, signals))
            nursery.start_soon(cancel_after, partial(trio.lowlevel.wait_readable, sys.stdin))
            nursery.start_soon(cancel_after, partial(_wait_for_exit, caller_pid))
            await work()


async def _wait_for_exit(caller_pid: int) -> None:
    """Wait until the caller has exited. Standard input stays open while a child that the caller forked has the pipe."""
    while os.getppid() == caller_pid:  # noqa: ASYNC110 (no event for this works on every system)
        await trio.sleep(CALLER_POLL_S)
