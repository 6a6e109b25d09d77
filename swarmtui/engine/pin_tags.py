"""Names the tags that keep a cluster's pinned images (`objects.image_pins`) on the engine.

The containerd image store deletes an image as soon as a build takes its last name, and `docker image prune` does so on
every engine. Each pin therefore has a name of its own, such as `localhost/swarmtui-shop-1a2b3c4d:web-0123456789ab`.
With `localhost`, Docker and Podman spell the name alike, and a push cannot reach a public registry.
"""

import re
from collections.abc import Iterable

from swarmtui.objects.manifest import Manifest
from swarmtui.objects.records import Service

ID_LENGTH = 12
NAME_LENGTH_MAX = 100  # a tag has at most 128 characters


def pin_repository(manifest: Manifest) -> str:
    words = re.findall("[a-z0-9]+", f"swarmtui {manifest.name[:NAME_LENGTH_MAX]} {manifest.id[:8]}".lower())
    return f"localhost/{'-'.join(words)}"


def needed_tags(services: Iterable[Service]) -> dict[str, str]:
    """Return the image ID that each tag must have, for the current and the previous spec of every service."""
    tags = {}
    for service in services:
        for spec, image_id in ((service.spec, service.image_id), (service.previous_spec, service.previous_image_id)):
            if image_id and spec is not None and _can_move(spec.task_template.container_spec.image, image_id):
                tags[f"{_tag_prefix(service.name)}{_digits(image_id)[:ID_LENGTH]}"] = image_id
    return tags


def is_tag_of(tag: str, service: str) -> bool:
    return tag[:-ID_LENGTH] == _tag_prefix(service)


def _can_move(name: str, image_id: str) -> bool:
    """Whether the image name can come to mean another image, so that its pin needs a tag. A digest or an ID cannot.

    An image that is named by digest or ID may have no tag at all. If ours were its only one, removing ours would delete
    the image.
    """
    return "@" not in name and not _digits(image_id).startswith(_digits(name))


def _digits(image_id: str) -> str:
    return image_id.removeprefix("sha256:")


def _tag_prefix(service: str) -> str:
    return re.sub(r"^[.-]|[^A-Za-z0-9_.-]", "_", service[:NAME_LENGTH_MAX]) + "-"
