"""Keeps a service on the image that it ran, although a build or a pull moves the image's name to another.

A spec only names its image. The first container that runs reports the image's ID, and the leader stores that as the service's pin
(`Service.image_id`). Later tasks are created from the pin, and a rollback restores the pin with the previous spec. The pin is no part of
the spec, so storing it makes no task outdated.
"""

from __future__ import annotations

import attrs

from swarmtui.objects.records import Service
from swarmtui.objects.specs import ServiceSpec

BUILT_LABEL = "swarmtui.image"  # the ID of the image that `up` built, so that a new build is a change of the spec


def built_image(spec: ServiceSpec) -> str:
    return spec.task_template.container_spec.labels.get(BUILT_LABEL, "")


def names_same_image(one: ServiceSpec, other: ServiceSpec) -> bool:
    first, second = one.task_template.container_spec, other.task_template.container_spec
    return (first.image, first.platform, built_image(one)) == (second.image, second.platform, built_image(other))


def with_current_image(service: Service) -> Service:
    """Drops the pin, so that the next tasks look the name up again. The file's build is kept until there is a new one."""
    return service if service.image_id == built_image(service.spec) else attrs.evolve(service, image_id="")
