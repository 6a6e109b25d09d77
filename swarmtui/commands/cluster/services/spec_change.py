"""Changes one service's spec without overwriting concurrent changes."""

from collections.abc import Callable

from swarmtui.client.changes import change_spec as write_change
from swarmtui.commands.cluster.query.targets import find_service
from swarmtui.commands.cluster.query.views import fetch
from swarmtui.commands.framework.context import Context
from swarmtui.objects.records import Service
from swarmtui.objects.specs import ServiceSpec
from swarmtui.objects.updates import with_spec


async def change_spec(context: Context, name_or_id: str, change: Callable[[ServiceSpec], ServiceSpec]) -> Service:
    """Read a service, change its spec and write it back.

    Concurrent changes to other fields are kept. A concurrent change to the same field is rejected, like Docker's
    `update out of sequence`.
    """
    service = find_service(name_or_id, (await fetch(context, "service")).services)
    written = await write_change(context.cluster, service, change, with_spec)
    if written.spec == service.spec:
        await fetch(context, "service", consistent=True)  # nothing was written, so check for a quorum with a read
    return written
