"""Asks the engine whether it has an image for a platform. The docker command describes only one variant of an image."""

from collections.abc import Mapping
from contextlib import aclosing

from swarmtui.engine.address import NoEngine, find_engine
from swarmtui.engine.image_platform import is_for_platform
lazy from swarmtui.engine.api import Engine, EngineAway, EngineRefused


async def lacks_variant(shell: Mapping[str, str], image: str, platform: str) -> bool:
    """Whether the engine has the image, but not for this `platform`. Without a platform, any variant will do."""
    if not platform:
        return False
    try:
        async with aclosing(Engine(find_engine(shell))) as engine:
            if await engine.image(image) is None:
                return False
            variant = await engine.image(image, platform)
    except NoEngine, EngineAway, EngineRefused:
        return False
    return variant is None or not is_for_platform(variant, platform)
