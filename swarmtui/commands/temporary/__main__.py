"""Entry point of the process that owns a temporary cluster; see `owner`."""

import os

from swarmtui.commands.machine.early_host import early_host
from swarmtui.util.imports import slow_imports

if __name__ == "__main__":
    caller = os.getppid()
    with early_host():
        with slow_imports():
            from swarmtui.commands.temporary.owner import main
        main(caller)
