"""What a script reads from the commands that report progress: one field with a template, or the last JSON object."""

import json
import shlex

import pytest

from swarmtui.interpreter.grammar import parse
from swarmtui.interpreter.output_fields import output_fields
from tests.system.virtual.projects import compose, running
from tests.system.virtual.world import World, simulated

pytestmark = pytest.mark.slow

NEVER_HEALTHY = {"healthcheck": {"test": ["CMD", "false"], "interval": "1s", "start_period": "5m"}}


async def failed_result(world: World, line: str = "up -d") -> dict:
    result = await world.run(f"{line} --format json")
    assert result.code == 1, result.error
    return json.loads(result.out.splitlines()[-1])


@simulated
async def test_a_template_of_the_result_skips_the_progress_lines(world):
    compose(world, web={}, db={})
    assert await world.must("up --wait --format '{{.Healthy}} {{json .Failures}}'") == "true []\n"
    assert running(world) == ["db", "web"]
    compose(world, web={}, db={}, cache={})
    names = (await world.must("up -d --format '{{.Name}}'")).splitlines()
    assert "created cache" in names
    assert " is up: " in names[-1]
    assert await world.must("down --volumes --yes --format '{{.State}}'") == "down\ndeleted\n"


@simulated
async def test_a_field_that_no_line_has_stops_a_command_before_it_starts(world):
    compose(world, web={})
    error = await world.must_fail("up -d --format '{{.Helthy}}'", code=2)
    assert "unknown field .Helthy; available: Name, Cluster, State, Healthy" in error
    await world.must_fail("up -d --format '{{.Healthy.Word}}'", code=2)
    await world.must_fail("up -d --format '{{.text}}'", code=2)  # only the foreground shows the tasks' output
    assert "no line has all" in await world.must_fail("up --foreground --format '{{.Healthy}} {{.text}}'", code=2)
    assert not world.cluster_directory.exists()

    await world.must("up -d")
    tasks = world.running()
    for line in ("down", "down web", "stop", "restart web", "scale web=2", "stack deploy -c compose.yaml other"):
        await world.must_fail(f"{line} --format '{{{{.Healthy}}}}'", code=2)
    assert world.running() == tasks
    assert len(await world.rows("service ls")) == 1


@simulated
async def test_the_listed_fields_are_those_that_the_commands_print(world):
    compose(world, web={}, once={"command": "true"})
    lines = (
        "up -d",
        "scale web=2",
        "restart web",
        "service update --env-add A=1 web",
        "service rollback web",
        "stop web",
        "start web",
        "service create --name extra -- sleep infinity",
        "stack deploy -d -c compose.yaml other",
        "stack rm other",
        "down web",
        "down",
        "up --exit-code-from once",
    )
    for line in lines:
        parsed = parse(shlex.split(line))
        fields = output_fields(parsed.command, parsed.arguments, on_docker=False)
        output = await world.must(f"--format json {line}")
        printed = {frozenset(json.loads(row)) for row in output.splitlines()}
        assert printed <= set(map(frozenset, (fields.result, *fields.others))), line
        assert frozenset(fields.result) in printed or "--exit-code-from" in line, line


@pytest.mark.parametrize(
    ("service", "options", "reason"),
    [
        ({"command": "false"}, "", "exit"),
        ({"deploy": {"placement": {"constraints": ["node.labels.gpu==yes"]}}}, "", "constraint"),
        ({"secrets": ["password"]}, "", "password.txt"),
        (NEVER_HEALTHY, "--wait-timeout 5", "not healthy after 5 s: web"),
    ],
)
@simulated
async def test_the_last_object_says_why_up_has_failed(world, service, options, reason):
    compose(world, top={"secrets": {"password": {"file": "password.txt"}}}, db={})
    await world.must("up -d")
    compose(world, top={"secrets": {"password": {"file": "password.txt"}}}, db={}, web=service)
    result = await failed_result(world, f"up -d {options}")
    assert any(reason in failure for failure in result["Failures"]), result


@pytest.mark.parametrize(
    ("option", "state"),
    [("--exit-code-from test", "down"), ("--abort-on-container-exit", "down"), ("--attach test", "up")],
)
@simulated
async def test_a_foreground_up_that_cannot_start_ends_with_its_failures(world, option, state):
    compose(world, db=NEVER_HEALTHY, test={"command": "true", "depends_on": {"db": {"condition": "service_healthy"}}})
    result = await failed_result(world, f"up {option} --wait-timeout 5")
    timeout, consequence = result["Failures"]
    assert result["State"] == state
    assert timeout.startswith("not healthy after 5 s")
    assert ("still running" in timeout) is (state == "up")
    assert consequence.endswith("cannot start")


@pytest.mark.parametrize(("command", "failures"), [("true", []), ("false", ["test.1 exited with code 1"])])
@simulated
async def test_a_foreground_up_ends_with_the_failure_of_the_awaited_task(world, command, failures):
    compose(world, test={"command": command})
    result = await world.run("up --exit-code-from test --format json")
    assert result.code == len(failures)
    assert json.loads(result.out.splitlines()[-1])["Failures"][-1:] == failures


@simulated
async def test_a_refused_up_prints_only_its_error(world):
    world.write("compose.yaml", "services: [")
    result = await world.run("up -d --format json")
    assert (result.code, result.out) == (1, "")
