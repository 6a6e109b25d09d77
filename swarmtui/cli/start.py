"""The `swarmtui` entry point, which keeps startup and exit fast.

Where a cluster runs, its warm process runs most commands (`handover`). Else what is imported stays until the process
ends: nobody looks for garbage in it, neither while it is made nor, as Python otherwise does with every object there is,
at the very end. Together that is a fifth of the time that `swarmtui ps` takes.
"""

from __future__ import annotations

import atexit
import gc
import os
import sys

from swarmtui.platforms import IS_LINUX, IS_WINDOWS, USE_WSL

COMPLETE = "__complete"  # how the shells ask, at every press of Tab (`commands.verbs.completion`)
# No warm process is woken to decline these.
LASTING = ("up", "down", "console", "run", "exec", "attach", "watch", "docker")
ON_DOCKER = ("--docker", "--write")
UP_COLLECTS_AFTER = 100_000  # new objects: it goes on importing until the cluster runs


def main() -> int:
    """The console script and `python -m swarmtui`: see `main.main`."""
    if IS_WINDOWS:
        print(f"swarmtui: {USE_WSL}", file=sys.stderr)
        return 1
    words = sys.argv[1:]
    if IS_LINUX and words and words[0] not in (*LASTING, *ON_DOCKER):
        from swarmtui.cli.handover import hand_over

        status = hand_over(words)
        if status is not None:
            os._exit(status)  # there is nothing to tidy up
    gc.disable()  # until all is imported
    if words[:1] == ["up"]:
        gc.set_threshold(UP_COLLECTS_AFTER)
    if asks_what_fits(words):
        from swarmtui.interpreter.completion import answer

        return answer(words[1:])
    from swarmtui.cli.main import main as obey

    atexit.register(gc.freeze)
    return obey()


def asks_what_fits(words: list[str]) -> bool:
    """It is a shell that completes a word."""
    return words[:1] == [COMPLETE] and len(words) > 2
