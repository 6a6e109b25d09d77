"""Keeps a swarmtui 0.5.0 cluster from deleting its anonymous volumes on shutdown (see `engine.adopted_volumes`)."""

from __future__ import annotations

from contextlib import aclosing
from pathlib import Path

import trio

from swarmtui.datadir.host_info import running_host
from swarmtui.datadir.manifest_file import UnreadableCluster, read_manifest
from swarmtui.engine.labels import CLUSTER
from swarmtui.engine.leftovers import node_engines
from swarmtui.version import rank

FIRST_TO_KEEP_VOLUMES = "0.6.0"


async def hold_anonymous_volumes(directory: Path) -> list[str]:
    """Protect the volumes and return any errors. They are not raised, so that a cluster stops even on a full disk."""
    host = running_host(directory)
    if host is not None and rank(host.version) >= rank(FIRST_TO_KEEP_VOLUMES):
        return []
    return [error for address in node_engines(directory) if (error := await _protect_volumes(address, directory))]


async def _protect_volumes(address: str, directory: Path) -> str:
    # These modules are imported late, because they load an HTTP client.
    from swarmtui.engine.adopted_volumes import adopt_volumes
    from swarmtui.engine.api import CONNECT_LIMIT_S, Engine, EngineAway, EngineRefused

    try:
        async with aclosing(Engine(address)) as engine:
            with trio.fail_after(CONNECT_LIMIT_S):
                await engine.ping()
            await adopt_volumes(engine, directory, {CLUSTER: read_manifest(directory).id}, hold=True)
    except (EngineAway, trio.TooSlowError):
        pass  # the nodes cannot reach the engine either, and the next start adopts the volumes
    except (EngineRefused, OSError, UnreadableCluster) as error:
        return f"cannot keep anonymous volumes of containers that swarmtui 0.5.0 started: {error}"
    return ""
