"""Computes the label that a process service shows in the IMAGE column."""

import hashlib
import json
from pathlib import PurePath

import attrs

from swarmtui.objects.specs import ContainerSpec, Placement, ServiceSpec, TaskSpec, fields_for_digest

DIGEST_LENGTH = 7  # in characters


def image_label(spec: TaskSpec) -> str:
    """Return a process service's default IMAGE: its program's name and a digest of its task spec."""
    container = attrs.evolve(spec.container_spec, image="")
    fields = fields_for_digest(attrs.evolve(spec, container_spec=container, force_update=0))
    digest = hashlib.sha256(json.dumps(fields, sort_keys=True).encode()).hexdigest()
    program = PurePath(container.args[0]).name if container.args else "none"
    return f"{program}:{digest[:DIGEST_LENGTH]}"


def with_image_label(spec: TaskSpec, before: TaskSpec | None = None) -> TaskSpec:
    """Return `spec` with an up-to-date default label, unless its label is custom. `before` is the previous spec."""
    image = spec.container_spec.image
    # A label that equals the previous spec's default was not chosen by the user, so it follows the change.
    has_custom_label = bool(image) and (before is None or image != image_label(before))
    if has_custom_label:
        return spec
    return attrs.evolve(spec, container_spec=attrs.evolve(spec.container_spec, image=image_label(spec)))


def with_container(spec: ServiceSpec, container: ContainerSpec) -> ServiceSpec:
    """Return the service with these settings for its tasks, and with an up-to-date default label."""
    template = attrs.evolve(spec.task_template, container_spec=container)
    return attrs.evolve(spec, task_template=with_image_label(template, before=spec.task_template))


def with_placement(spec: TaskSpec, placement: Placement) -> TaskSpec:
    """Return `spec` with this placement. A default label is recomputed, because its digest covers the placement."""
    if placement == spec.placement:
        return spec
    unlabelled = spec if spec.is_container else without_image_label(spec)
    changed = attrs.evolve(unlabelled, placement=placement)
    return changed if unlabelled is spec else with_image_label(changed)


def without_image_label(spec: TaskSpec) -> TaskSpec:
    """Return `spec` without the default label, which is derived from the other fields and would clutter a diff."""
    if spec.container_spec.image != image_label(spec):
        return spec
    return attrs.evolve(spec, container_spec=attrs.evolve(spec.container_spec, image=""))
