"""Pulls the images that a task's containers need, if the engine lacks them."""

from collections.abc import Mapping
from typing import Any

import trio

from swarmtui.agent.task.executor import OnProgress, TaskRejected
from swarmtui.engine.api import Engine, EngineRefused
from swarmtui.engine.image_platform import is_for_platform
from swarmtui.engine.image_pull import PullProgress
from swarmtui.engine.registry_login import read_registry_login
from swarmtui.objects.programs import images_of
from swarmtui.objects.specs import ContainerSpec
from swarmtui.objects.states import MountType
from swarmtui.util.threads import run_in_thread


async def ensure_images(
    engine: Engine, spec: ContainerSpec, environment: Mapping[str, str], on_progress: OnProgress
) -> dict[str, Any]:
    """Pull the task's missing images, including mounted ones, and return the main image's details.

    Raises TaskRejected and EngineAway.
    """
    for mount in spec.mounts:
        if mount.type is MountType.IMAGE:
            mounted = ContainerSpec(mount.source, pull_policy=spec.pull_policy)
            await _ensure_image(engine, mounted, environment, on_progress)
    return await _ensure_image(engine, spec, environment, on_progress)


async def ensure_step_images(
    engine: Engine, spec: ContainerSpec, environment: Mapping[str, str], on_progress: OnProgress
) -> None:
    """Pull the missing images of the `pre_start` steps. Raises TaskRejected and EngineAway."""
    for name in sorted(images_of(spec) - {spec.image}):
        await _ensure_image(engine, ContainerSpec(name, pull_policy=spec.pull_policy), environment, on_progress)


async def _ensure_image(
    engine: Engine, spec: ContainerSpec, environment: Mapping[str, str], on_progress: OnProgress
) -> dict[str, Any]:
    name = spec.image
    try:
        image = await engine.image(name, spec.platform)
        if image is not None and is_for_platform(image, spec.platform):
            return image
    except EngineRefused as error:
        raise TaskRejected(f"the engine rejected image {name!r}: {error}") from None
    description = f"{name} for {spec.platform}" if spec.platform else name
    if spec.pull_policy == "never":
        raise TaskRejected(f"image {description} not found, and pull_policy is never")
    login = await run_in_thread(read_registry_login, name, environment)
    try:
        progress = PullProgress(name)
        on_progress(progress.text, pull=progress.detail)
        reported_at = trio.current_time()
        async for message in engine.pull(name, login.header, spec.platform):
            progress.add(message)
            if trio.current_time() - reported_at >= PullProgress.REPORT_INTERVAL_S:
                reported_at = trio.current_time()
                on_progress(progress.text, pull=progress.detail)
        image = await engine.image(name, spec.platform)
    except EngineRefused as error:
        cause = f"{login.problem}; {error}" if login.problem else error
        raise TaskRejected(f"cannot pull image {description}: {cause}") from None
    if image is None:
        raise TaskRejected(f"image {name} not found after pulling it")
    return image
