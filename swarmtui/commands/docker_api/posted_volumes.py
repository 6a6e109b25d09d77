"""Decides whether a posted service's named volume is the cluster's or the engine's.

Docker's API has no field for `external`. But `docker stack deploy` gives the volumes that a stack owns its prefix and
its label. Those are the cluster's, as with `swarmtui stack deploy`. Any other is the engine's volume of that name,
unless the cluster already has one: up to 0.7.0 all were the cluster's, and a service must not lose its data.
"""

from __future__ import annotations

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
    """What the engine has under a mount's name. `own_name` is the name that the cluster's volume has or would get."""

    own_name: str
    has_own: bool
    has_plain: bool
    own_stack: str = ""

    def is_ambiguous(self, name: str) -> bool:
        return self.has_plain and self.own_name != name


def is_stacks_own(mount: Mount, stack: str) -> bool:
    labelled = stack_of(mount.engine_options.get("VolumeOptions.Labels", {}))
    return bool(stack) and labelled == stack and mount.source.startswith(prefix_of(stack))


def is_engines_volume(mount: Mount, before: Sequence[Mount], others: Sequence[Mount], found: InEngine | None) -> bool:
    """Decide for a volume that no stack owns. `before` are the service's earlier mounts, and `others` all services'.

    `found` is None if the engine did not answer.
    """
    for mounts in (before, others):
        if kinds := {one.external for one in mounts if is_named_volume(one) and one.source == mount.source}:
            return all(kinds)
    return found is not None and not found.has_own


async def with_chosen_volumes(
    context: Context, spec: ServiceSpec, stored: ServiceSpec | None, services: Sequence[Service]
) -> tuple[ServiceSpec, list[str]]:
    """Return the spec with the engine's volumes marked as external, and warnings."""
    task, stack, manifest = spec.task_template, stack_of(spec.labels), context.cluster.manifest
    before = stored.task_template.container_spec.mounts if stored else ()
    templates = (service.spec.task_template for service in services)
    others = [mount for one in templates if one.is_container for mount in one.container_spec.mounts]
    mounts, warnings = list(task.container_spec.mounts), []
    for index, mount in enumerate(mounts):
        if not (task.is_container and is_named_volume(mount)) or mount.external:
            continue
        was_external = any(one.external and one.source == mount.source for one in before)
        found = await ask_engine(context, partial(_look_up, mount, manifest))
        if is_stacks_own(mount, stack) and not was_external:
            if found is not None and found.is_ambiguous(mount.source) and mount not in before:
                warnings.append(_describe_choice(mount, found))
        elif mount not in before and is_engines_volume(mount, before, others, found):
            mounts[index] = attrs.evolve(mount, external=True)
        elif found is None:
            if mount not in before:
                warnings.append(f"the engine did not answer, so {mount.source} is a volume of this cluster")
        elif found.own_name != mount.source and (found.has_plain or not mount.source.startswith(prefix_of(stack))):
            keep_volume(context.cluster.directory, found.own_name)  # The user may take it for an external one.
            warnings.append(
                f"{_describe_choice(mount, found)}; "
                f"to switch, remove the services that use it, copy its data and run: docker volume rm {found.own_name}"
            )
    container = attrs.evolve(task.container_spec, mounts=tuple(mounts))
    return attrs.evolve(spec, task_template=attrs.evolve(task, container_spec=container)), warnings


def _describe_choice(mount: Mount, found: InEngine) -> str:
    return f"{mount.target} is the cluster's volume {found.own_name}, not the engine's volume {mount.source}"


async def name_for_container(context: Context, name: str) -> str:
    """Return the engine's name for a volume of `docker run`, so that it does not get an empty one by mistake.

    Raises ApiError for a volume of the cluster that is not known to be a stack's: in Docker, `data` is not a project's.
    """
    found = await _find_under_other_name(context, name)
    if found is None:
        return name
    if found.has_plain:
        context.out.show(Note(f"{name} is the engine's volume, not the cluster's volume {found.own_name}"))
        return name
    if not found.own_stack or not name.startswith(prefix_of(found.own_stack)):
        raise ApiError(
            f"the cluster's volume {name} is called {found.own_name}; "
            f"use that name, or create an empty volume with: docker volume create {name}"
        )
    return found.own_name


async def refuse_short_name(context: Context, name: str) -> None:
    """Raise ApiError if only the cluster has this volume. Data is deleted only by its full name."""
    found = await _find_under_other_name(context, name)
    if found is not None and not found.has_plain:
        raise ApiError(f"the cluster's volume {name} is called {found.own_name}; use that name", HTTPStatus.CONFLICT)


async def _find_under_other_name(context: Context, name: str) -> InEngine | None:
    if not _VOLUME_NAME.fullmatch(name):
        return None
    mount = Mount(MountType.VOLUME, name, "")
    found = await ask_engine(context, partial(_look_up, mount, context.cluster.manifest))
    return found if found is not None and found.has_own and found.own_name != name else None


async def _look_up(mount: Mount, manifest: Manifest, engine: Engine) -> InEngine:
    own = await find_volume(engine, mount, manifest)
    stack = stack_of((await engine.volume(own.name) or {}).get("Labels") or {})
    return InEngine(own.name, own.owner is not None, await engine.volume(mount.source) is not None, stack)
