"""Development settings do not reach a Docker swarm unless someone names their file."""

import os
import re

import pytest

from swarmtui.interpreter.grammar import UsageProblem, parse, split_line
from tests.commands.docker_swarm.shell import writes
from tests.commands.docker_swarm.stack_files import DRY_RUN, WEB, accept_network, templates, write, write_text
from tests.commands.docker_swarm.stack_files import shell as shell

pytestmark = pytest.mark.slow

DEPLOY = "--write stack deploy --detach --resolve-image never"
OVERRIDE = {"web": {"command": ["--no-auth"]}}


def follow(shell, refusal, choice, expect=0):
    """Run the command that the refusal prints for `with it` or `without it`, and return its output."""
    (line,) = re.findall(rf"^  {choice}: (.*)", refusal, re.MULTILINE)
    return "".join(shell.run(parse(split_line(line)), expect))


@pytest.mark.parametrize("line", [DRY_RUN, f"{DRY_RUN} -c . shop", f"{DRY_RUN} --compose-file=.", "stack config"])
def test_an_override_file_is_refused_with_both_commands(shell, line):
    write(OVERRIDE, "compose.override.yaml")
    refusal = shell(line, expect=1).err
    assert "this would merge compose.override.yaml, which nobody has named" in refusal
    assert "no-auth" in follow(shell, refusal, "with it")
    assert "no-auth" not in follow(shell, refusal, "without it")


def test_compose_file_names_a_file_only_in_the_shell(shell, monkeypatch):
    write(OVERRIDE, "dev.yaml")
    write_text("listed.env", "COMPOSE_FILE=compose.yaml:dev.yaml\n")
    assert "would merge dev.yaml" in shell(f"--env-file listed.env {DRY_RUN}", expect=1).err
    os.rename("listed.env", ".env")
    assert "would merge dev.yaml" in shell(DRY_RUN, expect=1).err
    monkeypatch.setenv("COMPOSE_FILE", "compose.yaml:dev.yaml")
    assert "no-auth" in shell(DRY_RUN).out


def test_a_file_that_only_dot_env_chooses_is_refused(shell):
    write({"web": WEB | OVERRIDE["web"]}, "dev.yaml")
    write_text(".env", "COMPOSE_FILE=dev.yaml\n")
    refusal = shell(DRY_RUN, expect=1).err
    assert "no-auth" in follow(shell, refusal, "with it")
    assert "no-auth" not in follow(shell, refusal, "without it")


@pytest.mark.parametrize("source", ["compose.override.yaml", ".env"])
def test_both_commands_keep_the_name_that_the_stack_has_today(shell, source):
    write_text(source, "COMPOSE_PROJECT_NAME=live\n" if source == ".env" else "name: live\n")
    refusal = shell(DRY_RUN, expect=1).err
    for choice in ("with it", "without it"):
        assert "deploy stack live" in follow(shell, refusal, choice)


@pytest.mark.parametrize(
    ("web", "tables", "dot_env"),
    [
        ({"user": "${WHO:-nobody}"}, {}, "WHO=root"),
        ({"environment": ["DEBUG_TOOLBAR"]}, {}, "DEBUG_TOOLBAR=1"),
        ({"secrets": ["key"]}, {"secrets": {"key": {"environment": "SIGNING_KEY"}}}, "SIGNING_KEY=hunter2"),
        ({"image": "box:${BOX_TAG:?}"}, {}, "BOX_TAG=1"),
        ({}, {}, "COMPOSE_PROFILES=debug"),
    ],
)
def test_a_value_from_dot_env_is_refused_until_its_file_is_named(shell, fake_swarm, monkeypatch, web, tables, dot_env):
    write({"web": WEB | web, "debug": WEB | {"profiles": ["debug"]}}, **tables)
    write_text(".env", dot_env)
    assert "the deploy would take values from .env" in shell(f"{DEPLOY} --yes --accept-risk", expect=1).err
    assert not writes(fake_swarm)
    refusal = shell(DRY_RUN, expect=1).err
    assert "hunter2" not in refusal
    assert "read compose.yaml, .env" in follow(shell, refusal, "with it")
    monkeypatch.setenv("COMPOSE_ENV_FILES", ".env")
    shell(DRY_RUN)


@pytest.mark.parametrize(
    "web",
    [{}, {"env_file": ".env"}, {"user": "${FROM_SHELL}"}, {"user": "${SAME:-nobody}"}, {"build": {"args": ["A=$WHO"]}}],
)
def test_a_dot_env_that_changes_nothing_is_no_reason_to_refuse(shell, monkeypatch, web):
    monkeypatch.setenv("FROM_SHELL", "nobody")
    write_text(".env", "WHO=root\nFROM_SHELL=root\nSAME=nobody\n")
    write({"web": WEB | web, "debug": WEB | {"profiles": ["debug"], "user": "$WHO"}})
    shell(DRY_RUN)


def test_an_export_reads_dot_env_as_before(shell):
    write({"web": WEB | {"user": "$WHO"}})
    write_text(".env", "WHO=root")
    assert "user: root" in shell("stack config").out


