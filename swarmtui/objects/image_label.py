"""Computes the label that a process service shows in the IMAGE column."""

from __future__ import annotations

import hashlib
import json
from pathlib import PurePath

import attrs

from swarmtui.objects.specs import TaskSpec, fields_for_digest

DIGEST_LENGTH = 7  # characters of the IMAGE column's digest


def image_label(spec: TaskSpec) -> str:
    """The default IMAGE of a service: its program and a digest of its task's spec, so that a change shows."""
    container = attrs.evolve(spec.container_spec, image="")
    plain = fields_for_digest(attrs.evolve(spec, container_spec=container, force_update=0))
    digest = hashlib.sha256(json.dumps(plain, sort_keys=True).encode()).hexdigest()
    program = PurePath(container.args[0]).name if container.args else "none"
    return f"{program}:{digest[:DIGEST_LENGTH]}"


def with_image_label(spec: TaskSpec, before: TaskSpec | None = None) -> TaskSpec:
    """`spec` with the default label if it has none, or still has the default label of what it was `before`."""
    image = spec.container_spec.image
    if image and not (before is not None and image == image_label(before)):
        return spec
    return attrs.evolve(spec, container_spec=attrs.evolve(spec.container_spec, image=image_label(spec)))


def without_image_label(spec: TaskSpec) -> TaskSpec:
    """Removes the default label, which is derived from the other fields and so is not a difference of its own."""
    if spec.container_spec.image != image_label(spec):
        return spec
    return attrs.evolve(spec, container_spec=attrs.evolve(spec.container_spec, image=""))
