"""Who gets the logins in DOCKER_AUTH_CONFIG: the engine, the docker command, and `up` in place of a node."""

import base64
import json
import subprocess
import sys
from pathlib import Path

import pytest

from swarmtui.commands.local.images.early_pulls import images_to_pull_early
from swarmtui.commands.machine.docker_logins import with_variable_logins
from swarmtui.engine.registry_login import DOCKER_HUB, read_registry_login
from tests.objects.project_files import project
from tests.support.waiting import wait_for


def auths(logins: dict[str, str]) -> str:
    entries = {server: {"auth": base64.b64encode(login.encode()).decode()} for server, login in logins.items()}
    return json.dumps({"auths": entries})


def user_for(image: str, shell: dict[str, str]) -> str | None:
    header = read_registry_login(image, shell).header
    return json.loads(base64.urlsafe_b64decode(header))["username"] if header else None


def test_the_variable_overrides_the_settings_only_for_its_registries(tmp_path: Path) -> None:
    (tmp_path / "config.json").write_text(auths({"a.io": "file:x", "b.io": "file:x"}))
    variable = auths({"https://a.io/v2/": "variable:x", "docker.io": "hub:x"})
    shell = {"DOCKER_CONFIG": str(tmp_path), "DOCKER_AUTH_CONFIG": variable}
    assert [user_for(image, shell) for image in ("a.io/app", "b.io/app", "redis")] == ["variable", "file", "hub"]


@pytest.mark.parametrize("value", ["hunter2", "[]", '{"auths": 1}', '{"auths": {"a.io": {"auth": "hunter2"}}}'])
def test_an_invalid_value_is_reported_without_quoting_it(tmp_path: Path, value: str) -> None:
    (tmp_path / "config.json").write_text(auths({"a.io": "file:x"}))
    shell = {"DOCKER_CONFIG": str(tmp_path), "DOCKER_AUTH_CONFIG": value}
    assert user_for("a.io/app", shell) == "file"
    assert read_registry_login("a.io/app", shell).problem == "DOCKER_AUTH_CONFIG has no valid login"
    with with_variable_logins(shell) as environment:
        assert environment == shell


def test_docker_keeps_its_settings_and_gets_the_login_from_no_file(tmp_path: Path) -> None:
    (tmp_path / "config.json").write_text(json.dumps({"currentContext": "own", "credHelpers": {"b.io": "vault"}}))
    (tmp_path / "contexts").mkdir()
    (tmp_path / "contexts/meta").touch()
    password = "hunter2 %s $HOME '\\"
    shell = {"DOCKER_CONFIG": str(tmp_path), "DOCKER_AUTH_CONFIG": auths({"docker.io": f"me:{password}"})}
    with with_variable_logins(shell) as environment:
        settings = Path(environment["DOCKER_CONFIG"])
        config = json.loads((settings / "config.json").read_text())
        assert (config["currentContext"], config["credHelpers"]["b.io"]) == ("own", "vault")
        assert (settings / "contexts/meta").exists()
        helper = [f"docker-credential-{config['credHelpers'][DOCKER_HUB]}", "get"]
        answer = json.loads(subprocess.check_output(helper, input=DOCKER_HUB, env=environment, text=True))
        assert (answer["Username"], answer["Secret"]) == ("me", password)
        assert not any("hunter2" in path.read_text() for path in settings.parent.rglob("*") if path.is_file())
    assert not settings.parent.exists()
    assert (tmp_path / "contexts/meta").exists()


@pytest.mark.parametrize(
    ("own", "of_nodes", "expected"),
    [
        ({"a.io": "me:new"}, {"a.io": "me:old"}, {"a.io/web:latest"}),
        ({"a.io": "me:new"}, {}, {"a.io/web:latest"}),
        ({}, {"a.io": "me:old"}, {"a.io/web:latest"}),
        ({"a.io": "me:same"}, {"a.io": "me:same"}, set()),
    ],
)
def test_up_pulls_itself_if_the_nodes_have_another_login(
    own: dict[str, str], of_nodes: dict[str, str], expected: set[str]
) -> None:
    file = project("""
    services:
      web: {image: a.io/web}
      public: {image: redis}
      built: {image: a.io/built, build: .}
      local: {image: a.io/local, pull_policy: never}
    """)
    shells = ({"DOCKER_AUTH_CONFIG": auths(logins)} for logins in (own, of_nodes))
    assert images_to_pull_early(file, *shells) == expected


