"""Compares the volumes that a file declares with the engine's, before `up` or `stack deploy` changes anything."""

from __future__ import annotations

import contextlib
from collections.abc import Iterable
from pathlib import Path

import trio

from swarmtui.commands.command import Context
from swarmtui.commands.errors import CommandFailed
from swarmtui.commands.output import Note
from swarmtui.objects.manifest import Manifest
from swarmtui.objects.specs import Mount, ServiceSpec

CHECK_LIMIT_S = 10.0


async def check_declared_volumes(
    context: Context, services: Iterable[ServiceSpec], project: Path, manifest: Manifest | None
) -> None:
    """Raises CommandFailed for a missing external volume. If the engine does not answer, each task checks when it starts."""
    mounts = {
        (mount.source, mount.external): mount
        for service in services
        for mount in service.task_template.container_spec.mounts
        if service.task_template.is_container and (mount.must_exist or mount.driver or mount.driver_opts)
    }
    if mounts:
        with trio.move_on_after(CHECK_LIMIT_S):
            await _compare(context, mounts.values(), project, manifest)


async def _compare(context: Context, mounts: Iterable[Mount], project: Path, manifest: Manifest | None) -> None:
    # Imported here because they load an HTTP client, which most projects never need.
    from swarmtui.agent.container_volumes import can_recreate, engine_mount, has_other_driver, missing_volume_text
    from swarmtui.host.attached import NotReached
    from swarmtui.host.containers import engine_at
    from swarmtui.host.one_off import Project
    from swarmtui.objects.engine_address import NoEngine, find_engine

    around = Project(project, "", manifest, {}).surroundings(context.place.environment)
    with contextlib.suppress(NoEngine, NotReached):
        async with engine_at(find_engine(around.environment)) as engine:
            for mount in mounts:
                entry = engine_mount(mount, around)
                name = entry["Source"]
                volume = await engine.volume(name)
                if volume is None and mount.must_exist:
                    raise CommandFailed(missing_volume_text(name))
                if volume is None or not has_other_driver(volume, entry):
                    continue
                if can_recreate(volume, around.manifest.id):
                    text = "gets its new driver options at the first start when no container uses it"
                else:
                    text = f"exists with other driver options and keeps them; to change them, save its data and run: docker volume rm {name}"
                context.out.show(Note(f"volume {name} {text}"))
