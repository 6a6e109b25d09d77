"""What commands keep in the project is sealed like the log: the text of a piped file, and the last run's records."""

import shutil
import subprocess
from pathlib import Path

import pytest

from tests.support.waiting import PATIENCE_S
from tests.system.cluster.real_cluster import RealCluster

pytestmark = [pytest.mark.cluster, pytest.mark.slow]

FILE = "services: {web: {command: sh -c 'echo started; sleep 300', environment: {PASSWORD: made-up-password}}}"


def files_with_password(cluster: RealCluster) -> list[Path]:
    return [path for path in cluster.data.rglob("*") if path.is_file() and b"made-up" in path.read_bytes()]


def test_a_piped_text_is_sealed_and_is_asked_for_again_without_the_key(cluster: RealCluster, tmp_path_factory) -> None:
    def up_with_pipe() -> None:
        command = [*cluster.command, "-f", "-", "up", "-d"]
        options = {"cwd": cluster.directory, "env": cluster.environment, "timeout": PATIENCE_S}
        subprocess.run(command, input=FILE, text=True, check=True, **options)

    state = tmp_path_factory.mktemp("state")
    cluster.environment["XDG_STATE_HOME"] = str(state)
    up_with_pipe()
    cluster.run("down")
    assert files_with_password(cluster) == []
    cluster.run("up", "-d")
    cluster.run("down")

    shutil.rmtree(state)
    assert "pass the file again" in cluster.run("up", "-d", expect=1).stderr
    up_with_pipe()
    assert cluster.run("exec", "web", "printenv", "PASSWORD").stdout == "made-up-password\n"


def test_the_records_of_the_last_run_are_sealed(cluster: RealCluster) -> None:
    (cluster.directory / "compose.yaml").write_text(FILE.replace("}}}", "}}, job: {command: x, depends_on: [web]}}"))
    cluster.run("run", "job", "true")
    assert (cluster.data / "exited").exists()
    assert files_with_password(cluster) == []
    assert "started" in cluster.run("logs", "web").stdout
