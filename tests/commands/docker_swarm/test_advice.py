"""With several contexts, advice leads through one that answers, and a locked manager is named."""

import re
import shlex

import pytest

from swarmtui.cli.main import main
from swarmtui.docker_swarm.client import connect
from swarmtui.interpreter.captured_run import run_captured_on_docker
from swarmtui.interpreter.compose_alternatives import COMMANDS as COMPOSE_COMMANDS
from swarmtui.interpreter.compose_alternatives import OPTIONS as COMPOSE_OPTIONS
from swarmtui.interpreter.grammar import COMPOSE_PROGRAMS, SYNONYMS, UsageProblem, parse
from tests.commands.docker_swarm.shell import Shell

pytestmark = pytest.mark.slow


@pytest.mark.parametrize(
    ("line", "advice", "code"),
    [
        ("node rm --force -y n1", "node rm --force n1", 1),
        ("service create --name a box sh -y 'a b'", "service create --name a box sh -y 'a b'", 1),
        ("service update --limit-cpu 2 web", "service update --limit-cpu 2 web", 1),
        ("service update web -- sleep 5", "service update web '--args=sleep 5'", 1),
        ("service update --network-add back web", "service update --network-add back web", 2),
        ("network ls", "network ls", 2),
    ],
)
def test_advice_avoids_a_dead_manager_and_keeps_the_arguments(fake_nodes, capfd, line, advice, code):
    fake_nodes[0].disconnect()
    assert main(["--docker", "n1,n2", "--write", *shlex.split(line)]) == code
    assert f"use: docker --context n2 {advice}" in capfd.readouterr().err


async def test_the_console_advises_the_context_that_it_uses(fake_nodes):
    fake_nodes[0].disconnect()
    async with connect("n1,n2") as swarm:
        for line in ("node rm n1", "network ls"):
            assert f"docker --context n2 {line}" in (await run_captured_on_docker(swarm, line.split())).error


def test_no_context_is_advised_if_none_answers(fake_nodes, monkeypatch):
    for node in fake_nodes:
        node.disconnect()
    assert "docker --context CONTEXT node rm n1" in Shell("n1,n2", monkeypatch)("node rm n1", expect=1).err


def test_advice_does_not_repeat_a_credential(shell):
    error = shell("service create --name a -e MODE=fast -e PASSWORD=hunter2 box", expect=1).err
    assert 'MODE="${HIDDEN_1?}"' in error
    assert "fast" not in error
    assert "hunter2" not in error


def test_a_locked_manager_is_named_with_and_without_a_leader(fake_nodes, monkeypatch):
    fake_nodes[0].swarm_info = {"LocalNodeState": "locked", "ControlAvailable": False}
    advice = "n1 is locked; unlock it with: docker --context n1 swarm unlock"
    shell = Shell("n1,n2,n4", monkeypatch)
    (note,) = shell("status").err.splitlines()  # the worker n4 needs none
    assert advice in note
    fake_nodes[1].lose_leader()
    assert advice in shell("status").out
    assert advice in shell("node ls", expect=4).err


@pytest.mark.parametrize(
    "line",
    [
        *COMPOSE_COMMANDS,
        *SYNONYMS,
        *COMPOSE_PROGRAMS,
        *(f"{verb} {flag}" for verb, options in COMPOSE_OPTIONS.items() for flag in " ".join(options).split()),
        "kill -9 web",
    ],
)
def test_a_usage_error_advises_no_command_for_the_local_cluster(line):
    with pytest.raises(UsageProblem) as problem:
        parse(["--docker", "prod", *line.split()])
    advice = str(problem.value).rpartition(" See '")[0]
    assert not re.search("swarmtui (?!--docker prod )", advice)


@pytest.mark.parametrize(
    ("line", "advice"),
    [
        ("wait migrate", "with: swarmtui --docker prod service ps SERVICE."),
        ("volumes", "run docker volume on that node"),
        ("volume rm data", "run docker volume on that node"),
        ("swarm join-token worker", "use: docker --context prod swarm join-token worker."),
    ],
)
def test_a_command_that_only_docker_has_gets_advice_for_the_swarm(line, advice):
    with pytest.raises(UsageProblem) as problem:
        parse(["--docker", "prod", *line.split()])
    assert advice in str(problem.value)
