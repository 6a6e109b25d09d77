"""Names the stopped containers that a cluster keeps.

When it is stopped or its node ends, a container gives up its name, so that Docker Compose can start the same project.
One that no task can reuse is *set aside*: it keeps its files until `down`. Labels cannot be changed, so its name
records that.
"""

from contextlib import suppress

from swarmtui.engine.api import Engine, EngineRefused
from swarmtui.engine.labels import SERVICE
from swarmtui.engine.responses import Json
from swarmtui.objects.compose_containers import NAME_LABEL

SHORT_ID_LENGTH = 12


def container_name(container: Json) -> str:
    """Return the name of a listed container. Its other names, which have a second slash, are those of links."""
    return next((str(name[1:]) for name in container["Names"] if name.count("/") == 1), "")


async def give_up_name(engine: Engine, container: Json) -> None:
    """Rename a listed container if it has the name in its labels. Raises EngineAway."""
    name = container["Labels"].get(NAME_LABEL)
    if container_name(container) == name:
        with suppress(EngineRefused):  # It has just been removed.
            await engine.rename(container["Id"], f"{name}-{container['Id'][:SHORT_ID_LENGTH]}")


async def set_aside(engine: Engine, container: Json) -> None:
    """Raises EngineAway and EngineRefused."""
    if not is_set_aside(container):
        labels = container["Labels"]
        name = labels.get(NAME_LABEL) or labels[SERVICE]
        await engine.rename(container["Id"], name + _set_aside_suffix(container))


def is_set_aside(container: Json) -> bool:
    return container_name(container).endswith(_set_aside_suffix(container))


def _set_aside_suffix(container: Json) -> str:
    return f"-kept-{container['Id'][:SHORT_ID_LENGTH]}"
