"""Finds the keys of the key-value store that a command line writes or reads."""

from collections.abc import Sequence

from swarmtui.commands.verbs.experiments import FILL_KEY
from swarmtui.commands.verbs.kv import check_key
from swarmtui.interpreter.grammar import UsageProblem, parse
from swarmtui.objects.entry_contents import KeyChange
from swarmtui.objects.line_text import describe_value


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


def writes_of(words: Sequence[str]) -> list[KeyChange]:
    """Return the command's writes to keys, without their conditions."""
    try:
        parsed = parse(words)
    except UsageProblem:
        return []
    if parsed.command is None or parsed.help is not None:
        return []
    arguments = parsed.arguments
    match parsed.name:
        case ("kv", "put" | "cas") | ("offer",):
            return [_put(arguments.get_text("key"), arguments.get_text("value"))]
        case ("kv", "delete"):
            return [KeyChange(key) for key in arguments.get_texts("keys")]
        case ("kv", "write"):
            pairs = arguments.get_texts("pairs")
            puts = [_put(key, value) for key, value in zip(pairs[::2], pairs[1::2], strict=False)]
            return [*puts, *(KeyChange(key) for key in arguments.get_texts("delete"))]
    return []


def _put(key: str, value: str) -> KeyChange:
    return KeyChange(key, describe_value(value.encode(errors="surrogateescape")))
