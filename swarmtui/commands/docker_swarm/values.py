"""`secret ls` and `config ls` on a Docker swarm."""

from swarmtui.commands.cluster.query.listing_options import FILTER
from swarmtui.commands.cluster.query.value_listing import select_values, value_listing
from swarmtui.commands.cluster.query.views import fetch
from swarmtui.commands.framework.command import Arguments
from swarmtui.commands.framework.context import Context
from swarmtui.docker_swarm.fields import JsonFields
from swarmtui.docker_swarm.records import read_value


async def list_values(kind: str, context: Context, arguments: Arguments) -> None:
    listing = [JsonFields(value) for value in await context.swarm.get(f"/{kind}s") or ()]
    tables = await fetch(context, "service")
    records = select_values((read_value(kind, value) for value in listing), arguments.repeated(FILTER))
    drivers = {value.text("ID"): value["Spec"]["Driver"].text("Name") for value in listing}
    context.out.show(value_listing(kind, records, tables.services, tables.row_format(context, arguments), drivers))
