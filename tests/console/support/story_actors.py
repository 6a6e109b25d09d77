"""Checks that a step agrees with the faults that its cards show: who can act, and which messages can arrive."""

from collections.abc import Iterator

from swarmtui.console.history.timeline import Timeline
from swarmtui.console.model.exchange import Delivery
from swarmtui.console.model.node_condition import NodeCondition
from swarmtui.console.panes.teaching.story_cards import node_in_frame
from swarmtui.console.stories.story import Phase, Step, Story, StoryFrame
from swarmtui.explain.faults import is_dropped

INSTANT_S = 1e-5


def actors(step: Step) -> set[str]:
    """Return the nodes that send, receive or do something in the step."""
    names = set()
    for exchange in step.exchanges:
        names.update(arrow.source for arrow in exchange.arrows)
        names.update(arrow.target for arrow in exchange.arrows if arrow.delivery is Delivery.ARRIVED)
        if step.phase is not Phase.FAULT:
            names.update(exchange.nodes)
    return names


def halted_nodes(frame: StoryFrame, timeline: Timeline, moment: float) -> set[str]:
    model, _ = timeline.state_at(moment)
    nodes = (node_in_frame(node, frame) for node in model.snapshot(moment).nodes)
    return {node.name for node in nodes if node.condition.is_dead or node.condition is NodeCondition.PAUSED}


def impossible_actions(story: Story, timeline: Timeline) -> Iterator[str]:
    """Describe each paused or dead node that acts, and each message that arrives across a cut."""
    for position, step in enumerate(story.steps):
        if step.moment < timeline.begins:
            continue
        where = f"{story.title} / {step.phase}: {step.text}"
        frame = StoryFrame(story, position)
        # On the virtual clock, a node's last action can have the very time of the fault that halts it.
        halted_before = halted_nodes(frame, timeline, max(timeline.begins, step.moment - INSTANT_S))
        for name in actors(step) & halted_before & halted_nodes(frame, timeline, step.moment):
            yield f"{where}: {name} is paused or dead"
        model, _ = timeline.state_at(step.moment)
        for exchange in step.exchanges:
            for source, target, delivery, _ in exchange.arrows:
                if delivery is Delivery.ARRIVED and is_dropped(source, target, step.moment, model.events.events):
                    yield f"{where}: {exchange.text} from {source} to {target} crosses a cut"
