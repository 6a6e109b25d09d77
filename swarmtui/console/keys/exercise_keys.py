"""Chooses the console's keys that an exercise offers in its key row."""

from __future__ import annotations

from swarmtui.console.drawing.bars import KeyHint
from swarmtui.console.keys.table import KeyHints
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


def exercise_keys(lesson: Lesson, exercise: Exercise, key_hint: KeyHints) -> list[KeyHint]:
    """Return `:` and the keys for the solution's commands, unless those would reveal which case was chosen."""
    if lesson.is_variant:
        keys = DIAGNOSIS_KEYS
    else:
        lines = [f"{line} " for move in exercise.solution for line in move.run]
        keys = [key for name, key in KEY_BY_COMMAND.items() if any(line.startswith(f"{name} ") for line in lines)]
    labels = dict([COMMAND_KEY, *keys])
    return [(key_hint.shown[id], label) for id, label in labels.items() if key_hint.shown[id]]
