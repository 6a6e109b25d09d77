"""The tests see nothing of the user's shell, home directory or checkout."""

import os
import sys
from pathlib import Path

import pytest

from tests.support.real_engine.current_engine import STORE_VARIABLE
from tests.support.surroundings import SAVED_FOR_PIP, isolated_environment, pip_environment, suits_tests

OWN = Path("/tmp/own")


@pytest.mark.parametrize("name", ["NO_COLOR", "SWARMTUI_CLUSTER", "COMPOSE_FILE", "DOCKER_CONFIG", "TZ", "TMPDIR"])
def test_a_variable_of_the_shell_changes_nothing(name: str) -> None:
    assert isolated_environment({name: "unusual"}, OWN) == isolated_environment({}, OWN)


def test_the_tests_own_settings_are_kept() -> None:
    settings = {"CI": "true", "SWARMTUI_SIM_SEED": "7", STORE_VARIABLE: "containerd", "DOCKER_CONFIG": "/engine"}
    assert settings.items() <= isolated_environment(settings, OWN).items()


def test_the_path_begins_with_this_python_and_has_no_relative_entry() -> None:
    path = isolated_environment({"PATH": ".:/shims::bin"}, OWN)["PATH"]
    assert path == f"{os.path.dirname(sys.executable)}:/shims"


def test_only_pip_gets_the_users_settings_even_in_a_worker(monkeypatch: pytest.MonkeyPatch) -> None:
    shell = {"HOME": "/home/me", "PIP_CERT": "/ca.pem", "https_proxy": "http://127.0.0.1:3128"}
    controller = isolated_environment(shell, OWN)
    worker = isolated_environment(controller, OWN)
    assert shell.items().isdisjoint(worker.items())
    monkeypatch.setenv(SAVED_FOR_PIP, worker[SAVED_FOR_PIP])
    assert shell.items() <= pip_environment().items()


def test_a_test_starts_in_an_empty_directory_outside_any_project() -> None:
    assert os.listdir() == []
    assert suits_tests(Path.cwd())


@pytest.mark.parametrize("name", ["compose.yaml", ".swarmtui", ".git"])
def test_a_temporary_directory_inside_a_project_does_not_suit(tmp_path: Path, name: str) -> None:
    (tmp_path / "tmp").mkdir()
    assert suits_tests(tmp_path / "tmp")
    (tmp_path / name).touch()
    assert not suits_tests(tmp_path / "tmp")
