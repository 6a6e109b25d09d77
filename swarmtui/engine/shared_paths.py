"""Asks whether an engine can mount a path of this machine. One in a VM or beside a devcontainer sees only some."""

from pathlib import Path

from swarmtui.engine.api import Engine, EngineRefused


async def can_mount(engine: Engine, path: Path, image: str) -> bool:
    """Whether the engine finds `path`. An answer that does not say counts as yes. Raises EngineAway.

    The engine checks mounts in order. The second has no target, so the request fails and no container is created.
    """
    mounts = [{"Type": "bind", "Source": str(path), "Target": target} for target in ("/shared", "")]
    try:
        await engine.remove(await engine.create("", {"Image": image, "HostConfig": {"Mounts": mounts}}))
    except EngineRefused as error:
        return "bind source path does not exist" not in str(error)
    return True
