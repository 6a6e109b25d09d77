"""Every changing command ends with a true message, at whichever of its requests the manager goes silent.

The product's time limits are the real ones. Its clock runs faster once the manager is silent.
"""

import io
import itertools
import json
from contextlib import ExitStack
from functools import partial

import pytest
import trio
import trio.testing

from swarmtui.cli import run_command
from swarmtui.commands.framework.command import Risk
from swarmtui.commands.registry import REGISTRY
from swarmtui.docker_swarm import relay
from swarmtui.interpreter.grammar import parse
from swarmtui.interpreter.terminal import Terminal
from tests.commands.docker_swarm.shell import Shell, writes
from tests.docker_swarm.fake_engine import fake_engine
from tests.docker_swarm.ssh_server import ssh_server

DEPLOY = "stack deploy --prune --resolve-image never"
EXEC = "exec --detach solo true"
RUN = "run solo true"
CHANGES = [
    DEPLOY,
    EXEC,
    RUN,
    "stack rm shop",
    "service scale solo=2",
    "scale solo=2",
    "service update --label-add tier=web solo",
    "service update --env-add MODE=new solo",
    "service rollback solo",
    "service rm solo",
    "restart solo",
    "drain n2",
    "activate n4",
    "node update --label-add zone=a n2",
    "node promote n4",
    "node demote n2",
]
COMPOSE = """
name: shop
services:
  web: {image: app, deploy: {replicas: 1}}
  api: {image: app, secrets: [token]}
secrets:
  token: {environment: HOME}
"""
SILENT_CLOCK_RATE = 100
WAIT_STEPS_MAX = 8  # of the requests after the last change, which repeat until the wait ends
END_LIMIT_S = 600  # by the product's clock


@pytest.fixture(autouse=True)
def project(fake_swarm, tmp_path, monkeypatch):
    (tmp_path / "compose.yaml").write_text(COMPOSE)
    monkeypatch.chdir(tmp_path)


def populate(engine):
    worker = engine.add_node("n4")
    engine.update_node(worker, worker["Spec"] | {"Availability": "drain"})
    for name in ("shop_web", "shop_old"):
        engine.add_service(name, stack="shop")
    solo = engine.add_service("solo")
    engine.update_service(solo, solo["Spec"] | {"Labels": {"release": "2"}}, False)


def answer_for_docker(engine, request):
    """Answer the requests of `stack deploy`, `exec` and `run` that the fake engine lacks."""
    if request.path == "/services/create" and request.body["Name"].startswith("solo-run-"):
        one_off = engine.add_service(request.body["Name"])
        engine.set_task(engine.tasks_of(one_off["ID"])[0], "complete")
        return 201, {"ID": one_off["ID"]}
    if request.path == "/services/create":
        return 201, {"ID": engine.add_service(request.body["Name"], stack="shop")["ID"]}
    if request.path.endswith("/create") or request.path.startswith(("/containers/", "/exec/")):
        return 201, {"Id": "new"}
    if request.path == "/secrets":
        return 200, [{"ID": "new", "Spec": sent.body} for sent in writes(engine) if sent.path == "/secrets/create"]
    return None


class ProgramMachine:
    async def run_program(self, argv, environment, grace_s, **_):
        return (await trio.run_process(argv, env=environment, check=False)).returncode


def run_until_silent(line, is_last_request, *, over_ssh):
    """Run a command, check how it ends, and return the requests up to the silence, or [] if it ended before that."""
    with ExitStack() as stack:
        engine = stack.enter_context(fake_engine())
        patch = stack.enter_context(pytest.MonkeyPatch.context())
        patch.setenv("DOCKER_CONFIG", str(engine.config))
        populate(engine)
        go_silent = stack.enter_context(ssh_server(engine)).drop_packets if over_ssh else engine.hang
        clock = trio.testing.MockClock(rate=1)
        received = []

        def intercept(token, request):
            if not received and is_last_request(engine.requests):
                received.extend(engine.requests)
                go_silent()
                token.run_sync_soon(setattr, clock, "rate", SILENT_CLOCK_RATE)
            return answer_for_docker(engine, request)

        async def execute(*arguments, execute=run_command.execute):
            engine.intercept = partial(intercept, trio.lowlevel.current_trio_token())
            with trio.fail_after(END_LIMIT_S):
                await execute(*arguments)

        patch.setattr(run_command, "execute", execute)
        patch.setattr(trio, "run", partial(trio.run, clock=clock))
        parsed = parse(["--docker", "remote" if over_ssh else "prod", "--write", *line.split()])
        output = io.StringIO()
        code = run_command.run(parsed, Terminal(output, output, parsed.format, False, 200), ProgramMachine())
    if received:
        check_ending(line, received, code, output.getvalue())
    else:
        assert code == 0, output.getvalue()
    return received


