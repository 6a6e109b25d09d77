"""Runs Docker Compose and swarmtui in one project directory, against the tests' private engine."""

import shutil
import subprocess
from pathlib import Path

from tests.support.real_engine.container_engine import OwnEngine, why_unavailable
from tests.system.cluster.real_cluster import RealCluster

COMMAND_LIMIT_S = 90.0


def why_no_compose() -> str:
    """Return why the comparison cannot run here, or ""."""
    return why_unavailable() or ("" if shutil.which("docker-compose") else "not installed: docker-compose")


class Project(RealCluster):
    """A project in which `run` calls swarmtui and `compose` calls Docker Compose, with the same environment."""

    def __init__(self, directory: Path, engine: OwnEngine) -> None:
        super().__init__(directory)
        self.environment = {key: value for key, value in self.environment.items() if not key.startswith("COMPOSE_")}
        self.environment |= {"DOCKER_HOST": engine.address, "DOCKER_CONFIG": str(directory / "docker")}

    def compose(self, *words: str) -> str:
        done = subprocess.run(
            ["docker-compose", *words],
            cwd=self.directory,
            env=self.environment,
            stdin=subprocess.DEVNULL,
            capture_output=True,
            text=True,
            timeout=COMMAND_LIMIT_S,
            check=False,
        )
        assert done.returncode == 0, done.stderr
        return done.stdout
