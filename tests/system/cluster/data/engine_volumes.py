"""Lists the volumes in the tests' engine."""

from tests.support.real_engine.container_engine import OwnEngine


def volumes(engine: OwnEngine) -> set[str]:
    return set(engine.docker("volume", "ls", "--quiet").stdout.decode().split())
