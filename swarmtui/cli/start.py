"""The `swarmtui` entry point, which keeps startup and exit fast.

If a cluster is running, its warm process runs the commands marked `brief` (`handover`). Otherwise garbage collection is
switched off during the imports and at exit, which saves a fifth of the time that `swarmtui ps` takes.
"""

from __future__ import annotations

import atexit
import gc
import os
import sys

from swarmtui.platforms import IS_LINUX, IS_WINDOWS, USE_WSL

COMPLETE = "__complete"  # the hidden command that shells run on Tab (`commands.verbs.completion`)
# A warm process would decline these commands, so they skip the handover.
LONG_RUNNING = ("up", "down", "console", "run", "exec", "attach", "watch", "docker")
DOCKER_OPTIONS = ("--docker", "--write")


def main() -> int:
    if IS_WINDOWS:
        print(f"swarmtui: {USE_WSL}", file=sys.stderr)
        return 1
    argv = sys.argv[1:]
    if IS_LINUX and argv and argv[0] not in (*LONG_RUNNING, *DOCKER_OPTIONS):
        from swarmtui.cli.handover import run_in_warm_process

        status = run_in_warm_process(argv)
        if status is not None:
            os._exit(status)  # skips the interpreter's cleanup
    gc.disable()  # enabled again after the imports
    if is_completion_request(argv):
        from swarmtui.interpreter.completion import print_completions

        return print_completions(argv[1:])
    from swarmtui.cli.main import main as run_command_line

    atexit.register(gc.freeze)
    return run_command_line()


def is_completion_request(argv: list[str]) -> bool:
    return argv[:1] == [COMPLETE] and len(argv) > 2
