"""Checks the networks that a file declares before `up` or `stack deploy` changes anything."""

from __future__ import annotations

import contextlib
from collections.abc import Iterable

from swarmtui.commands.framework.command import Context
from swarmtui.objects.manifest import Manifest
from swarmtui.objects.specs import ServiceSpec


async def find_network_problem(
    context: Context, services: Iterable[ServiceSpec], running: Manifest | None, stack: str = ""
) -> str:
    """Return an error if an external network is missing or an existing one has different settings, or else ""."""
    networks = {
        one.network.key: one.network
        for service in services
        for one in service.task_template.container_spec.attachments
        if service.task_template.is_container and (running or one.network.external)
    }
    if not networks:
        return ""
    # These modules are imported late, because they load an HTTP client.
    from swarmtui.engine.address import NoEngine, find_engine
    from swarmtui.engine.api import Engine, EngineAway, EngineRefused
    from swarmtui.engine.networks import find_network

    try:
        async with contextlib.aclosing(Engine(find_engine(context.place.environment))) as engine:
            for network in networks.values():
                await find_network(engine, network, running, stack)
    except (NoEngine, EngineAway):
        pass  # each task reports an unreachable engine and repeats the check later
    except EngineRefused as error:
        return str(error)
    return ""
