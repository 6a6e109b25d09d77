"""Entry point of the process that owns a temporary cluster; see `owner`."""

import atexit
import gc
import os

from swarmtui.commands.machine.early_host import early_host
from swarmtui.util.imports import slow_imports

if __name__ == "__main__":
    caller = os.getppid()
    atexit.register(gc.freeze)  # the caller waits for the exit, which then skips its garbage collections
    with early_host():
        with slow_imports():
            from swarmtui.commands.temporary.owner import main
        main(caller)
