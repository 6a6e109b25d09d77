"""Looks up the named volumes of posted services and containers in the engine. `volume_choice` judges them."""

import re
from collections.abc import Sequence
from functools import partial
from http import HTTPStatus

import attrs

from swarmtui.commands.cluster.resources.declared_volumes import ask_engine
from swarmtui.commands.docker_api.volume_choice import InEngine, choose_volume
from swarmtui.commands.framework.context import Context
from swarmtui.commands.framework.output import Note
from swarmtui.datadir.markers.kept_volumes import keep_volume
from swarmtui.docker_swarm.api_messages import ApiError
from swarmtui.engine.api import Engine
from swarmtui.engine.named_volumes import find_volume, is_named_volume
from swarmtui.objects.manifest import Manifest
from swarmtui.objects.records import Service
from swarmtui.objects.specs import Mount, ServiceSpec
from swarmtui.objects.stacks import prefix_of, stack_of
from swarmtui.objects.states import MountType

_VOLUME_NAME = re.compile(r"[a-zA-Z0-9][a-zA-Z0-9_.-]*")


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
        in_engine = await ask_engine(context.place, partial(_look_up, mount, manifest))
        choice = choose_volume(mount, stack, old_mounts, all_mounts, in_engine)
        mounts[index] = attrs.evolve(mount, external=choice.is_external)
        if choice.volume_to_keep:
            keep_volume(context.cluster.directory, choice.volume_to_keep)
        if choice.warning:
            warnings.append(choice.warning)
    container = attrs.evolve(task.container_spec, mounts=tuple(mounts))
    return attrs.evolve(spec, task_template=attrs.evolve(task, container_spec=container)), warnings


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
    in_engine = await ask_engine(context.place, partial(_look_up, mount, context.cluster.manifest))
    if in_engine is None or not in_engine.has_cluster_volume or in_engine.full_name == name:
        return None
    return in_engine


async def _look_up(mount: Mount, manifest: Manifest, engine: Engine) -> InEngine:
    cluster_volume = await find_volume(engine, mount, manifest)
    fields = await engine.volume(cluster_volume.name) or {}
    stack = stack_of(fields.get("Labels") or {})
    has_plain_volume = await engine.volume(mount.source) is not None
    return InEngine(cluster_volume.name, cluster_volume.owner is not None, has_plain_volume, stack)