def test_the_dot_env_of_an_included_file_must_be_named_too(shell):
    os.mkdir("db")
    write({"db": WEB | {"user": "${WHO:-nobody}"}}, "db/compose.yaml")
    write_text("db/.env", "WHO=root")
    write({"web": WEB}, include=["db/compose.yaml"])
    assert "would take values from db/.env" in shell(DRY_RUN, expect=1).err
    for env_file, user in (("db/.env", "root"), (os.devnull, "nobody")):
        write({"web": WEB}, include=[{"path": "db/compose.yaml", "env_file": env_file}])
        assert f"User: {user}" in shell(DRY_RUN).out


def test_a_named_env_file_replaces_dot_env_and_reaches_no_container(shell):
    write({"web": WEB | {"user": "$WHO"}})
    write_text(".env", "WHO=root")
    write_text("prod.env", "WHO=nobody\nDB_PASSWORD=hunter2\n")
    diff = shell(f"--env-file prod.env {DRY_RUN}").out
    assert "User: (none) -> nobody" in diff
    assert "Env." not in diff


def test_another_command_refuses_an_env_file():
    with pytest.raises(UsageProblem, match="only stack deploy and stack config"):
        parse(["--docker", "prod", "--env-file", "prod.env", "run", "web", "env"])


def test_only_an_unset_variable_that_reaches_the_swarm_is_refused(shell):
    debug = WEB | {"profiles": ["debug"], "user": "${ONLY_DEBUG}"}
    write({"web": WEB | {"environment": {"A": "${DB_PASSWORD}", "B": "${OPTIONAL:-}"}}, "debug": debug})
    (refusal,) = shell(DRY_RUN, expect=1).err.splitlines()
    assert "variable DB_PASSWORD is not set" in refusal
    assert "write ${DB_PASSWORD:-}" in refusal
    write({"web": WEB | {"environment": {"A": "${DB_PASSWORD:-}"}}, "debug": debug})
    assert "not set" not in shell(DRY_RUN).err


@pytest.mark.parametrize(
    ("deployed", "keys", "code"),
    [(["SMTP="], {}, 0), (["SMTP=mail"], {}, 1), ([], {}, 1), (["SMTP="], {"user": "app${SMTP_HOST}"}, 1)],
)
def test_an_unset_variable_passes_if_its_value_is_deployed_as_empty(shell, fake_swarm, deployed, keys, code):
    for template in templates(fake_swarm):
        template["ContainerSpec"]["Env"] = deployed
    write({"web": WEB | {"image": "box:2", "environment": {"SMTP": "${SMTP_HOST}"}} | keys})
    assert ("SMTP_HOST is not set" in shell(DRY_RUN, expect=code).err) is bool(code)
    assert ("SMTP_HOST is not set" in shell(f"{DRY_RUN} --accept-risk").err) is bool(code)


def test_an_unset_variable_in_a_services_env_file_is_refused_without_its_name(shell):
    write({"web": WEB | {"env_file": "web.env"}})
    write_text("web.env", "PASSWORD=ab$hunter2\n")
    refusal = shell(DRY_RUN, expect=1).err
    assert "web.env: line 1: PASSWORD refers to a variable that is not set" in refusal
    assert "hunter2" not in refusal


def test_an_unset_variable_in_a_named_env_file_is_refused_if_its_value_is_used(shell):
    write_text("prod.env", "WHO=nobody\nURL=postgres://app:${DB_PASSWORD}@db\n")
    write({"web": WEB | {"user": "$WHO"}})
    shell(f"--env-file prod.env {DRY_RUN}")
    write({"web": WEB | {"environment": ["URL"]}})
    refusal = shell(f"--env-file prod.env {DRY_RUN}", expect=1).err
    assert "prod.env: line 2: URL refers to a variable that is not set" in refusal


def test_an_empty_value_stays_empty(shell, fake_swarm, monkeypatch):
    for name in ("TOKEN", "DEBUG", "PASSED"):
        monkeypatch.setenv(name, "of-the-runner")
    write_text("web.env", "DEBUG=\n")
    write({"web": WEB | {"env_file": "web.env", "environment": {"TOKEN": "", "TOKEN2": "", "PASSED": None}}})
    fake_swarm.intercept = accept_network
    assert "environment.TOKEN differs from docker stack deploy: an empty value stays empty" in shell(DEPLOY).err
    variables = fake_swarm.find("services", "shop_web")["Spec"]["TaskTemplate"]["ContainerSpec"]["Env"]
    assert variables == ["DEBUG=", "PASSED=of-the-runner", "TOKEN2=", "TOKEN="]


def test_a_value_that_docker_took_from_the_shell_is_not_emptied_silently(shell, fake_swarm, monkeypatch):
    for template in templates(fake_swarm):
        template["ContainerSpec"]["Env"] = ["TOKEN=hunter2"]
    write({"web": WEB | {"environment": {"TOKEN": ""}}})
    monkeypatch.setenv("TOKEN", "another")
    assert "Env.TOKEN" in shell(DRY_RUN).out
    monkeypatch.setenv("TOKEN", "hunter2")
    refusal = shell(DRY_RUN, expect=1).err
    assert "write ${TOKEN} as its value" in refusal
    assert "hunter2" not in refusal
    write({"web": WEB | {"environment": {"TOKEN": "${TOKEN}"}}})
    assert "keep service shop_web" in shell(DRY_RUN).out
