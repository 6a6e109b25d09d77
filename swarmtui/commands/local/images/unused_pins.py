"""After `build`, gives the new images to the services that have had no container yet (`objects.image_pins`)."""

from collections.abc import Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from pathlib import Path

import attrs
import trio

from swarmtui.client.errors import Conflict
from swarmtui.commands.cluster.query.views import fetch
from swarmtui.commands.framework.context import Context
from swarmtui.commands.framework.output import Note
from swarmtui.commands.local.images.build import tagged_image
from swarmtui.commands.local.images.pins import add_pin_tags
from swarmtui.objects.image_pins import built_image, has_unused_pin, with_unused_pin
from swarmtui.objects.operations import Transaction, Update
from swarmtui.objects.records import Service, Task
from swarmtui.objects.specs import ServiceSpec
from swarmtui.objects.states import TaskState
from swarmtui.objects.updates import with_pending_status
from swarmtui.util.errors import ExpectedError

ANSWER_TIMEOUT_S = 5.0  # the cluster may be suspended, or have no quorum


async def replace_unused_pins(context: Context, directory: Path, built: Iterable[ServiceSpec]) -> None:
    """Pin the images of these specs in the running cluster of `directory`. The caller holds the images' locks.

    The build has succeeded, so a failure is only shown.
    """
    image_ids = {tagged_image(spec): built_image(spec) for spec in built if built_image(spec)}
    with trio.move_on_after(ANSWER_TIMEOUT_S), suppress(ExpectedError):
        async with context.machine.connect(directory) as cluster:
            await _replace(attrs.evolve(context, connected_cluster=cluster), image_ids)
        return
    context.out.show(Note("the cluster does not respond, so to run the new images, use: swarmtui up"))


async def _replace(context: Context, image_ids: Mapping[str, str]) -> None:
    while True:
        tables = await fetch(context, "service", "task", consistent=True)
        updates = tuple(pin_updates(tables.services, tables.tasks, image_ids))
        if not updates:
            return
        with suppress(Conflict):
            await context.cluster.transact(Transaction(updates))
            await add_pin_tags(context, (update.record for update in updates if isinstance(update.record, Service)))
            return


def pin_updates(services: Iterable[Service], tasks: Sequence[Task], image_ids: Mapping[str, str]) -> Iterator[Update]:
    """Yield the changes to the services, and to their tasks that still wait for a node. `image_ids` are by name."""
    for service in services:
        image_id = image_ids.get(tagged_image(service.spec), service.image_id)
        if not has_unused_pin(service) or image_id == service.image_id:
            continue
        yield Update(with_unused_pin(with_pending_status(service), image_id), version=service.version)
        for task in tasks:
            is_waiting = task.service_id == service.id and task.status.state < TaskState.ASSIGNED
            if is_waiting and task.image_id == service.image_id:
                yield Update(attrs.evolve(task, image_id=image_id), version=task.version)
