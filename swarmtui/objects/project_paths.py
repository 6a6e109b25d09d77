"""Rewrites the host paths in a stored spec when a project is moved or copied.

These are a process's working directory, and a container's bind sources and bound volume devices. Relative paths start
at the project's directory. Paths inside commands and variables are never changed.
"""

import os
from collections.abc import Callable, Iterable, Mapping
from pathlib import Path

import attrs

from swarmtui.objects.image_label import with_image_label
from swarmtui.objects.specs import Mount, ServiceSpec, TaskSpec
from swarmtui.objects.states import MountType

Rewrite = Callable[[str], str]


def volume_bind_source(driver: str, options: Mapping[str, str]) -> str:
    """Return the directory that these driver options bind a volume to, or ""."""
    is_bind = driver in ("", "local") and {"bind", "rbind"} & set(options.get("o", "").split(","))
    return options.get("device", "") if is_bind else ""


def rewrite_mount(mount: Mount, rewrite: Rewrite) -> Mount:
    if mount.type is MountType.BIND:
        return attrs.evolve(mount, source=rewrite(mount.source))
    if device := volume_bind_source(mount.driver, mount.driver_opts):
        return attrs.evolve(mount, driver_opts={**mount.driver_opts, "device": rewrite(device)})
    return mount


def rewrite_task(spec: TaskSpec, rewrite: Rewrite) -> TaskSpec:
    container = spec.container_spec
    if container.sealed:
        return spec  # After a change, it could not be opened when its key is back.
    if spec.is_container:
        container = attrs.evolve(container, mounts=tuple(rewrite_mount(mount, rewrite) for mount in container.mounts))
    else:
        container = attrs.evolve(container, dir=rewrite(container.dir))
    if container == spec.container_spec:
        return spec
    return with_image_label(attrs.evolve(spec, container_spec=container), before=spec)


def rewrite_service(spec: ServiceSpec, rewrite: Rewrite) -> ServiceSpec:
    return attrs.evolve(spec, task_template=rewrite_task(spec.task_template, rewrite))


def relative_if_inside(path: str, project: Path) -> str:
    """Make an absolute path inside the project relative. Return any other path unchanged."""
    normal = Path(os.path.normpath(path))
    return f"./{normal.relative_to(project)}" if normal.is_relative_to(project) else path


def rebase_paths(spec: ServiceSpec, directory: Path, project: Path) -> ServiceSpec:
    """Make a spec's paths, which are relative to `directory`, relative to `project` instead."""

    def rewrite(path: str) -> str:
        if path.startswith(("~", "{{")):  # a home directory or a template, which is not relative to `directory`
            return path
        return relative_if_inside(os.path.normpath(directory / path), project)

    return rewrite_service(spec, rewrite)


def relocate_path(path: Path, project: Path, former_projects: Iterable[Path]) -> Path:
    """Map a path in a former project directory to the current one, unless the file exists only at the old path."""
    roots = [root for root in (project, *former_projects) if path.is_relative_to(root)]
    if not roots:
        return path
    moved = project / path.relative_to(max(roots, key=lambda root: len(root.parts)))
    return path if os.path.lexists(path) and not os.path.lexists(moved) else moved
