"""Makes a running container delay what it sends to some addresses, without changing its image or its capabilities.

A Python container joins its network namespace and runs `delay_program`. Unlike netem, that needs no kernel module. The
helper exits when its input is closed, so it does not outlive the host.
"""

import json
import secrets
from collections.abc import AsyncIterator, Callable, Mapping
from contextlib import aclosing, asynccontextmanager, suppress
from pathlib import Path

import trio

from swarmtui.engine.api import Engine, EngineAway, EngineRefused
from swarmtui.engine.blocked_peers import OUTPUT_BYTES_MAX, REMOVE_TIMEOUT_S
from swarmtui.engine.labels import CLUSTER
from swarmtui.engine.responses import Attachment
from swarmtui.objects.faults.traffic import Delay
from swarmtui.objects.networks import CONTAINER_MODE

DELAY_IMAGE = "python:3.15-alpine"
PROGRAM = Path(__file__).with_name("delay_program.py")
STDOUT = 1

Address = tuple[str, int]


class DelayHelper:
    """A running helper. `follow` must run while `set_delays` is called."""

    def __init__(self, attachment: Attachment) -> None:
        self._attachment = attachment
        self._answered = trio.Event()
        self.failure = ""  # why it has ended

    async def set_delays(self, delays: Mapping[str, Delay]) -> None:
        """Delay exactly these addresses on the container's networks. Raises EngineAway or EngineRefused."""
        if not self.failure:
            self._answered = trio.Event()
            seconds = {ip: (delay.delay_ms / 1000, delay.jitter_ms / 1000) for ip, delay in delays.items()}
            await self._attachment.write(json.dumps(seconds).encode() + b"\n")
            await self._answered.wait()
        if self.failure:
            raise EngineRefused(500, self.failure)

    async def follow(self, on_connection: Callable[[Address, Address], None]) -> None:
        """Pass on the local and remote address of each delayed TCP connection, until the helper ends."""
        rest = errors = b""
        try:
            with suppress(EngineAway):
                async for stream, data in self._attachment:
                    if stream != STDOUT:
                        errors = (errors + data)[-OUTPUT_BYTES_MAX:]
                        continue
                    *lines, rest = (rest + data).split(b"\n")
                    for ends in map(json.loads, lines):
                        if ends:
                            on_connection(*map(tuple, ends))
                        else:  # `[]` acknowledges the latest delays.
                            self._answered.set()
        finally:
            last_error = errors.decode(errors="replace").strip().rpartition("\n")[2]
            self.failure = f"{DELAY_IMAGE} failed: {last_error}" if last_error else "the helper container has ended"
            self._answered.set()


@asynccontextmanager
async def open_delay_helper(
    engine: Engine, container: str, cluster_id: str, *, has_ipv6: bool
) -> AsyncIterator[DelayHelper]:
    """Run a helper for this container. Raises EngineAway or EngineRefused."""
    # A strict reverse path filter would drop the peers' packets, and Docker turns IPv6 off for new devices.
    sysctls = {"net.ipv4.conf.all.rp_filter": "2"}
    if has_ipv6:
        sysctls["net.ipv6.conf.default.disable_ipv6"] = "0"
    config = {
        "Image": DELAY_IMAGE,
        "Entrypoint": ["python3", "-I", "-S", "-c", PROGRAM.read_text()],
        "Labels": {CLUSTER: cluster_id},
        "OpenStdin": True,
        "StdinOnce": True,
        "AttachStdin": True,
        "HostConfig": {
            "NetworkMode": CONTAINER_MODE + container,
            "CapDrop": ["ALL"],
            "CapAdd": ["NET_ADMIN", "NET_RAW"],
            "Devices": [{"PathOnHost": "/dev/net/tun", "PathInContainer": "/dev/net/tun", "CgroupPermissions": "rw"}],
            "SecurityOpt": ["label=disable"],  # SELinux would deny it the device
            "Sysctls": sysctls,
            "ReadonlyRootfs": True,
            "AutoRemove": True,
            "LogConfig": {"Type": "none"},
        },
    }
    helper = await engine.create(f"swarmtui-delay-{secrets.token_hex(6)}", config)
    try:
        async with aclosing(await engine.attach(helper, is_terminal=False)) as attachment:
            await engine.start(helper)
            yield DelayHelper(attachment)
    finally:
        with trio.move_on_after(REMOVE_TIMEOUT_S) as scope, suppress(EngineAway, EngineRefused):
            scope.shield = True
            await engine.remove(helper)
