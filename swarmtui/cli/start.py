"""The `swarmtui` entry point, which keeps startup and exit fast.

If a cluster is running, its warm process runs most commands (`handover`). Otherwise garbage collection is switched off
during the imports and at exit, which saves a fifth of the time that `swarmtui ps` takes.
"""

from __future__ import annotations

import atexit
import gc
import os
import sys

from swarmtui.platforms import IS_LINUX, IS_WINDOWS, USE_WSL

COMPLETE = "__complete"  # the hidden command that shells run on Tab (`commands.verbs.completion`)
# A warm process would decline these, so none is contacted.
LASTING = ("up", "down", "console", "run", "exec", "attach", "watch", "docker")
ON_DOCKER = ("--docker", "--write")
UP_COLLECTS_AFTER = 100_000  # allocations between collections; `up` keeps importing until the cluster runs


def main() -> int:
    """Run the `swarmtui` command and return its exit code."""
    if IS_WINDOWS:
        print(f"swarmtui: {USE_WSL}", file=sys.stderr)
        return 1
    words = sys.argv[1:]
    if IS_LINUX and words and words[0] not in (*LASTING, *ON_DOCKER):
        from swarmtui.cli.handover import hand_over

        status = hand_over(words)
        if status is not None:
            os._exit(status)  # skips the interpreter's cleanup
    gc.disable()  # enabled again after the imports
    if words[:1] == ["up"]:
        gc.set_threshold(UP_COLLECTS_AFTER)
    if asks_what_fits(words):
        from swarmtui.interpreter.completion import answer

        return answer(words[1:])
    from swarmtui.cli.main import main as obey

    atexit.register(gc.freeze)
    return obey()


def asks_what_fits(words: list[str]) -> bool:
    """Whether these arguments are a shell's completion request."""
    return words[:1] == [COMPLETE] and len(words) > 2
