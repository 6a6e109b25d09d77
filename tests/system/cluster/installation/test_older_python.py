"""Version 0.20.0 ran on Python 3.11 and later. Its clusters keep everything when the interpreter changes too."""

import os
import shutil
import subprocess
import sys
from pathlib import Path

import pytest

from tests.support.surroundings import pip_environment
from tests.support.waiting import wait_for
from tests.system.cluster.real_cluster import ROOT
from tests.system.promises.history import NO_HISTORY, unpack_commit

pytestmark = [pytest.mark.cluster, pytest.mark.slow]

LAST_RELEASE_ON_OLDER_PYTHONS = "ffb25c65e"
OLDER_MINORS = range(11, 15)
FILE = """
[cluster]
managers = 3

[services.db]
command = ["sh", "-c", 'echo start >> {{.Volume "data"}}/starts; echo started; exec sleep 1000']
"""
READER = 'cat "$SWARMTUI_SECRETS/token" >> seen; exec sleep 1000'


@pytest.fixture(scope="module")
def older_python() -> str:
    for minor in OLDER_MINORS:
        python = shutil.which(f"python3.{minor}", path=os.defpath)
        if python is not None:
            return python
    pytest.skip("no older Python is installed")


@pytest.fixture(scope="module")
def installed(older_python: str, tmp_path_factory: pytest.TempPathFactory) -> Path:
    """A virtual environment of the older Python, with 0.20.0."""
    source = tmp_path_factory.mktemp("release")
    if not unpack_commit(LAST_RELEASE_ON_OLDER_PYTHONS, source, ":(exclude)tests"):
        pytest.skip(NO_HISTORY)
    environment = make_environment(older_python, tmp_path_factory.mktemp("environment"))
    done = run_pip(environment, "install", "--no-compile", source)
    assert done.returncode == 0, done.stderr
    return environment


def make_environment(python: str, directory: Path) -> Path:
    subprocess.run([python, "-m", "venv", "--clear", "--without-pip", directory], check=True)
    return directory


def run_pip(environment: Path, *words: object) -> subprocess.CompletedProcess[str]:
    command = [sys.executable, "-m", "pip", "--python", environment, "--quiet", *words]
    return subprocess.run(command, env=pip_environment(), capture_output=True, text=True, check=False)


@pytest.mark.parametrize("is_stopped", [True, False], ids=["stopped", "running"])
def test_the_upgrade_keeps_keys_secrets_volumes_and_output(
    cluster, installed, tmp_path_factory, monkeypatch, is_stopped
):
    environment = tmp_path_factory.mktemp("upgraded")
    shutil.copytree(installed, environment, symlinks=True, dirs_exist_ok=True)
    (cluster.directory / "token.txt").write_text("by hand\n")
    with monkeypatch.context() as patch:
        patch.delitem(cluster.environment, "PYTHONPATH")
        patch.setattr(cluster, "command", [str(environment / "bin/python"), "-m", "swarmtui"])
        assert "0.20.0" in cluster.run("--version").stdout
        cluster.up(FILE)
        cluster.run("kv", "put", "color", "green")
        cluster.run("secret", "create", "token", "token.txt")
        cluster.run("service", "create", "--name", "reader", "--secret", "token", "--", "sh", "-c", READER)
        services = cluster.run("service", "ls", "--quiet").stdout
        if is_stopped:
            cluster.run("down")
    make_environment(sys.executable, environment)  # The old interpreter and its packages are gone.

    cluster.run("up", "-d")

    assert "older" not in cluster.run("status").stdout
    assert cluster.run("kv", "get", "color").stdout.strip() == "green"
    assert cluster.run("service", "ls", "--quiet").stdout == services
    wait_for(lambda: (cluster.directory / "seen").read_text() == "by hand\n" * 2, "the secret in a new task")
    wait_for(lambda: cluster.run("logs", "--all", "db").stdout.count("started") == 2, "the output of both tasks")
    assert (cluster.data / "volumes/data/starts").read_text().split() == ["start", "start"]


def test_the_installer_names_the_python_that_is_needed(older_python: str, tmp_path: Path) -> None:
    done = run_pip(make_environment(older_python, tmp_path), "install", "--no-deps", ROOT)
    assert done.returncode != 0
    assert "requires a different Python" in done.stderr
    assert "'>=3.15'" in done.stderr
