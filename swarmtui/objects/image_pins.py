"""Keeps a service on the image that it ran, even if a build or a pull points the image's name elsewhere.

The first container that runs reports its image ID, which the leader stores as the service's *pin* (`Service.image_id`).
An image that swarmtui has built is pinned at once, because another checkout may reuse its name. Until a container has
used that pin, `build` replaces it.
Later tasks are created from the pin, and a rollback restores the previous pin. The pin is not part of the spec, so
storing it makes no task outdated. The host gives each pin a tag, so that the engine keeps it (`host.pinned_images`).

If a pinned image is gone all the same, a task runs the image of that name instead, but not in a rollback: there the
name most likely stands for the version that is being undone.
"""

import attrs

from swarmtui.objects.records import Service
from swarmtui.objects.specs import ServiceSpec

BUILT_LABEL = "swarmtui.image"  # the ID of the image that `up` built, so that a new build changes the spec


def built_image(spec: ServiceSpec) -> str:
    """Return the ID of the image that `up` built for this spec, or "" if it built none."""
    return spec.task_template.container_spec.labels.get(BUILT_LABEL, "")


def uses_same_image(first: ServiceSpec, second: ServiceSpec) -> bool:
    return _image_key(first) == _image_key(second)


def _image_key(spec: ServiceSpec) -> tuple[str, str, str]:
    container = spec.task_template.container_spec
    return container.image, container.platform, built_image(spec)


def with_current_image(service: Service) -> Service:
    """Unpin the service's image, so that new tasks look it up by name again. An image that `up` built stays pinned."""
    return service if service.image_id == built_image(service.spec) else attrs.evolve(service, image_id="")


def with_unused_pin(service: Service, image_id: str) -> Service:
    """Pin an image that was just built."""
    return attrs.evolve(service, image_id=image_id, unused_image_id=image_id)


def has_unused_pin(service: Service) -> bool:
    return service.image_id != "" and service.image_id == service.unused_image_id


def describe_lost_image(name: str, image_id: str) -> str:
    """Say why a rollback is impossible, and what to do instead."""
    short_id = image_id.removeprefix("sha256:")[:12]
    return (
        f"the previous image of {name}, {short_id}, is no longer on the engine; "
        "build or pull that version again, and update the service to it"
    )
