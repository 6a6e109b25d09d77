"""Writes small Compose projects in a world, and tells what they have and run."""

import json

from tests.system.virtual.world import World

IDLE = {"command": "sleep infinity"}


def compose(world: World, file: str = "compose.yaml", top: dict | None = None, **services: str | dict) -> None:
    """Write a Compose file. A service is given by its keys, or by the names of its volumes."""
    tables = {"services": {}, "volumes": {}, **(top or {})}
    for name, keys in services.items():
        if isinstance(keys, str):
            keys = {"volumes": [f"{volume}:/{volume}" for volume in keys.split()]}
        tables["services"][name] = IDLE | keys
        for mount in keys.get("volumes", ()):
            tables["volumes"].setdefault(mount.partition(":")[0], {})
    (world.project / file).parent.mkdir(exist_ok=True)
    world.write(file, json.dumps(tables))


def volumes(world: World) -> list[str]:
    return sorted(path.name for path in world.cluster_directory.glob("volumes/*"))


def running(world: World) -> list[str]:
    return sorted(task.service for task in world.running())


async def warnings_of(world: World, line: str, **options) -> str:
    result = await world.run(line, **options)
    assert result.code == 0, result.error
    return result.error
