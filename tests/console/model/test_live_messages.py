"""In random runs on the virtual cluster, the live diagram agrees with what the nodes really sent and received."""

import random
import time

import pytest
import trio

from swarmtui.console.model.exchange import Delivery
from swarmtui.console.model.messages.rows import RowKind
from swarmtui.console.model.observations import MessagesSeen
from swarmtui.node.manager_side import ManagerSide
from swarmtui.objects.membership import node_of
from swarmtui.raft.messages import AppendReply, VoteReply
from tests.console.support.virtual_console import VirtualConsole, watching
from tests.system.virtual.world import World, simulated

MANAGERS = ("n1", "n2", "n3", "n4", "n5")
ACTIONS = (
    "kv put colour {number}",
    "kv put colour {number}",
    "offer {a} colour {number}",
    "kill --yes {a}",
    "kill --yes leader",
    "pause --yes {a}",
    "partition --yes {a} {b}",
    "cut --yes {a} {b}",
    "cut --yes --one-way leader {b}",
    "link --yes {a} {b} delay=300ms",
    "link --yes leader {b} loss=40%",
    "heal",
    "heal",
)
ACTIONS_PER_RUN = 12


@pytest.fixture
def received(monkeypatch) -> list:
    """Collect every message that reaches a manager's Raft core, independently of its reports."""
    messages = []
    receive = ManagerSide.receive

    def noting(self, batch):
        messages.extend(batch)
        receive(self, batch)

    monkeypatch.setattr(ManagerSide, "receive", noting)
    return messages


def check_against(received: list, console: VirtualConsole) -> set[Delivery]:
    """Check each arrow and each count, and return the fates that are drawn."""
    names = console.model.names
    live = console.model.messages
    arrivals = {(names[node_of(got.source)], names[node_of(got.target)], got.serial) for got in received if got.serial}
    fates = set()
    for flights in (*(row.flights for row in live.rows), *live.routine.values()):
        for flight in flights:
            arrow = flight.arrow(time.time())
            has_arrived = (flight.source, flight.target, flight.report.serial) in arrivals
            if arrow.delivery is Delivery.ARRIVED and arrow.progress == 1:
                assert has_arrived, flight
            if arrow.delivery is Delivery.LOST:
                assert not has_arrived, flight
            fates.add(arrow.delivery)
    for count in filter(None, (*live.counts.votes, live.counts.write, live.counts.no_op)):
        topic = count.topic
        answers = [got for got in received if names[node_of(got.target)] == topic.hub and got.term == topic.term]
        if topic.kind is RowKind.VOTE:
            agreeing = [got for got in answers if isinstance(got, VoteReply) and got.granted and not got.pre]
        else:
            agreeing = [got for got in answers if isinstance(got, AppendReply) and got.match >= topic.index]
        assert count.agreed <= {topic.hub, *(names[node_of(got.source)] for got in agreeing)}
        assert not count.is_committed or len({got.source for got in agreeing}) >= 2
    return fates


@pytest.mark.slow
@pytest.mark.parametrize("run", range(4))
@simulated
async def test_no_arrow_arrives_and_no_answer_counts_before_it_really_has(world: World, received, run):
    chance = random.Random(run)
    await world.must("up -d --managers 5 --workers 0")
    async with watching(world) as console:
        await console.link.follow_key_in_trio("colour")
        console.link.follow_messages(frozenset(MANAGERS))
        await trio.sleep(0.5)
        await world.must("cut --yes leader follower")
        fates = set()
        for number in range(ACTIONS_PER_RUN):
            a, b = chance.sample(MANAGERS, 2)
            world.start(chance.choice(ACTIONS).format(a=a, b=b, number=number))
            for _ in range(20):
                await trio.sleep(0.07)
                fates |= check_against(received, console)
        assert {Delivery.ARRIVED, Delivery.LOST} <= fates

        # Nothing is missing either: on a healed cluster, every message of a write is seen to arrive.
        await world.must("heal")
        await trio.sleep(5)
        await world.must("kv put colour last")
        await trio.sleep(1)
        live = console.model.messages
        assert live.counts.write.is_committed
        assert live.counts.write.agreed == set(MANAGERS)
        rows = [row for row in live.rows if row.topic.index == live.counts.write.topic.index]
        assert [row.topic.kind for row in rows] == [RowKind.ENTRY, RowKind.STORED, RowKind.COMMIT]
        assert [[flight.has_arrived for flight in row.flights] for row in rows] == [[True] * 4] * 3


@pytest.mark.slow
@simulated
async def test_the_managers_report_and_number_their_messages_only_while_the_diagram_is_open(world: World, received):
    await world.must("up -d --managers 3 --workers 0")
    async with watching(world) as console:

        async def is_anything_reported() -> bool:
            await trio.sleep(0.5)
            received.clear()
            console.observed.clear()
            await world.must("kv put colour red")
            await trio.sleep(1)
            return any(got.serial for got in received) or MessagesSeen in [type(seen) for _, seen in console.observed]

        assert not await is_anything_reported()
        console.link.follow_messages(frozenset(MANAGERS[:3]))
        assert await is_anything_reported()
        console.link.follow_messages(frozenset())
        assert not await is_anything_reported()
        assert not console.model.messages.routine
