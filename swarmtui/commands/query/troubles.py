"""Finds the services' troubles in the tables that a command has fetched."""

from __future__ import annotations

from swarmtui.commands.framework.command import Context
from swarmtui.commands.query.views import Tables
from swarmtui.health.troubles import Trouble, compute_standings, diagnose_services
from swarmtui.util.errors import ExpectedError
from swarmtui.wire.host_calls import HostReport


async def fetch_troubles(context: Context, tables: Tables) -> tuple[Trouble, ...]:
    try:
        host = await context.cluster.host.report()
    except ExpectedError:
        host = None
    return find_service_troubles(tables, host, context.wall())


def find_service_troubles(tables: Tables, host: HostReport | None, now: float) -> tuple[Trouble, ...]:
    return diagnose_services(compute_standings(tables.services, tables.tasks, tables.nodes), host, now)
