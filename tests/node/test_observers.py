"""An observer receives all buffered events, however many there are."""

import trio

from swarmtui.node.reporting.events import READER_EVENTS_MAX, Events
from swarmtui.node.reporting.observers import Observers
from swarmtui.wire.node_calls import Observe
from tests.support.waiting import PATIENCE_S

BUFFERED = READER_EVENTS_MAX * 3 // 2


def observers() -> tuple[Observers, Events]:
    events = Events("n1")
    for number in range(BUFFERED):
        events.emit("node", f"event {number}")
    return Observers("n1", events), events


async def test_a_backlog_of_several_batches_is_sent_without_waiting_for_a_new_event() -> None:
    node, _ = observers()
    received = []
    with trio.fail_after(PATIENCE_S):
        async for event in node.observe(Observe(after_seq=-1, marks=False)):
            received.append(event.seq)
            if len(received) == BUFFERED:
                break
    assert received == list(range(1, BUFFERED + 1))


async def test_without_follow_the_stream_ends_after_the_buffered_events() -> None:
    node, _ = observers()
    with trio.fail_after(PATIENCE_S):
        received = [event.seq async for event in node.observe(Observe(after_seq=-1, marks=False, follow=False))]
    assert received == list(range(1, BUFFERED + 1))
