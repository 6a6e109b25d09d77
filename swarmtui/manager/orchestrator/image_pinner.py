"""Pins each service to the image ID that its containers run (`objects.image_pins`)."""

from typing import ClassVar

import attrs

from swarmtui.manager.reconciler import Decision, Moment, Narration, Reconciler
from swarmtui.objects.events import EventKind
from swarmtui.objects.events.data import RecordChange
from swarmtui.objects.operations import Update
from swarmtui.objects.records import Service, Task
from swarmtui.objects.slots.lifecycle import creation_order
from swarmtui.objects.updates import with_pending_status
from swarmtui.store import Change


class ImagePinner(Reconciler):
    """Stores in each service the image ID that its newest task reports. Keys are service IDs."""

    name: ClassVar[str] = "pins"
    tables: ClassVar[frozenset[str]] = frozenset({Task.TABLE})

    def on_change(self, change: Change, moment: Moment) -> None:
        task = change.after
        if not isinstance(task, Task):
            return
        service = self.store.get(Service, task.service_id)
        if _runs_other_image(task, service) or _is_first_use(task, service):
            self.mark_dirty([task.service_id])

    def rescan(self, moment: Moment) -> None:
        self.mark_dirty(service.id for service in self.store.all(Service) if service.spec.task_template.is_container)

    def decide(self, key: str, moment: Moment) -> Decision | None:
        service = self.store.get(Service, key)
        reported = (task for task in self.store.tasks(service_id=key) if task.status.image_id)
        newest = max(reported, key=creation_order, default=None)
        if service is None or newest is None:
            return None
        if _is_first_use(newest, service):
            used = attrs.evolve(with_pending_status(service), unused_image_id="")
            return Decision((key,), (Update(used, version=service.version),))
        if not _runs_other_image(newest, service):
            return None
        pinned = attrs.evolve(with_pending_status(service), image_id=newest.status.image_id)
        image_name = service.spec.task_template.container_spec.image
        text = f"service {service.name}: its image {service.image_id} is gone, so it runs the current {image_name}"
        narrations = (
            (Narration(EventKind.SERVICE, text, service.id, RecordChange(name=service.name)),)
            if service.image_id
            else ()
        )
        return Decision((key,), (Update(pinned, version=service.version),), narrations)


def _is_first_use(task: Task, service: Service | None) -> bool:
    """Whether the task's container is the first of the image that was built for its service."""
    return service is not None and task.status.image_id != "" and task.status.image_id == service.unused_image_id


def _runs_other_image(task: Task, service: Service | None) -> bool:
    """Whether an up-to-date task reports an image ID that its service should be pinned to instead.

    That happens if the service has no pin yet, or if the pinned image was gone when the task started.
    """
    if service is None or task.status.image_id in ("", service.image_id):
        return False
    return task.image_id == service.image_id and task.spec == service.spec.task_template
