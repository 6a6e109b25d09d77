"""Names the versions of a service. Equal settings get the same name, so a rollback restores the old name."""

from __future__ import annotations

import hashlib
import json

import attrs

from swarmtui.objects.image_label import image_label
from swarmtui.objects.specs import TaskSpec, fields_for_digest

DIGITS = 4  # of the digest
TAG_LETTERS_MAX = 10


def version_label(spec: TaskSpec) -> str:
    """Return a short digest of the spec, after a container's image tag: `1.27 3fa9`. A restart does not change it.

    For a process, this is the digest that `ps` shows in its IMAGE column.
    """
    if not spec.is_container and spec.container_spec.image == image_label(spec):
        return spec.container_spec.image.rpartition(":")[2]
    fields = fields_for_digest(attrs.evolve(spec, force_update=0))
    digest = hashlib.sha256(json.dumps(fields, sort_keys=True).encode()).hexdigest()[:DIGITS]
    image = spec.container_spec.image if spec.is_container else ""
    image_name = image.partition("@")[0].rpartition("/")[2]  # without the digest, the registry and the namespace
    tag = image_name.partition(":")[2]
    return f"{tag[:TAG_LETTERS_MAX]} {digest}".lstrip()
