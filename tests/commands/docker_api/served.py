"""A real cluster behind `swarmtui docker --serve`, with the docker command and the Docker SDK as its clients."""

import subprocess
from collections.abc import Iterator
from contextlib import closing, contextmanager
from pathlib import Path

import docker

from tests.system.cluster.real_cluster import PATIENCE_S, RealCluster, ended


class Served:
    def __init__(self, cluster: RealCluster, address: str, sdk: docker.DockerClient) -> None:
        self.cluster, self.address, self.sdk = cluster, address, sdk

    def docker(self, *words: str, stdin: str = "", expect: int = 0) -> str:
        """Run the docker command and return its stdout and stderr together."""
        done = subprocess.run(
            ["docker", "--host", self.address, *words],
            cwd=self.cluster.directory,
            env=self.cluster.environment,
            input=stdin,
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            text=True,
            timeout=2 * PATIENCE_S,
            check=False,
        )
        assert done.returncode == expect, done.stdout
        return done.stdout.strip()

    def stored(self, service: str):
        return self.cluster.ask(lambda cluster: cluster.services.inspect(service))


@contextmanager
def started(cluster: RealCluster, *words: str) -> Iterator[subprocess.Popen[str]]:
    """Run `swarmtui docker` with these arguments in the background."""
    pipes = dict.fromkeys(("stdin", "stdout", "stderr"), subprocess.PIPE)
    command = [*cluster.command, "docker", *words]
    with subprocess.Popen(command, cwd=cluster.directory, env=cluster.environment, text=True, **pipes) as process:
        try:
            yield process
        finally:
            process.terminate()


@contextmanager
def served_cluster(directory: Path, file: str, engine: str = "") -> Iterator[Served]:
    cluster = RealCluster(directory)
    cluster.environment["DOCKER_CONFIG"] = str(directory / "docker")
    cluster.environment["DOCKER_HOST"] = engine or f"unix://{directory}/no-engine"
    try:
        cluster.up(file)
        with started(cluster, "--serve") as server:
            address = server.stdout.readline().strip()
            assert address, server.stderr.read()
            with closing(docker.DockerClient(address, timeout=PATIENCE_S)) as sdk:
                yield Served(cluster, address, sdk)
            server.terminate()
            errors = server.communicate(timeout=PATIENCE_S)[1]
            assert (server.returncode, "Traceback" in errors) == (0, False), errors
            assert not Path(address.removeprefix("unix://")).exists()
    finally:
        ended(cluster)
