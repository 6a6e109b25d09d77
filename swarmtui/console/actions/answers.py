"""Turns a command's bare output, such as `web` or `91`, into a sentence."""

from __future__ import annotations

from collections.abc import Sequence

_DONE = {
    "kill": "{} killed",
    "stop": "{} stopped",
    "start": "{} started",
    "restart": "{} restarted",
    "pause": "{} paused",
    "resume": "{} resumed",
    "drain": "{} drained",
    "activate": "{} activated",
    "update": "{} updated",
    "rollback": "{} rolled back",
    "rm": "{} removed",
    "delete": "{} deleted",
    "create": "created with ID {}",
    "put": "written as version {}",
    "cas": "written as version {}",
}


def as_sentences(words: Sequence[str], lines: Sequence[str]) -> list[str]:
    """Return a command's output lines, with the one-word lines (names, numbers) merged into one sentence."""
    if tuple(words[:2]) == ("kv", "get") and len(words) == 3 and len(lines) == 1:
        return [f"{words[2]} is {lines[0] or 'empty'}"]
    form = next((_DONE[word] for word in words[:2] if word in _DONE), "")
    bare = [line for line in lines if len(line.split()) == 1]
    if not form or not bare or any(word.startswith(("--format", "--help")) or word in ("-h", "help") for word in words):
        return list(lines)
    return [form.format(", ".join(bare)), *(line for line in lines if line not in bare)]
