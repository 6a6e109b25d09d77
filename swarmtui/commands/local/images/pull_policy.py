"""Decides which images to pull again because of a service's `pull_policy`. The nodes pull missing images themselves."""

import re
from datetime import UTC, datetime

from swarmtui.commands.framework.place import Place
from swarmtui.commands.local.images.build import all_images, tagged_image
from swarmtui.commands.machine.docker_command import docker_output
from swarmtui.project.cluster_file import ClusterFile

_UNITS_S = {"w": 7 * 86_400, "d": 86_400, "h": 3600, "m": 60, "s": 1}
_INTERVALS = {"always": "0s", "refresh": "0s", "daily": "1d", "weekly": "1w"}


def pull_interval_s(policy: str) -> int | None:
    """Return the age at which the policy pulls an image again, or None if it never does."""
    parts = re.findall(r"(\d+)([wdhms])", _INTERVALS.get(policy, policy))
    return sum(int(count) * _UNITS_S[unit] for count, unit in parts) if parts else None


def never_pulled_images(file: ClusterFile) -> set[str]:
    return {image for image, policy in _image_pull_policies(file) if policy in ("never", "build")}


async def images_due_for_pull(place: Place, file: ClusterFile) -> set[str]:
    due = set()
    for image, policy in _image_pull_policies(file):
        limit_s = pull_interval_s(policy)
        if limit_s == 0 or (limit_s and await _is_image_older_than(place, image, limit_s)):
            due.add(image)
    return due


def _image_pull_policies(file: ClusterFile) -> set[tuple[str, str]]:
    policies = set()
    for spec in file.services.values():
        policy = spec.task_template.container_spec.pull_policy
        images = {tagged_image(spec)} if policy == "build" else all_images(spec)  # a step's image is not built
        policies |= {(image, policy) for image in images}
    return policies


async def _is_image_older_than(place: Place, image: str, limit_s: int) -> bool:
    """Whether the image was last tagged at least `limit_s` ago, as Compose checks. An unknown age counts as old."""
    words = ("image", "inspect", "--format", "{{json .Metadata.LastTagTime}}", "--", image)
    try:
        tagged_at = datetime.fromisoformat((await docker_output(place.environment, *words)).strip('"\n'))
    except ValueError:
        return True
    return (datetime.now(UTC) - tagged_at).total_seconds() >= limit_s
