"""Decides whether a posted service's named volume is the cluster's or the engine's.

Docker's API has no field for `external`. But `docker stack deploy` gives the volumes that a stack owns its prefix and
its label. Those are the cluster's, as with `swarmtui stack deploy`. Any other name means the engine's volume of that
name, unless the cluster already has such a volume. That exception exists because up to 0.7.0 every posted volume was
the cluster's, and a service from then must not lose its data.
"""

import re
from collections.abc import Sequence
from functools import partial
from http import HTTPStatus

import attrs

from swarmtui.commands.docker_api.messages import ApiError
from swarmtui.commands.framework.command import Context
from swarmtui.commands.framework.output import Note
from swarmtui.commands.resources.declared_volumes import ask_engine
from swarmtui.datadir.markers.kept_volumes import keep_volume
from swarmtui.engine.api import Engine
from swarmtui.engine.named_volumes import find_volume, is_named_volume
from swarmtui.objects.manifest import Manifest
from swarmtui.objects.records import Service
from swarmtui.objects.specs import Mount, ServiceSpec
from swarmtui.objects.stacks import prefix_of, stack_of
from swarmtui.objects.states import MountType

_VOLUME_NAME = re.compile(r"[a-zA-Z0-9][a-zA-Z0-9_.-]*")


@attrs.frozen
class InEngine:
    """The volumes in the engine that a mount's name could mean.

    `full_name` is the name that the cluster's volume has or would get, and `owner_stack` the stack in its labels. A
    plain volume has exactly the mount's name.
    """

    full_name: str
    has_cluster_volume: bool
    has_plain_volume: bool
    owner_stack: str = ""

    def is_ambiguous(self, name: str) -> bool:
        """Whether the engine has a volume called `name` that is not the cluster's volume for that name."""
        return self.has_plain_volume and self.full_name != name


def is_owned_by_stack(mount: Mount, stack: str) -> bool:
    labelled_stack = stack_of(mount.engine_options.get("VolumeOptions.Labels", {}))
    return bool(stack) and labelled_stack == stack and mount.source.startswith(prefix_of(stack))


def is_engines_volume(
    mount: Mount, old_mounts: Sequence[Mount], all_mounts: Sequence[Mount], in_engine: InEngine | None
) -> bool:
    """Whether a volume that no stack owns is the engine's.

    An earlier choice for the same name stands: first that in `old_mounts`, the service's current mounts, and then that
    in `all_mounts`, the mounts of all services. Without one, it is the engine's unless the cluster has such a volume.
    `in_engine` is None if the engine did not answer.
    """
    for mounts in (old_mounts, all_mounts):
        same_volume = [other for other in mounts if is_named_volume(other) and other.source == mount.source]
        if same_volume:
            return all(other.external for other in same_volume)
    return in_engine is not None and not in_engine.has_cluster_volume


async def with_chosen_volumes(
    context: Context, spec: ServiceSpec, stored: ServiceSpec | None, services: Sequence[Service]
) -> tuple[ServiceSpec, list[str]]:
    """Return the spec with the engine's volumes marked as external, and warnings about choices that may surprise.

    `stored` is the service's current spec, or None for a new service.
    """
    task = spec.task_template
    stack = stack_of(spec.labels)
    manifest = context.cluster.manifest
    old_mounts = stored.task_template.container_spec.mounts if stored else ()
    templates = (service.spec.task_template for service in services)
    all_mounts = [*template.container_spec.mounts for template in templates if template.is_container]
    mounts = list(task.container_spec.mounts)
    warnings = []
    for index, mount in enumerate(mounts):
        if not (task.is_container and is_named_volume(mount)) or mount.external:
            continue
        was_external = any(other.external and other.source == mount.source for other in old_mounts)
        in_engine = await ask_engine(context, partial(_look_up, mount, manifest))
        if is_owned_by_stack(mount, stack) and not was_external:
            if in_engine is not None and in_engine.is_ambiguous(mount.source) and mount not in old_mounts:
                warnings.append(_describe_choice(mount, in_engine))
        elif mount not in old_mounts and is_engines_volume(mount, old_mounts, all_mounts, in_engine):
            mounts[index] = attrs.evolve(mount, external=True)
        elif in_engine is None:
            if mount not in old_mounts:
                warnings.append(f"the engine did not answer, so {mount.source} is a volume of this cluster")
        elif in_engine.full_name != mount.source and (
            in_engine.has_plain_volume or not mount.source.startswith(prefix_of(stack))
        ):
            # The mount stays the cluster's volume, but its name suggests the engine's. The user may believe that it is
            # external and so safe from `down --volumes`, so exempt it from that.
            keep_volume(context.cluster.directory, in_engine.full_name)
            warnings.append(
                f"{_describe_choice(mount, in_engine)}; "
                "to switch, remove the services that use it, copy its data and run: "
                f"docker volume rm {in_engine.full_name}"
            )
    container = attrs.evolve(task.container_spec, mounts=tuple(mounts))
    return attrs.evolve(spec, task_template=attrs.evolve(task, container_spec=container)), warnings


def _describe_choice(mount: Mount, in_engine: InEngine) -> str:
    return f"{mount.target} is the cluster's volume {in_engine.full_name}, not the engine's volume {mount.source}"


async def name_for_container(context: Context, name: str) -> str:
    """Return the engine's name for a volume of `docker run`, so that it does not get an empty one by mistake.

    Raises ApiError for a volume of the cluster that is not known to belong to a stack, because in Docker a short name
    such as `data` never means a project's volume.
    """
    in_engine = await _find_under_other_name(context, name)
    if in_engine is None:
        return name
    if in_engine.has_plain_volume:
        context.out.show(Note(f"{name} is the engine's volume, not the cluster's volume {in_engine.full_name}"))
        return name
    if not in_engine.owner_stack or not name.startswith(prefix_of(in_engine.owner_stack)):
        raise ApiError(
            f"the cluster's volume {name} is called {in_engine.full_name}; "
            f"use that name, or create an empty volume with: docker volume create {name}"
        )
    return in_engine.full_name


async def refuse_short_name(context: Context, name: str) -> None:
    """Raise ApiError if `name` is only the short name of a volume of the cluster.

    Removing a volume deletes data, so the user must give its full name in the engine.
    """
    in_engine = await _find_under_other_name(context, name)
    if in_engine is not None and not in_engine.has_plain_volume:
        raise ApiError(
            f"the cluster's volume {name} is called {in_engine.full_name}; use that name", HTTPStatus.CONFLICT
        )


async def _find_under_other_name(context: Context, name: str) -> InEngine | None:
    """Look up `name`. Return None unless the cluster has this volume under a different name in the engine."""
    if not _VOLUME_NAME.fullmatch(name):
        return None
    mount = Mount(MountType.VOLUME, name, "")
    in_engine = await ask_engine(context, partial(_look_up, mount, context.cluster.manifest))
    if in_engine is None or not in_engine.has_cluster_volume or in_engine.full_name == name:
        return None
    return in_engine


async def _look_up(mount: Mount, manifest: Manifest, engine: Engine) -> InEngine:
    cluster_volume = await find_volume(engine, mount, manifest)
    fields = await engine.volume(cluster_volume.name) or {}
    stack = stack_of(fields.get("Labels") or {})
    has_plain_volume = await engine.volume(mount.source) is not None
    return InEngine(cluster_volume.name, cluster_volume.owner is not None, has_plain_volume, stack)
