"""An observer receives all buffered events, however many there are."""

from __future__ import annotations

import trio

from swarmtui.node.reporting.events import READER_EVENTS_MAX, Events
from swarmtui.node.reporting.observers import Observers
from swarmtui.wire.node_calls import Observe

HELD = READER_EVENTS_MAX * 3 // 2


def observers() -> tuple[Observers, Events]:
    events = Events("n1")
    for number in range(HELD):
        events.tell("node", f"event {number}")
    return Observers("n1", events), events


async def test_more_events_than_are_read_at_once_are_told_without_waiting_for_another() -> None:
    node, _ = observers()
    told = []
    with trio.fail_after(10):
        async for event in node.observe(Observe(after_seq=-1, marks=False)):
            told.append(event.seq)
            if len(told) == HELD:
                break
    assert told == list(range(1, HELD + 1))


async def test_who_does_not_follow_is_told_all_that_is_held_and_no_more() -> None:
    node, _ = observers()
    with trio.fail_after(10):
        told = [event.seq async for event in node.observe(Observe(after_seq=-1, marks=False, follow=False))]
    assert told == list(range(1, HELD + 1))
