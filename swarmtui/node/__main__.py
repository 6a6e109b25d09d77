"""The process of one node: `python -m swarmtui.node DIRECTORY`, started by the host.

Standard input is a pipe from the host, which delivers the startup data and kills the node if it closes (`power_pipe`).

The task launcher is started first, before any thread and before trio. The exit status is 0 after a clean stop, 3 if the
directory is unusable (the last line of output says why), 5 after a failed disk write (the host then restarts the node),
and 1 for any other error, such as a violated invariant.
"""

import gc
import logging
import sys
import traceback
from pathlib import Path

from swarmtui.agent.launcher.client import start_launcher
from swarmtui.util.descriptors import raise_limit
from swarmtui.util.imports import without_garbage_collection

EXIT_FAILED = 1


def main(arguments: list[str]) -> int:
    if len(arguments) != 1:
        print("usage: python -m swarmtui.node DIRECTORY (started by `swarmtui up`)", file=sys.stderr)
        return 2
    directory = Path(arguments[0])
    try:
        launcher = start_launcher(directory.name)
    except OSError as error:
        print(f"cannot start the task launcher: {error.strerror}", file=sys.stderr)
        return EXIT_FAILED
    raise_limit()  # after starting the launcher, so that tasks inherit the user's descriptor limit

    with without_garbage_collection():
        from swarmtui.node.run import CannotStart, run
        from swarmtui.storage.errors import DISK_FAILED_STATUS, UNUSABLE_STATUS, DiskFailure
        from swarmtui.util.exception_groups import primary_error

    logging.basicConfig(format="%(asctime)s %(levelname)s %(name)s %(message)s", level=logging.INFO, stream=sys.stderr)
    gc.set_threshold(10_000, 100, 50)  # collect garbage rarely: a full collection once per 50 M allocations
    try:
        run(directory, launcher)
    except CannotStart as error:
        print(error.to_line(), file=sys.stderr)
        return UNUSABLE_STATUS
    except BaseException as error:
        cause = primary_error(error)
        if isinstance(cause, DiskFailure):
            print(cause.to_line(), file=sys.stderr)
            return DISK_FAILED_STATUS
        traceback.print_exc()
        print(f"{type(cause).__name__}: {cause}".replace("\n", " "), file=sys.stderr)
        return EXIT_FAILED
    return 0


def main_in_new_interpreter(arguments: list[str]) -> int:
    """Like `main`, for a node that is not forked from its host, as on macOS. It has loaded what is installed now."""
    from swarmtui.datadir.host_info import running_host
    from swarmtui.storage.errors import UNUSABLE_STATUS
    from swarmtui.version import SAME, __version__, compare_versions

    host = running_host(Path(arguments[0]).parent.parent) if arguments else None
    if host is not None and compare_versions(host.version, __version__) != SAME:
        problem = f"the cluster runs swarmtui {host.version}, but {__version__} is installed now"
        print(f"{problem}; restart the cluster with: swarmtui up", file=sys.stderr)
        return UNUSABLE_STATUS
    return main(arguments)


if __name__ == "__main__":
    sys.exit(main_in_new_interpreter(sys.argv[1:]))
