"""Makes a running container drop what it sends to some addresses, without changing its image or its capabilities.

A short-lived busybox container joins its network namespace with only NET_ADMIN. For an IPv4 peer it adds a permanent
neighbour entry with an unused MAC address, so the packets vanish without an error. busybox cannot add IPv6 neighbours,
so an IPv6 peer gets an `unreachable` route; the kernel would abandon a route through a dead gateway after three
seconds. Both kinds of entry disappear with the namespace when the container stops.
"""

import secrets
from collections.abc import Iterable
from contextlib import aclosing, suppress

import trio

from swarmtui.engine.api import Engine, EngineAway, EngineRefused
from swarmtui.engine.labels import CLUSTER
from swarmtui.objects.networks import CONTAINER_MODE

HELPER_IMAGE = "busybox:latest"
REMOVE_TIMEOUT_S = 5.0
OUTPUT_BYTES_MAX = 500

# The script's arguments are all the addresses to block. It finds its earlier entries by their MAC address and metric,
# and leaves those that are still wanted in place, so that no packet passes in between. It takes a peer's device from
# the route to its subnet, because a delay adds a route to the peer itself.
_SCRIPT = """
set -e
mac=02:00:de:ad:de:ad metric=57005
device() { busybox ip -4 route list match $1 | busybox awk '$1 ~ "/" && $2 == "dev" { print $3; exit }'; }
for old in $(busybox awk -v mac=$mac '$4 == mac { print $1 }' /proc/net/arp); do
    case " $* " in *" $old "*) ;; *) busybox arp -i $(device $old) -d $old ;; esac
done
for old in $(busybox ip -6 route 2>/dev/null | busybox awk "/^unreachable .* metric $metric/"' { print $2 }'); do
    case " $* " in *" $old "*) ;; *) busybox ip -6 route del unreachable $old metric $metric ;; esac
done
for peer; do
    case $peer in
        *:*) busybox ip -6 route replace unreachable $peer metric $metric ;;
        *) busybox arp -i $(device $peer) -s $peer $mac ;;
    esac
done
"""


async def set_blocked_peers(engine: Engine, container: str, addresses: Iterable[str], cluster_id: str) -> None:
    """Block exactly these addresses, which must be on the container's networks. Raises EngineAway or EngineRefused."""
    config = {
        "Image": HELPER_IMAGE,
        "Entrypoint": ["busybox", "sh", "-c", _SCRIPT, "sh"],
        "Cmd": sorted(addresses),
        "Labels": {CLUSTER: cluster_id},  # lets `down` remove the helper if the host dies first
        "HostConfig": {
            "NetworkMode": CONTAINER_MODE + container,
            "CapDrop": ["ALL"],
            "CapAdd": ["NET_ADMIN"],
            "ReadonlyRootfs": True,
            "LogConfig": {"Type": "none"},
        },
    }
    helper = await engine.create(f"swarmtui-cut-{secrets.token_hex(6)}", config)
    try:
        last_output = b""
        async with aclosing(await engine.output(helper)) as output:
            await engine.start(helper)
            async for _, data in output:
                last_output = (last_output + data)[-OUTPUT_BYTES_MAX:]
        if code := await engine.wait(helper):
            reason = " ".join(last_output.decode(errors="replace").split()) or f"exit code {code}"
            raise EngineRefused(500, f"{HELPER_IMAGE} failed: {reason}")
    finally:
        with trio.move_on_after(REMOVE_TIMEOUT_S) as scope, suppress(EngineAway, EngineRefused):
            scope.shield = True
            await engine.remove(helper)
