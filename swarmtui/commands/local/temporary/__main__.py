"""Entry point of the process that owns a temporary cluster; see `owner`."""

import os

from swarmtui.commands.machine.early_host import early_host
from swarmtui.util.imports import without_garbage_collection

if __name__ == "__main__":
    caller = os.getppid()
    with early_host():
        with without_garbage_collection():
            from swarmtui.commands.local.temporary.owner import main
        main(caller)
