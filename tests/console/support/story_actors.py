"""Checks that a step agrees with the faults that its cards show: who can act, and which messages can arrive."""

from collections.abc import Iterator

from swarmtui.console.history.timeline import Timeline
from swarmtui.console.model.exchange import Delivery
from swarmtui.console.model.node_condition import NodeCondition
from swarmtui.console.panes.teaching.story_cards import node_in_frame
from swarmtui.console.stories.story import Phase, Step, Story, StoryFrame
from swarmtui.explain.faults import is_dropped


def actors(step: Step) -> set[str]:
    """Return the nodes that send, receive or do something in the step."""
    names = set()
    for exchange in step.exchanges:
        names.update(arrow.source for arrow in exchange.arrows)
        names.update(arrow.target for arrow in exchange.arrows if arrow.delivery is Delivery.ARRIVED)
        if step.phase is not Phase.FAULT:
            names.update(exchange.nodes)
    return names


def impossible_actions(story: Story, timeline: Timeline) -> Iterator[str]:
    """Describe each paused or dead node that acts, and each message that arrives across a cut."""
    for position, step in enumerate(story.steps):
        if step.moment < timeline.begins:
            continue
        model, _ = timeline.state_at(step.moment)
        where = f"{story.title} / {step.phase}: {step.text}"
        for node in model.snapshot(step.moment).nodes:
            condition = node_in_frame(node, StoryFrame(story, position)).condition
            if node.name in actors(step) and (condition.is_dead or condition is NodeCondition.PAUSED):
                yield f"{where}: {node.name} is {condition.name}"
        for exchange in step.exchanges:
            for source, target, delivery, _ in exchange.arrows:
                if delivery is Delivery.ARRIVED and is_dropped(source, target, step.moment, model.events.events):
                    yield f"{where}: {exchange.text} from {source} to {target} crosses a cut"
