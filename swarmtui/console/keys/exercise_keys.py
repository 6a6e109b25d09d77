"""Chooses the console's keys that an exercise, or a lesson's last page, offers in its key row."""

from collections.abc import Sequence

from swarmtui.console.drawing.bars import KeyHint
from swarmtui.console.keys.commands import KeyTarget
from swarmtui.console.keys.table import KeyHints
from swarmtui.console.model.node_condition import NodeCondition
from swarmtui.console.view import View
from swarmtui.lessons.lesson import Exercise, Lesson

# The ID and the label of the key that runs each command.
KEY_BY_COMMAND = {
    "kill": ("target.kill", "kill"),
    "stop": ("target.stop", "stop"),
    "start": ("target.restart", "start"),
    "pause": ("target.pause", "pause"),
    "partition": ("node.partition", "partition"),
    "heal": ("fault.heal", "heal"),
    "drain": ("node.drain", "drain"),
    "activate": ("node.drain", "drain"),
    "node promote": ("node.role", "change role"),
    "node demote": ("node.role", "change role"),
    "service scale": ("service.scale", "scale"),
    "service rollback": ("service.rollback", "rollback"),
}
COMMAND_KEY = ("app.command", "command")
DIAGNOSIS_KEYS = [("view.why", "explain"), ("view.output", "output")]
LAST_PAGE_KEYS = [KEY_BY_COMMAND["kill"], KEY_BY_COMMAND["partition"], KEY_BY_COMMAND["heal"], COMMAND_KEY]
REPLAY_KEY = ("time.change", "replay")
KEYS_FOR_LIVE_NODES = (KEY_BY_COMMAND["kill"], KEY_BY_COMMAND["stop"], KEY_BY_COMMAND["pause"])

LabelledKey = tuple[str, str]
"""A key's ID and its label."""


def exercise_keys(lesson: Lesson, exercise: Exercise) -> list[LabelledKey]:
    """Return `:` and the keys for the solution's commands, unless those would reveal which case was chosen."""
    if lesson.is_variant:
        return [COMMAND_KEY, *DIAGNOSIS_KEYS]
    lines = [f"{line} " for move in exercise.solution for line in move.run]
    keys = [key for name, key in KEY_BY_COMMAND.items() if any(line.startswith(f"{name} ") for line in lines)]
    return [COMMAND_KEY, *keys]


def offer_keys(keys: Sequence[LabelledKey], view: View, target: KeyTarget | None, key_hint: KeyHints) -> list[KeyHint]:
    """Return the keys as they apply now: a dead node can only be started, and the quorum's return can be replayed."""
    node = view.snapshot.node(target.name) if target is not None and target.kind == "node" else None
    offered = [REPLAY_KEY] if view.has_own_change_restored_quorum else []
    for key in keys:
        if node is None or not node.condition.is_dead or key not in KEYS_FOR_LIVE_NODES:
            offered.append(key)
        elif node.condition is not NodeCondition.EXCLUDED:
            offered.append(KEY_BY_COMMAND["start"])
    return [(key_hint.shown[id], label) for id, label in dict(offered).items() if key_hint.shown[id]]
