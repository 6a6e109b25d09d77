"""A drain, an update and a change of membership finish although the leader fails at some step of them."""

from functools import partial

import pytest
import trio

from swarmtui.objects.records import Node, Service
from tests.system.virtual.world import World, simulate

pytestmark = pytest.mark.slow

PROJECT = """
services:
  web:
    command: sleep infinity
    restart: always
    deploy:
      replicas: 3
      update_config: {monitor: 1s}
      placement: {constraints: [node.role == worker, node.hostname != n8]}
"""
FINISH_LIMIT_S = 20


def voters(world: World) -> set[str]:
    core = world.nodes[world.leader].node.answers.manager.consensus.core
    return {core.name(member) for member in core.members.current.voter_ids}


def is_drained(world: World) -> bool:
    return [task.node for task in world.running()] == ["n7"] * 3


def is_updated(world: World) -> bool:
    status = world.store.by_name(Service, "web").update_status
    versions = [task.environment.get("VERSION") for task in world.running()]
    return versions == ["2"] * 3 and status.state == "completed" and len(world.tasks) == 6


def is_promoted(world: World) -> bool:
    return "n8" in voters(world) and world.nodes["n8"].store is not None


def is_demoted(world: World) -> bool:
    record = world.store.by_name(Node, "n5")
    return "n5" not in voters(world) and world.nodes["n5"].store is None and record.role == "worker"


WORK = {
    "drain": ("node update --availability drain n6", is_drained),
    "update": ("service update --env-add VERSION=2 web", is_updated),
    "promotion": ("node promote n8", is_promoted),
    "demotion": ("node demote n5", is_demoted),
}


async def interrupt(world: World, work: str, fault: str, entries: int) -> bool:
    """Make the leader fail once it has appended so many entries of the work. Return False if there are fewer."""
    line, is_finished = WORK[work]
    world.write("compose.yaml", PROJECT)
    await world.must("up -d --managers 5 --workers 3")
    await world.lead("n1")
    leader = world.nodes["n1"]
    log = leader.node.answers.manager.consensus.core.log
    last = log.last + entries
    reached = trio.Event()

    def hold_leader(data: bytes) -> None:
        if log.last >= last and not reached.is_set():
            leader.process.pause()
            reached.set()

    leader.process.on_send = hold_leader
    command = world.start(line)
    await world.until(lambda: reached.is_set() or is_finished(world), FINISH_LIMIT_S, f"the {work}")
    if not reached.is_set():
        return False
    await world.must(f"{fault} n1")
    result = await command.wait()
    assert result.code == 0, result.error
    await world.until(lambda: world.leader and is_finished(world), FINISH_LIMIT_S, f"the {work}")
    await world.must("heal")
    await trio.sleep(2)
    assert is_finished(world)
    return True


@pytest.mark.parametrize(
    ("work", "fault", "entries"),
    [("drain", "kill", 2), ("update", "pause", 6), ("promotion", "kill", 3), ("demotion", "pause", 2)],
)
def test_work_finishes_under_the_next_leader(work, fault, entries):
    assert simulate(lambda world: interrupt(world, work, fault, entries))


@pytest.mark.soak
@pytest.mark.parametrize("fault", ["kill", "pause"])
@pytest.mark.parametrize("work", WORK)
def test_work_finishes_whichever_entry_is_the_leaders_last(work, fault):
    entries = 1
    while simulate(partial(interrupt, work=work, fault=fault, entries=entries), seed=entries):
        entries += 1
    assert entries > 2
