"""Translates a key and its target into a command, and builds the confirmation question.

Pure. A key never does anything of its own: it writes a command, shows it, and runs it through the one registry.
"""

from __future__ import annotations

import shlex
from collections.abc import Iterator, Sequence
from typing import TYPE_CHECKING

import attrs

from swarmtui.console.model.faults import sides_of
from swarmtui.console.model.node_condition import LOOKS, NodeCondition
from swarmtui.console.model.picture import NodeRow, Picture
from swarmtui.console.model.services import ServiceState, TaskRow
from swarmtui.objects.states import Availability

if TYPE_CHECKING:
    from swarmtui.commands.framework.effects import Effect

SHORT_FORMS = ("scale", "rollback")  # of the commands of `service`
PARTITION_SEPARATOR = "/"
LAST_REPLICAS_TOLD_MAX = 4  # services named in a question; the question itself must stay in sight


@attrs.frozen
class Target:
    """What a change key acts upon. `kind` is node, task or service; `name` what commands call it."""

    kind: str
    name: str
    id: str = ""


@attrs.frozen
class Order:
    """A command as words; as a line it reads `swarmtui kill n1`."""

    words: tuple[str, ...]
    shown: str = ""  # in place of words that nobody wants to read

    @property
    def line(self) -> str:
        return "swarmtui " + (self.shown or shlex.join(self.words))


@attrs.frozen
class NoOrder:
    """Why a key does nothing here, and which one would; "" where there is nothing to act upon."""

    reason: str


@attrs.frozen
class Question:
    """What is asked before a risky step: the title, the arithmetic line by line, and how it is undone. `verb` is the word
    of the button that does it."""

    title: str
    verb: str
    lines: tuple[str, ...]
    undo: str
    order: Order


def in_full(words: Sequence[str]) -> tuple[str, ...]:
    """`service scale web=3` for `scale web=3`."""
    return ("service", *words) if words and words[0] in SHORT_FORMS else tuple(words)


def order_for(action: str, target: Target | None, picture: Picture) -> Order | NoOrder:
    """The command of a change key for this target, as the cluster stands."""
    if action in ("undo", "heal"):
        if not picture.faults and picture.host_answers:
            return NoOrder("no faults to heal")
        return Order((action,))
    if target is None:
        return NoOrder("")
    word = word_for(target, picture)
    if word is None:
        return NoOrder(f"{target.name} no longer exists: select something else")
    if not picture.can.injects_faults:
        if action == "restart" and target.kind != "service":
            return NoOrder("on a Docker swarm, only a service can be restarted")
        word = target.name  # each command there takes one kind of target
    if target.kind == "node" and (node := picture.node(target.name)) is not None:
        return _node_order(action, node, word)
    if action == "drain":
        return NoOrder("only a node can be drained")
    if action == "role":
        return NoOrder("only a node can be promoted or demoted")
    service = picture.service(target.name) if target.kind == "service" else None
    if action == "restart" and service is not None and service.state is ServiceState.STOPPED:
        return Order(("start", word))
    task = picture.task(target.id) if target.kind == "task" else None
    if task is not None and task.state.is_terminal:
        return _exited_task_order(action, task, picture)
    return Order((action, word))


def _exited_task_order(action: str, task: TaskRow, picture: Picture) -> Order | NoOrder:
    if any(other.name == task.name and not other.past for other in picture.tasks):
        return NoOrder(f"this attempt of {task.name} has exited; select the current one in Tasks (3)")
    service = word_for(Target("service", task.service), picture)
    if service is None or not picture.can.injects_faults:
        return NoOrder(f"{task.name} has exited")
    return Order(("start", service)) if action == "restart" else NoOrder(f"{task.name} has exited: R starts it")


def word_for(target: Target, picture: Picture) -> str | None:
    """What commands call this very target: its name; with its kind before it where something else is called so too; its id
    where a slot's name means the attempt that took its place. None if it is gone."""
    node, service = picture.node(target.name), picture.service(target.name)
    task = picture.task(target.id) if target.kind == "task" else None
    found = {"node": node, "service": service, "task": task}[target.kind]
    if found is None or (target.id and found.id != target.id):
        return None
    if task is not None and task.past:
        return task.id
    is_shared = sum(thing is not None for thing in (node, service, task)) > 1
    return f"{target.kind}/{target.name}" if is_shared else target.name


