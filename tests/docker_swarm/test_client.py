"""Connecting, the read-only guard and errors, against the fake engine."""

import json
import os
import time

import pytest
import trio
import trio.testing

from swarmtui.docker_swarm import engine, transport
from swarmtui.docker_swarm.client import DockerSwarm, connect
from swarmtui.docker_swarm.errors import (
    ChangeUnconfirmed,
    NoSwarmLeader,
    NotAManager,
    ReadOnly,
    SwarmError,
    SwarmRefused,
    SwarmUnreachable,
    WrongSwarm,
)
from swarmtui.docker_swarm.transport import docker_invocation
from tests.docker_swarm.fake_engine import NO_LEADER, fake_engine, write_context
from tests.docker_swarm.observing import docker_children


async def test_requests_share_one_connection_at_the_engines_version(fake_swarm):
    fake_swarm.api_version = "1.99"
    async with connect("prod") as swarm:
        await swarm.snapshot()
        assert len(docker_children()) == 1
        assert [one.version for one in fake_swarm.requests if one.path != "/_ping"] == ["", "1.99", "1.99", "1.99"]
        assert "older than the engine of prod (API 1.99)" in await swarm.client_warning()
        fake_swarm.api_version = "1.41"
        await swarm.ping()
        assert await swarm.client_warning() == ""
        fake_swarm.api_version = "1.40"
        with pytest.raises(SwarmError, match=r"20\.10 or later"):
            await swarm.ping()
    with pytest.raises(SwarmError, match=r"20\.10 or later"):
        await DockerSwarm("prod").open()
    assert not docker_children()


async def test_only_the_first_connection_keeps_the_terminal(fake_swarm):
    async with connect("prod") as swarm, swarm.stream("/events"):
        assert sorted(os.getsid(child.pid) == os.getsid(0) for child in docker_children()) == [False, True]


async def test_a_slow_login_does_not_hide_a_difference_of_the_clocks(fake_swarm, monkeypatch):
    real_time = time.time
    start_process = transport.Dialer.start_process

    async def start_a_minute_later(*arguments):
        monkeypatch.setattr(time, "time", real_time)
        return await start_process(*arguments)

    monkeypatch.setattr(transport.Dialer, "start_process", start_a_minute_later)
    monkeypatch.setattr(time, "time", lambda: real_time() - 60)
    fake_swarm.clock_ahead_s = -600
    async with connect("prod") as swarm:
        assert swarm.info.clock_ahead_s == pytest.approx(-600, abs=30)


async def test_cancelling_leaves_no_process(fake_swarm):
    fake_swarm.hang()
    async with trio.open_nursery() as nursery:
        nursery.start_soon(DockerSwarm("prod").open)
        while not fake_swarm.requests:
            await trio.sleep(0.01)
        nursery.cancel_scope.cancel()
    assert not docker_children()


async def test_docker_variables_and_the_current_context_do_not_override_the_named_context(fake_swarm, monkeypatch):
    with fake_engine() as other:
        write_context(fake_swarm.config, "other", other.address)
        (fake_swarm.config / "config.json").write_text('{"currentContext": "other"}')
        monkeypatch.setenv("DOCKER_HOST", other.address)
        monkeypatch.setenv("DOCKER_CONTEXT", "other")
        async with connect("prod") as swarm:
            await swarm.snapshot()
        with pytest.raises(SwarmUnreachable, match="invalid Docker context name ''"):
            await DockerSwarm("").open()
        assert not other.requests


async def test_the_default_context_is_the_one_that_docker_lists(fake_swarm, monkeypatch):
    monkeypatch.setenv("DOCKER_HOST", fake_swarm.address)
    monkeypatch.setenv("DOCKER_CONTEXT", "other")
    assert docker_invocation("default")[1]["DOCKER_HOST"] == fake_swarm.address
    async with connect("default") as swarm:
        assert swarm.cluster_id == fake_swarm.cluster_id


async def test_connection_errors_name_their_cause(fake_swarm, monkeypatch, tmp_path):
    with pytest.raises(SwarmUnreachable, match="the Docker context typo does not exist"):
        await DockerSwarm("typo").open()
    fake_swarm.socket.unlink()
    with pytest.raises(SwarmUnreachable, match=r"^cannot reach prod: .*d\.sock.*$"):
        await DockerSwarm("prod").open()
    monkeypatch.setenv("PATH", str(tmp_path))
    with pytest.raises(SwarmUnreachable, match="docker command: it is not installed"):
        await DockerSwarm("prod").open()
    assert not docker_children()


async def test_an_engine_that_is_not_a_manager_is_rejected_with_the_reason(fake_swarm):
    async with connect("prod") as swarm:
        for state, error, text in [
            ("inactive", NotAManager, "not part of a swarm"),
            ("locked", NotAManager, "swarm unlock"),
            ("active", NotAManager, "worker node.*192.0.2.3"),
            ("error", NotAManager, "certificate expired"),
            ("pending", NoSwarmLeader, "still connecting"),
        ]:
            fake_swarm.swarm_info = {"LocalNodeState": state, "ControlAvailable": False, "Error": "certificate expired"}
            with pytest.raises(error, match=text):
                await swarm.verify()


async def test_refused_requests_are_never_sent(fake_swarm):
    async with connect("prod") as swarm:
        fake_swarm.requests.clear()
        for attempt in (swarm.post, swarm.delete, swarm.get_for_update):
            with pytest.raises(ReadOnly, match="--write"):
                await attempt("/services/web")
        with pytest.raises(ReadOnly, match="--write"):
            async with swarm.docker_command():
                pass
        for path in ("/swarm", "/swarm/unlockkey", "/services/../swarm", "//swarm", "/v1.41/swarm"):
            with pytest.raises(SwarmError, match="does not request"):
                await swarm.get(path)
        assert not fake_swarm.requests


