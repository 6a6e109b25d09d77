"""What a command answered, as a sentence: in a shell `web` or `91` is for the next program, here it is read by a person."""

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
    "activate": "{} may have tasks again",
    "update": "{} updated",
    "rollback": "{} is back at the version before",
    "rm": "{} removed",
    "delete": "{} deleted",
    "create": "created, with the id {}",
    "put": "written, as version {}",
    "cas": "written, as version {}",
}


def sentences(words: Sequence[str], lines: Sequence[str]) -> list[str]:
    """The lines that the command of these words printed, with its bare names and numbers as one sentence."""
    if tuple(words[:2]) == ("kv", "get") and len(words) == 3 and len(lines) == 1:
        return [f"{words[2]} is {lines[0] or 'empty'}"]
    form = next((_DONE[word] for word in words[:2] if word in _DONE), "")
    bare = [line for line in lines if len(line.split()) == 1]
    if not form or not bare or any(word.startswith(("--format", "--help")) or word in ("-h", "help") for word in words):
        return list(lines)
    return [form.format(", ".join(bare)), *(line for line in lines if line not in bare)]
