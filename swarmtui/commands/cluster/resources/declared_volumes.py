"""Compares the services' declared volumes with the container engine's volumes."""

import contextlib
from collections.abc import Awaitable, Callable, Iterable
from functools import partial

import trio

from swarmtui.agent.containers.volumes import can_recreate, engine_mount, has_other_driver, missing_volume_text
from swarmtui.agent.task.environment import TaskEnvironment
from swarmtui.commands.framework.place import Place
from swarmtui.commands.interactive.attach import TaskUnreachable
from swarmtui.commands.interactive.containers import connect_to_engine
from swarmtui.engine.address import NoEngine, find_engine
from swarmtui.engine.api import Engine
from swarmtui.engine.named_volumes import find_volume
from swarmtui.objects.specs import Mount

CHECK_LIMIT_S = 10.0


async def ask_engine[T](place: Place, question: Callable[[Engine], Awaitable[T]]) -> T | None:
    """Return the engine's answer, or None if it gives none. Each task makes its own checks when it starts."""
    with trio.move_on_after(CHECK_LIMIT_S), contextlib.suppress(NoEngine, TaskUnreachable):
        async with connect_to_engine(find_engine(place.environment)) as engine:
            return await question(engine)
    return None


async def find_volume_problems(
    place: Place, mounts: Iterable[Mount], env: TaskEnvironment
) -> tuple[list[str], list[str]]:
    """Return an error for each volume that must exist but is missing, and warnings about changed driver options."""
    return await ask_engine(place, partial(_compare_volumes, mounts, env)) or ([], [])


async def _compare_volumes(
    mounts: Iterable[Mount], env: TaskEnvironment, engine: Engine
) -> tuple[list[str], list[str]]:
    errors = []
    warnings = []
    for mount in mounts:
        entry = engine_mount(mount, env)
        name = (await find_volume(engine, mount, env.manifest)).name
        volume = await engine.volume(name)
        if volume is None and mount.must_exist:
            errors.append(missing_volume_text(name))
        if volume is None or not has_other_driver(volume, entry):
            continue
        if can_recreate(volume, env.manifest.id):
            warnings.append(f"volume {name} will get its new driver options at the next start when it is not in use")
        else:
            warnings.append(
                f"volume {name} already exists with different driver options, which are kept; "
                "to change them, save its data, and then stop the cluster and delete the volume: "
                f"swarmtui down && docker volume rm {name}"
            )
    return errors, warnings
