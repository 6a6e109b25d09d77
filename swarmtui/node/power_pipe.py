"""The "power" pipe from the host. It delivers startup data, and closing it kills the node like a power cut.

The pipe is the node's standard input. The host (the nodes' parent process) holds the write end, so the pipe closes
however the host exits, and no node outlives it. The first line is a `Handover` in JSON.
"""

import json
import os
import signal
from collections.abc import Mapping
from typing import cast

import attrs
import trio

from swarmtui.objects.encoding.codec import from_plain
from swarmtui.objects.faults.slow_motion import Stretch
from swarmtui.wire.node_calls import LinkFault

HANDOVER_BYTES_MAX = 1024 * 1024


class BadHandover(Exception):
    """Standard input lacks the host's startup data, probably because the node was started by hand."""


@attrs.frozen
class Handover:
    """A node's startup data: link faults, the local managers' addresses by node ID, and the slow-motion setting."""

    faults: tuple[LinkFault, ...] = ()
    managers: Mapping[str, str] = frozendict()
    stretch: Stretch = Stretch()


def read_handover(fd: int) -> Handover:
    """Read the startup data, blocking until the host has written it. Raises BadHandover."""
    line = b""
    while not line.endswith(b"\n"):
        byte = os.read(fd, 1)
        if not byte or len(line) >= HANDOVER_BYTES_MAX:
            raise BadHandover("standard input is not the host's power pipe; start a cluster with `swarmtui up`")
        line += byte
    try:
        return cast(Handover, from_plain(json.loads(line), Handover))
    except Exception as error:
        raise BadHandover(f"invalid startup data on standard input: {error!r}") from None


async def die_when_pipe_closes(fd: int) -> None:
    """Kill this process when the pipe closes. The launcher then kills the node's tasks."""
    while True:
        await trio.lowlevel.wait_readable(fd)
        if not os.read(fd, 4096):
            os.kill(os.getpid(), signal.SIGKILL)