def _node_order(action: str, node: NodeRow, word: str) -> Order | NoOrder:
    condition = node.condition
    if action == "role":
        return Order(("node", "demote" if node.is_manager else "promote", node.name))
    if action == "drain":
        return Order(("activate" if node.availability is not Availability.ACTIVE else "drain", word))
    if action == "restart":
        if condition is NodeCondition.PAUSED:
            return Order(("resume", word))
        return Order(("start" if condition.is_dead else "restart", word))
    if condition.is_dead:
        return NoOrder(f"{node.name} is already {LOOKS[condition].word.lower()}: R starts it")
    if action == "pause":
        return Order(("resume" if condition is NodeCondition.PAUSED else "pause", word))
    return Order((action, word))


def parse_sides(words: Sequence[str]) -> tuple[tuple[str, ...], ...]:
    """The groups of `A B / C D`; options are passed over."""
    groups: list[list[str]] = [[]]
    for word in words:
        if word == PARTITION_SEPARATOR:
            groups.append([])
        elif word.startswith("-"):
            break
        else:
            groups[-1].append(word)
    return tuple(tuple(group) for group in groups if group)


def question_for(
    order: Order, effect: Effect, picture: Picture, *, verb: str = "", undo: str = "", held_at: str = ""
) -> Question | None:
    """The question before a step that would lose the quorum or a last replica, or that acts on a cluster which is not the
    one in sight (`held_at`: the time of day that the view shows); None where nothing is to be asked."""
    if not effect.needs_confirmation and not held_at:
        return None
    verb = verb or order.words[0]
    names = " ".join(order.words[1:])
    lines: list[str] = []
    if held_at:
        lines.append(f"The view shows {held_at}; this returns to the live view and acts on the current cluster.")
        lines.extend(
            f"{node.name} is now {LOOKS[node.condition].word}."
            for node in picture.nodes
            if node.name in order.words[1:]
        )
    if effect.loses_quorum and (voters := effect.voters) is not None:
        lead = picture.leadership.name
        if lead and lead in order.words:
            lines.append(f"{lead} leads term {picture.leadership.term}.")
        lines.append(
            f"Managers up: {voters.before} of {voters.voters} becomes {voters.after} of {voters.voters};"
            f" {voters.needed} are needed."
        )
        lines.append("Quorum will be lost: no writes until it is restored.")
        lines.append("Tasks keep running.")
    elif effect.loses_quorum:
        lines.append(effect.text)
    if verb == "partition" and any(map(picture.node, order.words[1:])):
        sides = sides_of(parse_sides(order.words[1:]), [node.name for node in picture.nodes])
        lines.extend(side_sentence(side, picture) for side in sides)
    lines.extend(_ending_lines(effect))
    way_back = UNDO.get(order.words[0], undo) or "not possible"
    if verb == "stop" and all(map(picture.service, order.words[1:])):
        way_back = "R starts it again"
    return Question(f"{order.words[0].capitalize()} {names}?", verb, tuple(lines), way_back, order)


def _ending_lines(effect: Effect) -> Iterator[str]:
    """Which services would not run any more, and whether they come back."""
    endings = effect.endings
    for ending in endings[:LAST_REPLICAS_TOLD_MAX]:
        yield f"{ending.service}: {ending.running} of {ending.wanted} running becomes 0."
    if (more := len(endings) - LAST_REPLICAS_TOLD_MAX) > 0:
        yield f"{more} more {'service loses its' if more == 1 else 'services lose their'} last replica too."
    if endings and not effect.loses_quorum and all(ending.comes_back for ending in endings):
        yield (
            "They restart as soon as they are rescheduled."
            if len(endings) > 1
            else "It restarts as soon as it is rescheduled."
        )


UNDO = {
    "kill": "R starts it again with its data",
    "stop": "R starts it again with its data",
    "pause": "P resumes it",
    "restart": "it restarts automatically",
    "partition": "u heals the partition",
    "cut": "u restores the link",
    "drain": "D activates it again",
}


def side_sentence(side: Sequence[str], picture: Picture) -> str:
    """What one side of a cut can do: `n1 n2: 2 of 5 managers, 3 needed: no writes`."""
    managers = [node.name for node in picture.managers]
    up = [node.name for node in picture.managers if node.condition.answers]
    here = [name for name in side if name in up]
    needed = picture.quorum.needed
    verdict = "writes continue" if len(here) >= needed else "no writes"
    return f"{' '.join(side)}: {len(here)} of {len(managers)} managers, {needed} needed: {verdict}"
