"""The client against a real one-node swarm, which also checks the fake engine."""

import time

import pytest

from swarmtui.docker_swarm.client import connect, filters
from swarmtui.docker_swarm.errors import SwarmRefused
from swarmtui.docker_swarm.logs import open_logs
from swarmtui.docker_swarm.poller import PollTiming
from swarmtui.objects.jobs import run_progress
from swarmtui.objects.matching import matches_spec
from tests.docker_swarm.fake_engine import fake_engine, write_context
from tests.docker_swarm.observing import observing
from tests.docker_swarm.real_swarm import wait_until

pytestmark = pytest.mark.slow

TIMING = PollTiming(interval_s=0.2, overdue_s=60)
MODES = ("replicated", "global", "replicated-job", "global-job")


def shape(value, path=""):
    """Return the path and type of every field."""
    items = (
        value.items() if isinstance(value, dict) else [("*", one) for one in value] if isinstance(value, list) else ()
    )
    return {(path, type(value).__name__)}.union(*(shape(item, f"{path}.{key}") for key, item in items))


async def responses(context):
    async with connect(context, write=True) as swarm:
        found = {path: await swarm.get(path) for path in ("/info", "/version", "/nodes")}
        found["services"] = await swarm.get("/services", {"status": "true"})
        found["events"] = await swarm.past_events(0, time.time() + 1000)
        found |= {mode: await swarm.get("/tasks", filters(service=[mode])) for mode in MODES}
        service, errors = await swarm.get_for_update("/services/global"), []
        rollback = {"version": str(service["Version"]["Index"]), "rollback": "previous"}
        for request in (
            lambda: swarm.get("/nodes/nosuch"),
            lambda: swarm.get("/tasks", filters(service=["nosuch"])),
            lambda: swarm.post("/services/global/update", {"version": "1"}, service["Spec"]),
            lambda: swarm.post("/services/global/update", rollback, service["Spec"]),
        ):
            with pytest.raises(SwarmRefused) as refusal:
                await request()
            errors.append((refusal.value.status, str(refusal.value).replace(service["ID"], "ID")))
        snapshot = await swarm.snapshot()
        services = {one.id: one for one in snapshot.services}
        assert all(task.service_spec_version == services[task.service_id].spec_version for task in snapshot.tasks)
        assert all(matches_spec(task, services[task.service_id]) for task in snapshot.tasks)
        tasks = {
            (one.service_name, one.slot, one.job_iteration, one.status.state, one.desired_state)
            for one in snapshot.tasks
        }
        return shape(found), errors, tasks


async def test_the_fake_engine_responds_like_docker(one_node_swarm):
    with fake_engine() as fake:
        write_context(one_node_swarm.config, "fake", fake.address)
        for mode in MODES:
            fake.add_service(mode, env=["A=b"], mode=mode)
            one_node_swarm.create_service(mode, "--mode", mode, "--env", "A=b")
        states = ("service", "ps", "--format", "{{.CurrentState}}", *MODES)
        wait_until(lambda: one_node_swarm.docker(*states).count("Running") == len(MODES), "the tasks")
        fake_shape, *fake_results = await responses("fake")
        real_shape, *real_results = await responses(one_node_swarm.context)
    assert fake_shape - real_shape == set()
    assert fake_results == real_results


async def test_updates_failures_and_jobs_become_events(one_node_swarm):
    real = one_node_swarm
    async with observing(real.context, TIMING) as seen:
        assert (seen[0].snapshot.quorum.leader.name, seen[0].snapshot.quorum.reachable) == ("n1", 1)
        real.create_service(
            "web", "--env", "KEY=hunter2", "--update-monitor", "1ms", "--cap-add", "NET_ADMIN", "--host", "db:192.0.2.9"
        )
        (task,) = (await seen.event("web.1 running on n1")).snapshot.tasks
        options = {"HostConfig.CapAdd": ["CAP_NET_ADMIN"], "HostConfig.ExtraHosts": ["db:192.0.2.9"]}
        assert task.spec.container_spec.engine_options == options
        real.docker("service", "update", "--detach", "--env-add", "KEY=hunter3", "web")
        await seen.event("service web: update completed")
        real.create_service("bad", "--restart-condition", "none", command="exit 3")
        await seen.event("bad.1 failed on n1: task: non-zero exit (3)")
        real.create_service("a-job", "--mode", "replicated-job", "--replicas", "2", command="true")
        for iteration in (1, 2):
            if iteration == 2:
                real.docker("service", "update", "--detach", "--force", "a-job")
            status = None
            while not (status and status.iteration == iteration and status.ended_at):
                snapshot = (await seen.next()).snapshot
                status = snapshot.services[0].job_status
            assert str(run_progress(snapshot.services[0], snapshot.tasks)) == "2/2 completed"
    assert "hunter" not in repr(seen)


@pytest.mark.parametrize("options", [[], ["--tty"]])
async def test_logs_are_read_whole_with_and_without_a_tty(one_node_swarm, options):
    id = one_node_swarm.create_service(
        "web", *options, command="printf '%040000d\\n' 0; echo oops >&2; exec sleep 1000"
    )
    async with observing(one_node_swarm.context, TIMING) as seen:
        followed = seen.follow(id)
        lines = [await followed.next(), await followed.next()]
        assert {(line.stream, line.text) for line in lines} == {(1, "0" * 40_000), (1 if options else 2, "oops")}
        for since, expected in ((0, lines), (time.time(), [])):
            async with open_logs(seen.swarm, "task", lines[0].task_id, since=since) as again:
                assert [line async for line in again] == expected
