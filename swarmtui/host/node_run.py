"""One run of a node process: starts it, retrying if the system is out of processes, and interprets its exit status."""

from __future__ import annotations

import errno
import os
import signal

import attrs
import psutil
import trio

from swarmtui.datadir.files import last_line
from swarmtui.datadir.layout import NodeLayout
from swarmtui.datadir.process_identity import ProcessName
from swarmtui.host.forking.spawning import NodeProcess, Spawn
from swarmtui.storage.errors import UNUSABLE_STATUS
from swarmtui.wire.host_calls import Power

SPAWN_PAUSES_S = (0.1, 0.4, 1.5)  # the system refuses a process: asked again after these
SCARCE = (errno.EAGAIN, errno.ENOMEM, errno.EMFILE, errno.ENFILE)  # others may give it back any moment


@attrs.define
class NodeRun:
    """`ended` is set by the supervisor that waits for the process."""

    process: NodeProcess
    name: ProcessName
    root: psutil.Process
    began: float = attrs.field(factory=trio.current_time)
    ended: trio.Event = attrs.field(factory=trio.Event)


async def begin_run(spawn: Spawn, layout: NodeLayout) -> NodeRun:
    """Raises OSError when the system refuses a process, or a descriptor, again and again."""
    for pause_s in SPAWN_PAUSES_S:
        try:
            return await _begin_once(spawn, layout)
        except OSError as error:
            if error.errno not in SCARCE:
                raise
        await trio.sleep(pause_s)
    return await _begin_once(spawn, layout)


async def _begin_once(spawn: Spawn, layout: NodeLayout) -> NodeRun:
    log = os.open(layout.log, os.O_WRONLY | os.O_APPEND | os.O_CREAT | os.O_CLOEXEC, 0o600)
    try:
        process = await spawn(layout.directory, log)
    finally:
        os.close(log)
    name = ProcessName.of(process.pid)  # it is reaped only once it is waited for, so the pid is still this process's
    if name is None:
        await process.pipe.aclose()
        raise ProcessLookupError("the process exited immediately")
    return NodeRun(process, name, psutil.Process(process.pid))


def meaning_of(status: int | None, layout: NodeLayout) -> tuple[Power, str]:
    """What a node has become that ended without an order, and why, with its last words. None: the status is not known."""
    if status is None:
        return Power.EXITED, "unknown exit status"
    how = f"killed by {_signal_name(-status)}" if status < 0 else f"exit status {status}"
    said = last_line(layout.log) if status > 0 else ""
    if status == UNUSABLE_STATUS:
        return Power.REFUSED, said or how
    return Power.EXITED, f"{how}: {said}" if said else how


def _signal_name(number: int) -> str:
    try:
        return signal.Signals(number).name
    except ValueError:  # most of the real-time signals have none
        return f"signal {number}"
