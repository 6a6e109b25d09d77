"""One run of a node process: starts it, retrying if the system is out of resources, and interprets its exit status."""

import errno
import os
import shutil
import signal

import trio
from msgspec import Struct, field

from swarmtui.datadir.files import last_line
from swarmtui.datadir.layout import NodeLayout
from swarmtui.host.forking.early_nodes import open_log
from swarmtui.host.forking.spawning import NodeProcess, Spawn
from swarmtui.host.processes import NodeTree
from swarmtui.storage.errors import DISK_FAILED_STATUS, UNUSABLE_STATUS
from swarmtui.util.errors import ErrorWithAdvice
from swarmtui.wire.host_calls import Power

SPAWN_RETRY_DELAYS_S = (0.1, 0.4, 1.5)  # the delays between attempts to start a process
FULL_DISK_BYTES = 64 * 1024  # a file system may refuse writes before its last block is taken
TRANSIENT_ERRNOS = (errno.EAGAIN, errno.ENOMEM, errno.EMFILE, errno.ENFILE)  # shortages that may end at any moment


class NodeRun(Struct):
    """A started node process. Its supervisor sets `ended` when it has exited."""

    process: NodeProcess
    tree: NodeTree
    began: float = field(default_factory=trio.current_time)
    ended: trio.Event = field(default_factory=trio.Event)


async def start_run(spawn: Spawn, layout: NodeLayout) -> NodeRun:
    """Start a node process, retrying while processes, memory or descriptors are short. Raises OSError."""
    for pause_s in SPAWN_RETRY_DELAYS_S:
        try:
            return await _start_once(spawn, layout)
        except OSError as error:
            if error.errno not in TRANSIENT_ERRNOS:
                raise
        await trio.sleep(pause_s)
    return await _start_once(spawn, layout)


async def _start_once(spawn: Spawn, layout: NodeLayout) -> NodeRun:
    log = open_log(layout.log)
    try:
        process = await spawn(layout.directory, log)
    finally:
        os.close(log)
    try:
        return NodeRun(process, process.tree())
    except ProcessLookupError:
        await process.pipe.aclose()
        raise


def interpret_exit(status: int | None, layout: NodeLayout) -> tuple[Power, ErrorWithAdvice]:
    """Return the power state and the reason for an unrequested exit, quoting the last line of the node's log.

    `status` is the exit status, the negated number of a fatal signal, or None if it is unknown.
    """
    if status is None:
        return Power.EXITED, ErrorWithAdvice("unknown exit status")
    reason = f"killed by {_signal_name(-status)}" if status < 0 else f"exit status {status}"
    last_output = last_line(layout.log) if status > 0 else ""
    if status == UNUSABLE_STATUS:
        return Power.REFUSED, ErrorWithAdvice.from_line(last_output or reason)
    if status > 0 and status != DISK_FAILED_STATUS and _is_disk_full(layout):  # so the node could not log its reason
        advice = f"free some space, then: swarmtui start {layout.directory.name}"
        return Power.EXITED, ErrorWithAdvice(f"{reason}: its disk is full", advice=advice)
    return Power.EXITED, ErrorWithAdvice.from_line(f"{reason}: {last_output}" if last_output else reason)


def _is_disk_full(layout: NodeLayout) -> bool:
    try:
        return shutil.disk_usage(layout.directory).free < FULL_DISK_BYTES
    except OSError:
        return False


def _signal_name(number: int) -> str:
    try:
        return signal.Signals(number).name
    except ValueError:  # most real-time signals have no name
        return f"signal {number}"
