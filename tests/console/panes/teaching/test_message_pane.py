"""A lesson draws the messages that the nodes reported, and no others."""

import pytest

from swarmtui.client.cluster import connect_to
from swarmtui.console.model.exchange import Delivery
from swarmtui.console.model.observations import LogSeen
from swarmtui.console.stories.lesson_messages import page_exchanges
from swarmtui.console.stories.reports import Reports
from swarmtui.lessons.lesson import Messages, MessageTopic
from swarmtui.wire.node_calls import LogRange
from tests.console.support.virtual_console import VirtualConsole, watching
from tests.system.virtual.world import World, simulated

pytestmark = pytest.mark.slow


def arrows(console: VirtualConsole, messages: Messages, room: int = 20) -> dict[str, set[tuple[str, str]]]:
    """Return the arrows by their text. A question mark follows the text of the dashed ones."""
    model = console.model
    _, rows = page_exchanges(messages, Reports(console.snapshot, model.log, model.events.events), room)
    drawn = {}
    for row in rows:
        for source, target, delivery, _ in row.arrows:
            drawn.setdefault(row.text if delivery is Delivery.ARRIVED else f"{row.text}?", set()).add((source, target))
    return drawn


@simulated
async def test_no_message_is_drawn_as_arrived_at_a_manager_that_is_cut_off(world: World):
    await world.must("up -d --managers 3 --timing classroom")
    await world.lead("n1")
    async with watching(world) as console, connect_to(world.cluster_directory) as cluster:
        await world.must("partition n3")
        index = await cluster.kv.put("colour", "blue")
        await console.until("the commit", lambda snapshot: snapshot.node("n2").commit >= index)
        for name in world.nodes:
            console.take(LogSeen(name, await cluster.ask(name, LogRange(1, index))))
        entry = Messages(MessageTopic.ENTRY, str(index))
        assert arrows(console, entry) == {
            "AppendEntries": {("n1", "n2")},
            "stored": {("n2", "n1")},
            "committed": {("n1", "n2")},
        }

        await world.must("kill n1")
        await console.until("a pre-vote", lambda snapshot: snapshot.node("n2").condition.name == "PRE_CANDIDATE")
        election = Messages(MessageTopic.ELECTION)
        assert set(arrows(console, election)) == {"PreVote?"}
        await world.must("heal n3")
        await console.until("a new leader", lambda snapshot: snapshot.leadership.name == "n2")
        expected = {"RequestVote": {("n2", "n3")}, "RequestVote?": {("n2", "n1")}, "vote granted": {("n3", "n2")}}
        for room in (4, 5):
            assert arrows(console, election, room) == expected


@simulated
async def test_a_repair_is_drawn_once_the_old_leader_has_reported_it(world: World):
    await world.must("up -d --managers 3 --timing classroom")
    await world.lead("n1")
    async with watching(world) as console:
        repair = Messages(MessageTopic.REPAIR)
        await world.must("partition n1")
        await world.run("offer n1 colour red")
        snapshot = await console.until("a new leader", lambda snapshot: snapshot.leadership.name in ("n2", "n3"))
        assert arrows(console, repair) == {}
        await world.must("heal")
        await console.until("the repair", lambda _: arrows(console, repair))
        assert arrows(console, repair)["AppendEntries"] == {(snapshot.leadership.name, "n1")}


def test_only_a_follower_that_the_leader_knows_to_have_the_entry_has_replied():
    variables = {"leader": "n1", "n1.last": "7", "n2.match": "7", "n3.match": "6", "n3.last": "7"}
    variables |= {"n1.role": "leader", "n2.role": "follower", "n3.role": "follower"}
    messages = Messages(MessageTopic.ENTRY, "{n1.last}").filled(variables)
    assert (messages.index, messages.replies) == ("7", (("n2", "n1"),))
