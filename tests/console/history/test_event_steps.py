"""The steps that the host's events become."""

from swarmtui.console.history.event_steps import EventSteps
from swarmtui.objects.events import Event, EventKind
from swarmtui.objects.events.data import FaultAction, HostFault


def test_only_the_end_of_the_last_pace_ends_the_slow_motion():
    event_steps = EventSteps()
    texts = []
    for action, id in ((FaultAction.BEGIN, 1), (FaultAction.BEGIN, 2), (FaultAction.END, 1), (FaultAction.END, 2)):
        fault = HostFault(action=action, id=id, kind="pace", nodes=[])
        event = Event(0.0, "host", 0, EventKind.FAULT, f"pace {id}", data=fault.as_dict())
        texts += [step.text for step in event_steps.steps_of(event, {})]
    assert texts == ["slow motion: pace 1", "slow motion: pace 2", "slow motion ends"]
