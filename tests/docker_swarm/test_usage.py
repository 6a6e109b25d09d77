"""When the sampler asks each engine, in virtual time."""

from contextlib import asynccontextmanager

import pytest
import trio

from swarmtui.commands.docker_swarm.dispatch import run_on_docker
from swarmtui.commands.framework.context import Context
from swarmtui.commands.framework.output import CollectedOutput, Listing, Note
from swarmtui.commands.framework.place import DockerTarget, Place
from swarmtui.console.live.swarm_link import USAGE_CALLS_MAX, USAGE_INTERVAL_S, USAGE_LOGIN_PAUSE_S
from swarmtui.docker_swarm import transport
from swarmtui.docker_swarm.client import connect
from swarmtui.docker_swarm.usage import ANSWER_LIMIT_S, RETRY_S, SamplingPace, UsageSampler
from swarmtui.interpreter.grammar import parse
from tests.docker_swarm.fake_containers import report_usage, samples
from tests.docker_swarm.virtual_connections import connect_virtually

pytestmark = pytest.mark.slow

CONSOLE_PACE = SamplingPace(USAGE_INTERVAL_S, USAGE_LOGIN_PAUSE_S, USAGE_CALLS_MAX)


@pytest.fixture
def measured_nodes(fake_nodes, nursery, monkeypatch):
    connect_virtually(fake_nodes, nursery, monkeypatch)
    for engine in fake_nodes:
        report_usage(engine)


@pytest.fixture
def sampling(measured_nodes):
    """Return a context manager that samples all tasks at the console's pace, and yields the sampler and the nodes."""

    @asynccontextmanager
    async def run(contexts):
        async with connect(contexts) as swarm:
            snapshot = await swarm.snapshot()
            sampler = UsageSampler(swarm, CONSOLE_PACE)
            sampler.watch(snapshot.tasks)
            async with trio.open_nursery() as nursery:
                nursery.start_soon(sampler.run)
                yield sampler, snapshot.nodes
                nursery.cancel_scope.cancel()

    return run


async def test_an_engine_gets_a_limited_number_of_calls_and_its_tasks_take_turns(
    fake_swarm, fake_nodes, sampling, virtual_time
):
    on_each_node = USAGE_CALLS_MAX + 5
    fake_swarm.add_service("web", 4 * on_each_node)
    async with sampling("n1") as (sampler, _):
        await trio.sleep(USAGE_INTERVAL_S / 2)
        for _ in range(4):
            assert 0 < samples(fake_nodes[0]).total() <= USAGE_CALLS_MAX
            fake_nodes[0].requests.clear()
            await trio.sleep(USAGE_INTERVAL_S)
        assert len(sampler.measurements) == on_each_node


async def test_a_silent_node_delays_no_other_and_is_measured_again_once_it_answers(
    fake_swarm, fake_nodes, sampling, virtual_time
):
    fake_swarm.add_service("web", 4)
    async with sampling("n1,n2,n3,n4") as (sampler, nodes):
        fake_nodes[3].hang()
        await trio.sleep(ANSWER_LIMIT_S / 2)
        assert len(sampler.measurements) == 3
        await trio.sleep(ANSWER_LIMIT_S)
        assert [gap.text for gap in sampler.find_gaps(nodes)] == ["no figures for n4: n4 does not respond"]
        fake_nodes[3].recover()
        await trio.sleep(RETRY_S + ANSWER_LIMIT_S)
        assert len(sampler.measurements) == 4
        assert not list(sampler.find_gaps(nodes))
        fake_nodes[3].hang()
        await trio.sleep(USAGE_INTERVAL_S + ANSWER_LIMIT_S)
        assert len(sampler.measurements) == 3


async def test_a_context_that_was_silent_at_the_start_is_used_once_it_answers(
    fake_swarm, fake_nodes, sampling, virtual_time
):
    fake_swarm.add_service("web", 4)
    fake_nodes[3].hang()
    async with sampling("n1,n2,n3,n4") as (sampler, nodes):
        await trio.sleep(2 * ANSWER_LIMIT_S)
        (gap,) = sampler.find_gaps(nodes)
        assert "there is no response from n4" in gap.text
        fake_nodes[3].recover()
        await trio.sleep(RETRY_S)
        assert len(sampler.measurements) == 4


async def test_a_failed_login_is_rarely_repeated(fake_swarm, fake_nodes, sampling, virtual_time, monkeypatch):
    fake_swarm.add_service("web", 4)
    monkeypatch.setattr(transport.Dialer, "needs_login", True)
    async with sampling("n1,n4"):
        fake_nodes[3].hang()
        await trio.sleep(6 * RETRY_S)
        assert samples(fake_nodes[3]).total() == 1


async def test_stats_follows_new_tasks_and_continues_without_a_leader(
    fake_swarm, fake_nodes, measured_nodes, virtual_time, tmp_path
):
    fake_swarm.add_service("web")
    out = CollectedOutput()
    context = Context(out=out, place=Place(None, tmp_path, {}, docker=DockerTarget("n1")), machine=None)
    parsed = parse(["stats"])

    def last_table():
        listings = [item for item in out.items if isinstance(item, Listing)]
        return [(row.values["Name"], row.values["CPUPerc"]) for row in listings[-1].rows]

    async with trio.open_nursery() as nursery:
        nursery.start_soon(run_on_docker, parsed.command, context, parsed.arguments)
        await trio.sleep(3)
        assert last_table() == [("web.1", "25.00%")]
        fake_swarm.add_service("api", 2)
        await trio.sleep(5)
        fake_nodes[0].lose_leader()
        await trio.sleep(5)
        assert last_table() == [("api.1", "25.00%"), ("api.2", "–"), ("web.1", "25.00%")]
        nursery.cancel_scope.cancel()
    unnamed, leaderless = (item.text for item in out.items if isinstance(item, Note))
    assert "add a context for n2" in unnamed
    assert "may be out of date: the swarm at n1 has no leader" in leaderless
