"""Recognises an engine in a virtual machine, such as Docker Desktop or Colima, and translates its paths.

Only the engine's answers decide, because Linux can have such an engine too. It differs in five ways:

- Its bridges are not ours, so its containers reach this machine through a relay that hides them (`has_local_bridge`).
- It releases a port some seconds after the container has stopped (`wait_for_release`).
- It reports the sources of mounts as paths in the VM (`bind_source`).
- While it is away, its socket answers with a bare server error (`transport`).
- It binds a mounted file once, when the container is created (`agent.containers.reuse`).
"""

import hashlib
import ipaddress
import os
import re
from collections.abc import Callable, Iterable, Mapping
from contextlib import suppress
from typing import Any

import psutil
import trio

from swarmtui.engine.api import Engine
from swarmtui.engine.responses import Json

PORT_RELEASE_LIMIT_S = 10.0  # Lima looks for closed ports every 3 s
PORT_POLL_S = 0.1

_TARGET_LABEL = re.compile(r"(desktop\.docker\.io/(?:binds|mounts)/\d+/)Target")
_WSL_MOUNTS = "/run/desktop/mnt/host/wsl/docker-desktop-bind-mounts/"  # followed by DISTRIBUTION/SHA256(path)
_LOCAL_PREFIXES = {"/host_mnt/": "/", "/run/desktop/mnt/host/": "/mnt/"}  # the second is for the drives of Windows


async def has_other_kernel(engine: Engine) -> bool:
    """Whether the engine runs on another kernel than ours, and so in a VM. Raises EngineAway and EngineRefused.

    Under WSL 2 the engine's VM has the same kernel as we do, so the answer there is False.
    """
    kernel = (await engine.version()).get("KernelVersion")
    return bool(kernel) and kernel != os.uname().release


async def has_local_bridge(engine: Engine) -> bool:
    """Whether the engine's default bridge is an interface of this machine. Raises EngineAway and EngineRefused."""
    if await has_other_kernel(engine):
        return False  # A local `docker0` belongs to a second engine.
    return bool(local_bridge_address(await engine.network("bridge") or {}))


def local_bridge_address(network: Mapping[str, Any]) -> str:
    """Return this machine's address on an engine's network, such as "172.18.0.1/16".

    Return "" if the bridge is not a local interface, as with a rootless engine or one in a virtual machine. The same
    address could then belong to a real network.
    """
    name = (network.get("Options") or {}).get("com.docker.network.bridge.name") or f"br-{str(network.get('Id'))[:12]}"
    local_addresses = [entry.address for entry in psutil.net_if_addrs().get(name, ())]
    for config in (network.get("IPAM") or {}).get("Config") or ():
        # The engine omits the gateway of a user-defined subnet, so look for it among our own addresses.
        for address in local_addresses:
            with suppress(KeyError, ValueError):
                subnet = ipaddress.IPv4Network(config["Subnet"], strict=False)
                if ipaddress.IPv4Address(address) in subnet:
                    return f"{address}/{subnet.prefixlen}"
    return ""


async def wait_for_release(engine: Engine, is_free: Callable[[], bool]) -> bool:
    """Whether a port is free, or becomes so when the VM releases it. Raises EngineAway and EngineRefused."""
    if not is_free() and not await has_local_bridge(engine):
        with trio.move_on_after(PORT_RELEASE_LIMIT_S):
            while not is_free():  # noqa: ASYNC110  (another process holds it)
                await trio.sleep(PORT_POLL_S)
    return is_free()


def bind_source(container: Json, mount: Json, candidates: Iterable[str] = ()) -> str:
    """Return this machine's path for the source of a listed or inspected container's bind mount.

    Docker Desktop records the original path in the container's labels. Otherwise `local_path` translates it.
    """
    labels: Mapping[str, str] = container.get("Labels") or container.get("Config", {}).get("Labels") or {}
    for key, target in labels.items():
        if target != mount["Destination"]:
            continue
        if label := _TARGET_LABEL.fullmatch(key):
            source = labels.get(f"{label[1]}Source", "")
            if os.path.isabs(source):  # A client on Windows gives a path with a drive letter.
                return source
    return local_path(mount.get("Source", ""), candidates)


def local_path(path: str, candidates: Iterable[str] = ()) -> str:
    """Return this machine's path for one that the engine reports.

    Under WSL the engine reports only a hash of the path, which is looked up among the `candidates`.
    """
    if path.startswith(_WSL_MOUNTS):
        by_hash = {hashlib.sha256(os.fsencode(candidate)).hexdigest(): candidate for candidate in candidates}
        return by_hash.get(os.path.basename(path), path)
    for prefix, local_prefix in _LOCAL_PREFIXES.items():
        if path.startswith(prefix):
            return local_prefix + path.removeprefix(prefix)
    return path