@pytest.mark.slow
def test_a_killed_command_leaves_no_copy_of_the_settings(tmp_path: Path) -> None:
    (tmp_path / "config.json").write_text(auths({"a.io": "file:x"}))
    shell = {"DOCKER_CONFIG": str(tmp_path), "DOCKER_AUTH_CONFIG": auths({"b.io": "variable:x"})}
    program = (
        "import os; from swarmtui.commands.machine.docker_logins import with_variable_logins\n"
        f"with with_variable_logins({shell!r}) as environment:\n"
        "    print(environment['DOCKER_CONFIG'], flush=True); os.kill(os.getpid(), 9)"
    )
    copy = Path(
        subprocess.run([sys.executable, "-c", program], capture_output=True, text=True, check=False).stdout.strip()
    )
    assert copy.name == "config"
    wait_for(lambda: not copy.parent.exists(), "the deletion")


FILE_LOGIN = {"auths": {"a.io": {"username": "file", "password": "x"}}}


@pytest.mark.parametrize(
    ("config", "expected"),
    [
        (FILE_LOGIN, "file"),
        ({"Auths": {"a.io": {"Username": "file", "Password": "x"}}}, "file"),
        ({"auths": {"https://a.io/v1/": {"username": "file", "password": "x"}}}, "file"),
        ({"auths": {"a.io": {"username": "file", "password": "x", "auth": "YXV0aDp4"}}}, "auth"),
        ({**FILE_LOGIN, "credsStore": "store"}, "store"),
        ({**FILE_LOGIN, "credsStore": "store", "credHelpers": {"a.io": "own"}}, "own"),
        ({**FILE_LOGIN, "credsStore": "store", "credHelpers": {"b.io": "own"}}, "store"),
        ({**FILE_LOGIN, "credsStore": "store", "credHelpers": {"a.io": ""}}, "file"),
        ({**FILE_LOGIN, "credsStore": "empty"}, None),
        ({**FILE_LOGIN, "credsStore": "missing"}, None),
        ({}, "default"),
    ],
)
def test_the_login_is_the_one_that_the_docker_command_would_use(tmp_path: Path, config: dict, expected: str) -> None:
    (tmp_path / "config.json").write_text(json.dumps(config))
    for name, user in {"store": "store", "own": "own", "secretservice": "default", "osxkeychain": "default"}.items():
        helper = tmp_path / f"docker-credential-{name}"
        helper.write_text(f"#!/bin/sh\necho '{json.dumps({'Username': user, 'Secret': 'x'})}'\n")
        helper.chmod(0o700)
    (tmp_path / "docker-credential-empty").write_text("#!/bin/sh\necho credentials not found; exit 1\n")
    (tmp_path / "docker-credential-empty").chmod(0o700)
    assert user_for("a.io/app", {"DOCKER_CONFIG": str(tmp_path), "PATH": str(tmp_path)}) == expected


@pytest.mark.parametrize("kind", ["identitytoken", "registrytoken"])
def test_a_token_is_passed_on(tmp_path: Path, kind: str) -> None:
    (tmp_path / "config.json").write_text(json.dumps({"auths": {"a.io": {kind: "token"}}}))
    header = read_registry_login("a.io/app", {"DOCKER_CONFIG": str(tmp_path)}).header
    assert json.loads(base64.urlsafe_b64decode(header))[kind] == "token"


def test_no_program_lies_in_the_temporary_directory_which_may_be_noexec(tmp_path: Path) -> None:
    shell = {"DOCKER_CONFIG": str(tmp_path), "DOCKER_AUTH_CONFIG": auths({"a.io": "me:x"})}
    with with_variable_logins(shell) as environment:
        directory = Path(environment["DOCKER_CONFIG"]).parent
        (helper,) = directory.glob("docker-credential-*")
        assert not helper.resolve().is_relative_to(directory.resolve())
