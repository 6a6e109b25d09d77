"""Replaces a service's tasks with ones that get new containers."""

from collections.abc import Callable

from swarmtui.client.changes import change_service
from swarmtui.objects.records import Service
from swarmtui.objects.renewal import Renewal
lazy from swarmtui.client.cluster import Cluster


async def change_and_renew(
    cluster: Cluster,
    service: Service,
    change: Callable[[Service], Service],
    renewal: Renewal,
    *,
    require_same_spec: bool = False,
) -> Service:
    """Write `change` and the renewal in one transaction, and return the new record."""
    return await change_service(
        cluster, service, lambda current: renewal.apply(change(current)), require_same_spec=require_same_spec
    )
