"""Finds the services' troubles in the tables that a command has fetched."""

from __future__ import annotations

from swarmtui.commands.framework.command import Context
from swarmtui.commands.query.views import TableSnapshot
from swarmtui.health.troubles import Trouble
from swarmtui.health.verdict import find_troubles
from swarmtui.util.errors import ExpectedError


async def fetch_troubles(context: Context, tables: TableSnapshot) -> tuple[Trouble, ...]:
    try:
        host = await context.cluster.host.report()
    except ExpectedError:
        host = None
    return find_troubles(tables.verdicts(), host, context.wall())