async def test_no_write_reaches_another_swarm(fake_swarm):
    async with connect("prod", write=True) as swarm:
        with fake_engine() as other:
            other.cluster_id = "other"
            write_context(fake_swarm.config, "prod", other.address)
            with pytest.raises(WrongSwarm):
                async with swarm.docker_command():
                    pass
        fake_swarm.cluster_id = "new"
        with pytest.raises(WrongSwarm):
            await swarm.delete("/services/web")
    assert {one.method for one in fake_swarm.requests} <= {"GET", "HEAD"}


@pytest.mark.parametrize("fault", ["disconnect", "no leader"])
async def test_an_unconfirmed_write_is_unknown_and_not_repeated(fake_swarm, fault):
    fail = fake_swarm.disconnect if fault == "disconnect" else lambda: (500, {"message": NO_LEADER})
    fake_swarm.intercept = lambda request: fail() if request.method == "DELETE" else None
    async with connect("prod", write=True) as swarm:
        with pytest.raises(ChangeUnconfirmed):
            await swarm.delete("/services/web")
    assert [one.method for one in fake_swarm.requests].count("DELETE") == 1


async def test_invalid_or_late_responses_raise_swarm_errors(fake_swarm, monkeypatch):
    async with connect("prod") as swarm:
        for response, text in [
            ((200, b"<html>"), "valid Engine API"),
            ((200, {}), "valid Engine API"),
            ((403, b"no"), "403"),
        ]:
            fake_swarm.intercept = lambda _, response=response: response
            with pytest.raises(SwarmError, match=text):
                await swarm.snapshot()
        monkeypatch.setattr(engine, "RESPONSE_LIMIT_S", 0.05)
        fake_swarm.hang()
        with pytest.raises(SwarmUnreachable, match="prod does not respond"):
            await swarm.snapshot()


async def test_a_request_that_queues_too_long_during_an_election_reports_an_outage(fake_swarm, monkeypatch):
    monkeypatch.setattr(engine, "REQUEST_CONNECTIONS_MAX", 1)
    async with connect("prod") as swarm, trio.open_nursery() as nursery:
        fake_swarm.lose_leader(hang=True)
        nursery.start_soon(swarm.nodes)
        await trio.testing.wait_all_tasks_blocked()
        monkeypatch.setattr(engine, "RESPONSE_LIMIT_S", 0.05)
        with pytest.raises(SwarmUnreachable, match="prod is slow to respond"):
            await swarm.ping()
        nursery.cancel_scope.cancel()


async def test_secret_values_do_not_leave_the_client(fake_swarm):
    service = fake_swarm.add_service("web", env=["PASSWORD=hunter2", "SAME=hunter0"])
    async with connect("prod", write=True) as swarm:
        spec = (await swarm.get_for_update("/services/web"))["Spec"]
        spec["TaskTemplate"]["ContainerSpec"]["Env"][0] = 'PASSWORD=a"hunter3'
        spec["TaskTemplate"]["ContainerSpec"]["Args"] = ["join --token SWMTKN-1-hunter4-hunter5"]
        spec["TaskTemplate"]["LogDriver"] = {"Options": {"splunk-token": "hunter6", "max-size": "1m"}}
        await swarm.post("/services/web/update", {"version": str(service["Version"]["Index"])}, spec)
        error = r'expanding env "PASSWORD=a\"hunter3"'
        fake_swarm.set_task(fake_swarm.tasks_of("web")[-1], "rejected", error)
        snapshot, shown = await swarm.snapshot(), json.dumps([await swarm.get("/services"), await swarm.get("/tasks")])
        fake_swarm.intercept = lambda request: (400, {"message": error}) if request.body else None
        with pytest.raises(SwarmRefused, match="PASSWORD=<hidden") as refusal:
            await swarm.post("/services/web/update", None, spec)
    assert "hunter" not in f"{snapshot} {shown} {refusal.value}"
    assert '"max-size": "1m"' in shown
    (web,) = snapshot.services
    new, old = (set(one.task_template.container_spec.env) for one in (web.spec, web.previous_spec))
    assert [entry.partition("=")[0] for entry in new - old] == ["PASSWORD"]


async def test_a_snapshot_tolerates_a_service_removed_between_requests(fake_swarm):
    ids = [fake_swarm.add_service(name)["ID"] for name in ("web", "db")]
    fake_swarm.intercept = lambda request: fake_swarm.remove_service("db") if "filters" in request.query else None
    async with connect("prod") as swarm:
        assert [task.name for task in (await swarm.snapshot(ids)).tasks] == ["web.1"]


@pytest.mark.slow
async def test_streams_share_their_attempts_at_a_failing_context(fake_swarm, monkeypatch):
    monkeypatch.setattr(transport, "RETRY_S", 1000)
    fake_swarm.disconnect()
    failing = engine.SwarmEngine("prod")

    async def fail_to_follow():
        with pytest.raises(SwarmUnreachable, match="cannot reach prod"):
            async with failing.stream("/events"):
                pass

    await fail_to_follow()
    async with trio.open_nursery() as nursery:
        for _ in range(5):
            nursery.start_soon(fail_to_follow)
    assert failing.dials == 2


@pytest.mark.slow
async def test_a_probe_connects_only_once_while_a_stream_is_open(fake_swarm, monkeypatch):
    """Otherwise the manager in use would lose each search on a slow link, although it works."""
    monkeypatch.setattr(engine, "STREAM_REUSE_S", 1000)
    async with connect("prod") as swarm, swarm.stream("/events"):
        current = await swarm.verify()
        earlier_dials = current.dials
        await current.ping(skips_queue=True)
        await current.fetch_cluster(skips_queue=True)
        assert current.dials == earlier_dials + 1
