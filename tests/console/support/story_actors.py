"""Checks that a step agrees with the faults that its cards show: who can act, and which messages can arrive."""

import re
from collections.abc import Iterator

from swarmtui.console.history.timeline import Timeline
from swarmtui.console.model.exchange import Delivery
from swarmtui.console.model.node_condition import NodeCondition
from swarmtui.console.panes.teaching.story_cards import node_in_frame
from swarmtui.console.stories.story import Phase, Step, Story, StoryFrame
from swarmtui.explain.faults import is_dropped

ACTION_NOTE = re.compile(r"voted |late vote|agrees|refused|timed out|\d votes?|won |elected|reaches")
ALSO_ACTED = re.compile(r"; ([^;]*) (?:voted too late|asked too)")
DONE_BY_OTHERS = ("voter", "learner", "removed", "conflicts")  # these rows say what a node is, not what it does


def actors(step: Step) -> set[str]:
    """Return the nodes that send, receive or do something in the step."""
    names = {name for name, (note, _) in step.scene.notes.items() if ACTION_NOTE.match(note)}
    names.update(re.findall(r"n\d", " ".join(ALSO_ACTED.findall(step.text))))
    for exchange in step.exchanges:
        names.update(arrow.source for arrow in exchange.arrows)
        names.update(arrow.target for arrow in exchange.arrows if arrow.delivery is Delivery.ARRIVED)
        if step.phase not in (Phase.FAULT, Phase.HEAL) and exchange.text not in DONE_BY_OTHERS:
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
