"""The `swarmtui` entry point, which keeps startup and exit fast.

If a cluster is running, its warm process runs most short commands (`handover`). Otherwise garbage collection is
switched off during the imports and at exit, which saves a fifth of the time that `swarmtui ps` takes. `up`
starts its host before the imports (`commands.machine.early_host`).
"""

import atexit
import gc
import os
import sys

from swarmtui.datadir.host_lock import HOST_INFO
from swarmtui.platforms import IS_LINUX, IS_WINDOWS, USE_WSL
lazy from swarmtui.cli.handover import run_in_warm_process
lazy from swarmtui.cli.main import main as run_command_line
lazy from swarmtui.commands.machine.early_host import early_host
lazy from swarmtui.interpreter.completion import print_completions
lazy from swarmtui.interpreter.global_options import split_global_options
lazy from swarmtui.interpreter.streams import open_missing_streams

COMPLETE = "__complete"  # the hidden command that shells run on Tab (`commands.verbs.completion`)
# A warm process would decline these commands, so they skip the handover.
LONG_RUNNING = ("console", "run", "exec", "attach", "watch", "docker")
DETACHING_OPTIONS = ("-d", "--detach", "--wait")  # of `up`
DOCKER_OPTIONS = ("--docker", "--write")


def main() -> int:
    if IS_WINDOWS:
        print(f"swarmtui: {USE_WSL}", file=sys.stderr)
        return 1
    argv = sys.argv[1:]
    if IS_LINUX and _may_run_warm(argv):
        # An `up` whose own cluster is not running would only lose time in another cluster's warm process.
        status = run_in_warm_process(argv, only_own=_looks_like_up(argv))
        if status is not None:
            os._exit(status)  # skips the interpreter's cleanup
    gc.disable()  # enabled again after the imports
    if is_completion_request(argv):
        return print_completions(argv[1:])
    atexit.register(gc.freeze)
    if not may_start_host(argv):
        return _run_command_line()
    open_missing_streams()  # before the socket to the host is opened
    with early_host():
        return _run_command_line()


def _may_run_warm(argv: list[str]) -> bool:
    """Guess without parsing whether a warm process would run the command. `warm_rules` decides."""
    if not argv or argv[0] in (*LONG_RUNNING, *DOCKER_OPTIONS):
        return False
    return not _looks_like_up(argv) or any(option in argv for option in DETACHING_OPTIONS)


def _looks_like_up(argv: list[str]) -> bool:
    has_global_options = argv[0].startswith("-")
    return argv[0] == "up" or (has_global_options and "up" in argv)


def _run_command_line() -> int:
    return run_command_line()


def may_start_host(argv: list[str]) -> bool:
    """Guess whether the command will start a host process. A wrong guess only costs time.

    Only `up` does, and only if its cluster is not running. Global options may select a cluster in another directory, so
    with those, a running cluster in this directory proves nothing.
    """
    try:
        options, words = split_global_options(argv)
    except ValueError:
        return False
    if words[:1] != ["up"] or "docker" in options:
        return False
    return bool(options) or not os.path.exists(HOST_INFO)


def is_completion_request(argv: list[str]) -> bool:
    return argv[:1] == [COMPLETE] and len(argv) > 2
