"""Commands on a swarm whose old managers n1 and n2 have returned after a recovery on n3."""

import pytest
import trio

from swarmtui.docker_swarm import failover, split_check
from swarmtui.docker_swarm.client import connect
from swarmtui.interpreter.captured_run import run_captured_on_docker
from tests.commands.docker_swarm.shell import Shell, writes
from tests.docker_swarm.fake_engine import force_new_cluster
from tests.support.waiting import FOREVER_S, PATIENCE_S

pytestmark = pytest.mark.slow

BOTH_SIDES = "at n1,n2 the leader is n1 (managers: n1, n2, n3), but at n3 the leader is n3 (managers: n3)"


@pytest.fixture
def shell(fake_swarm, fake_nodes, monkeypatch):
    monkeypatch.setattr(split_check, "SPLIT_CHECK_LIMIT_S", 60)  # for a busy machine
    monkeypatch.setattr(failover, "OPEN_GRACE_S", 60)
    fake_swarm.add_service("web")
    return Shell("n1,n2,n3,n4", monkeypatch)


def listings(engine):
    return sum(request.path == "/nodes" for request in engine.requests)


def test_reads_name_both_sides_and_succeed(shell, fake_swarm, fake_nodes):
    fake_swarm.kill_node("n3")
    force_new_cluster(fake_nodes[2])
    (status,) = shell("status --format json").json
    split, *others = status["problems"]
    assert (status["headline"], split["kind"]) == ("SPLIT", "split")
    assert split["next_step"].endswith("swarmtui --docker n1,n2 status && swarmtui --docker n3 status")
    assert {problem["next_step"] for problem in others} == {"choose a side first"}
    assert BOTH_SIDES in shell("status").out
    assert f"{BOTH_SIDES}; using n1" in shell("service ls").err


@pytest.mark.parametrize("line", ["scale -d web=2", "service update -d --image box:2 web", "exec web true"])
def test_a_change_is_refused_before_its_question(shell, fake_nodes, line):
    force_new_cluster(fake_nodes[2])
    shell.on_terminal(lambda: True)
    assert BOTH_SIDES in shell(f"--write {line}", expect=1).err
    assert not shell.questions
    assert not any(map(writes, fake_nodes))


@pytest.mark.parametrize("contexts", ["n3,n4", "n1,n2"])
def test_either_side_alone_can_be_changed(shell, fake_nodes, monkeypatch, contexts):
    force_new_cluster(fake_nodes[2])
    Shell(contexts, monkeypatch)("--write scale -d web=2")


def test_a_side_that_returns_during_the_question_stops_the_change(shell, fake_nodes):
    n3 = fake_nodes[2]
    force_new_cluster(n3)
    n3.disconnect()
    shell.on_terminal(lambda: n3.recover() or True)
    assert BOTH_SIDES in shell("--write scale -d web=2", expect=1).err
    assert not any(map(writes, fake_nodes))


async def test_each_change_from_a_console_checks_again(shell, fake_nodes):
    n3 = fake_nodes[2]
    async with connect("n1,n2,n3", write=True) as swarm:
        assert list(map(listings, fake_nodes)) == [1, 1, 1, 0]
        force_new_cluster(n3)
        assert BOTH_SIDES in (await run_captured_on_docker(swarm, ["service", "scale", "web=2"])).error
        n3.disconnect()
        assert (await run_captured_on_docker(swarm, ["service", "scale", "web=2"])).question


async def test_one_conflicting_answer_is_no_split(shell, fake_swarm, fake_nodes):
    n3 = fake_nodes[2]
    force_new_cluster(n3)

    def agree_the_second_time(request):
        if listings(n3) > 1:
            n3.nodes = fake_swarm.nodes

    n3.intercept = agree_the_second_time
    async with connect("n1,n3") as swarm:
        assert (listings(n3), swarm.sides) == (2, ())


async def test_a_context_that_returns_in_another_swarm_is_no_side(shell, fake_nodes):
    async with connect("n1,n3") as swarm:
        force_new_cluster(fake_nodes[2])
        fake_nodes[2].cluster_id = "other"
        await swarm.check_for_split()
        assert not swarm.sides


async def test_a_silent_manager_neither_hides_a_split_nor_delays_it_for_long(fake_nodes, monkeypatch):
    monkeypatch.setattr("swarmtui.docker_swarm.engine.RESPONSE_LIMIT_S", FOREVER_S)
    n1, _, n3, _ = fake_nodes
    force_new_cluster(n3)
    n1.intercept = lambda request: n1.hang() if request.path == "/nodes" else None
    with trio.fail_after(PATIENCE_S):
        async with connect("n2,n1,n3") as swarm:
            assert [side.name for side in swarm.sides] == ["n2", "n3"]