def is_change(request):
    return request.method not in ("GET", "HEAD")


def check_ending(line, requests, code, output):
    details = f"silent at request {len(requests)}, {requests[-1].path}: {output}"
    has_changed = any(map(is_change, requests))
    if line == RUN and "its service could not be removed" in output:
        assert code == 0, details  # the command's own, which is known by then
    elif is_change(requests[-1]):
        assert code == 3, details
    elif has_changed:
        assert code in (3, 4), details
    else:
        assert code == 4, details
        assert "partly" not in output, details
        assert "may or may not" not in output, details
    if line == DEPLOY and has_changed:
        assert "may be partly deployed" in output or "was deployed, but" in output, details


def test_the_table_has_every_changing_command():
    changing = {command.name for command in REGISTRY.values() if command.on_docker and command.risk is not Risk.READ}
    assert {parse(line.split()).name for line in CHANGES} == changing


@pytest.mark.release
@pytest.mark.parametrize("line", CHANGES)
def test_the_packets_are_dropped_at_each_request(line):
    changing_steps = []
    for step in itertools.count(1):
        requests = run_until_silent(line, lambda requests, step=step: len(requests) == step, over_ssh=True)
        if not requests:
            break
        if is_change(requests[-1]):
            changing_steps.append(step)
        if changing_steps and step > changing_steps[-1] + WAIT_STEPS_MAX:
            break
    assert changing_steps


@pytest.mark.slow
@pytest.mark.parametrize("path", ["/secrets/create", "/services/create"])
def test_a_deploy_ends_if_its_manager_goes_silent_during_a_change(path):
    assert run_until_silent(DEPLOY, lambda requests: requests[-1].path == path, over_ssh=False)


@pytest.mark.slow
def test_a_deploy_whose_first_change_is_refused_is_not_partly_deployed(shell, fake_swarm):
    fake_swarm.intercept = lambda request: (403, {"message": "denied"}) if is_change(request) else None
    assert shell(f"--write {DEPLOY}", expect=1).err.endswith("denied; no service was changed\n")


@pytest.mark.slow
@pytest.mark.parametrize("path", ["/secrets/create", "/networks/create", "/services/create"])
def test_a_deploy_ends_with_its_result_whichever_change_docker_rejects(shell, fake_swarm, path):
    def reject(request):
        if request.path == path:
            return 400, {"message": "no such thing"}
        return answer_for_docker(fake_swarm, request)

    fake_swarm.intercept = reject
    result = json.loads(shell(f"--write {DEPLOY} --format json", expect=1).out.splitlines()[-1])
    assert result["Healthy"] is False
    assert "no such thing" in result["Problems"][0]["cause"]


@pytest.mark.slow
def test_a_slow_deploy_goes_on_while_its_manager_answers(fake_swarm, monkeypatch):
    clock = trio.testing.MockClock(rate=1)
    monkeypatch.setattr(trio, "run", partial(trio.run, clock=clock))
    monkeypatch.setattr(relay, "PING_INTERVAL_S", 0.05)

    def answer_late(request):
        fake_swarm.changed.notify_all()
        if request.path == "/networks/create":
            for _ in range(4):
                count = len(fake_swarm.requests)
                fake_swarm.changed.wait_for(lambda count=count: len(fake_swarm.requests) > count + 1)
                clock.jump(relay.SILENCE_LIMIT_S / 3)
        return answer_for_docker(fake_swarm, request)

    fake_swarm.intercept = answer_late
    assert "Creating service shop_api" in Shell("prod", monkeypatch)(f"--write {DEPLOY} --detach").out
    assert clock.current_time() > relay.SILENCE_LIMIT_S
