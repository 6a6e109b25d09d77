"""Finds the key of the key-value store that a command line writes or reads."""

from __future__ import annotations

from collections.abc import Sequence

from swarmtui.commands.verbs.experiments import FILL_KEY
from swarmtui.commands.verbs.kv import check_key
from swarmtui.interpreter.grammar import UsageProblem, parse


def key_used_by(words: Sequence[str]) -> str:
    """Return the key, or the last of several. Return "" for any other command, and for an invalid one."""
    try:
        parsed = parse(words)
    except UsageProblem:
        return ""
    if parsed.command is None or parsed.help is not None:
        return ""
    arguments = parsed.arguments
    match parsed.name:
        case ("kv", "get" | "put" | "cas") | ("offer" | "ask",):
            keys = [arguments.get_text("key")]
        case ("kv", "delete"):
            keys = [*arguments.get_texts("keys")]
        case ("kv", "write"):
            keys = [*arguments.get_texts("delete"), *arguments.get_texts("pairs")[:-1:2]]
        case ("fill",):
            keys = [FILL_KEY]
        case _:
            keys = []
    try:
        return check_key(keys[-1]) if keys else ""
    except ValueError:
        return ""
