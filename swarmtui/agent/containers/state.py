"""Reads the state of a container from its engine."""

from msgspec import Struct

from swarmtui.engine.api import Engine, EngineRefused

KILLED_CODES = (137, 143, 255)  # exit codes after SIGKILL, SIGTERM, and a crash of the engine's machine


class ContainerState(Struct, frozen=True, kw_only=True):
    """The `State` of `docker inspect`. The times are those of the latest run, in the engine's own format."""

    exists: bool = True
    is_running: bool = False
    was_never_started: bool = False
    is_oom_killed: bool = False
    exit_code: int = 0
    started_at: str = ""
    finished_at: str = ""

    @property
    def was_killed(self) -> bool:
        return self.exit_code in KILLED_CODES


NO_CONTAINER = ContainerState(exists=False)


async def inspect_state(engine: Engine, container: str) -> ContainerState:
    """Return the container's state, or NO_CONTAINER if it was removed. Raises EngineAway and EngineRefused."""
    try:
        state = (await engine.inspect(container))["State"]
    except EngineRefused as error:
        if error.status == 404:
            return NO_CONTAINER
        raise
    return ContainerState(
        is_running=bool(state.get("Running")),
        was_never_started=state.get("Status") == "created",
        is_oom_killed=bool(state.get("OOMKilled")),
        exit_code=state.get("ExitCode", 0),
        started_at=state.get("StartedAt", ""),
        finished_at=state.get("FinishedAt", ""),
    )
