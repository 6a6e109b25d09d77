"""In slow motion an event's text gives the same times as its explanation."""

import trio

from swarmtui.explain.elections import describe_reason
from swarmtui.node.reporting import refusals
from swarmtui.objects.events import Event
from swarmtui.objects.events.data import Reason
from swarmtui.raft.reasons import Why
from swarmtui.stretched_clock import StretchedClock


async def test_an_age_in_an_event_is_in_real_time(monkeypatch, autojump_clock):
    clock = StretchedClock()
    monkeypatch.setattr(refusals, "NODE_CLOCK", clock)
    clock.set(20)
    await trio.sleep(10)
    why = Why("living-leader/itself", voter="n1", age_ms=400)
    assert str(refusals.in_real_time(why)).endswith("8000 ms ago")
    assert describe_reason(
        Event(0.0, "n1", 1, "election", "", data=refusals.with_reason(Reason(), why).as_dict())
    ).endswith("8.0 s ago")
