"""Names the versions of a service. Equal settings get the same name, so a rollback restores the old name."""

import hashlib
import json
import re
from typing import NamedTuple

import attrs

from swarmtui.objects.image_label import image_label
from swarmtui.objects.specs import TaskSpec, fields_for_digest

DIGITS = 4  # of the digest
TAG_LETTERS_MAX = 10
HIDDEN_VALUE = r"<hidden [0-9a-f]+>"  # stands for a value in a Docker swarm's spec; its tag differs in each process


class Version(NamedTuple):
    """A version of a service. `label` is the same in every process, so only `hidden_values` covers those."""

    label: str
    hidden_values: tuple[str, ...] = ()


def version_label(spec: TaskSpec) -> str:
    """Return a short digest of the spec, after a container's image tag: `1.27 3fa9`. A restart does not change it.

    For a process, this is the digest that `ps` shows in its IMAGE column.
    """
    return version_of(spec).label


def version_of(spec: TaskSpec) -> Version:
    if not spec.is_container and spec.container_spec.image == image_label(spec):
        return Version(spec.container_spec.image.rpartition(":")[2])
    fields = fields_for_digest(attrs.evolve(spec, force_update=0))
    text = json.dumps(fields, sort_keys=True)
    visible_text = re.sub(HIDDEN_VALUE, "<hidden>", text)
    digest = hashlib.sha256(visible_text.encode()).hexdigest()[:DIGITS]
    image = spec.container_spec.image if spec.is_container else ""
    image_name = image.partition("@")[0].rpartition("/")[2]  # without the digest, the registry and the namespace
    tag = image_name.partition(":")[2]
    label = f"{tag[:TAG_LETTERS_MAX]} {digest}".lstrip()
    return Version(label, tuple(re.findall(HIDDEN_VALUE, text)))
