"""Reports the anonymous volumes that hide files of a newly built image, as one at `/app/node_modules` does."""

from pathlib import Path

from swarmtui.datadir.markers.filled_volumes import is_unused_since_down
from swarmtui.engine.labels import normalize_target
from swarmtui.objects.compose_containers import volumes_inside_binds
from swarmtui.objects.specs import ServiceSpec
from swarmtui.objects.states import MountType


def describe_kept_volumes(before: ServiceSpec, after: ServiceSpec, directory: Path) -> str:
    """Return the note for a service that gets a newly built image, or "" if it keeps no anonymous volume.

    A `VOLUME` that only the image declares is left out, because it usually holds a database.
    """
    kept_paths = _anonymous_paths(before) & _anonymous_paths(after)
    if is_unused_since_down(directory, after.name):
        kept_paths -= volumes_inside_binds(after.task_template)
    paths = sorted(kept_paths)
    if not paths:
        return ""
    name = after.name
    volumes = "volume" if len(paths) == 1 else "volumes"
    return (
        f"{name} has a new image, but keeps the old files in its anonymous {volumes} at {', '.join(paths)}; "
        f"to discard all anonymous volumes of {name}, run: swarmtui up -V {name}"
    )


def _anonymous_paths(spec: ServiceSpec) -> set[str]:
    mounts = spec.task_template.container_spec.mounts
    return {normalize_target(mount.target) for mount in mounts if mount.type is MountType.VOLUME and not mount.source}
