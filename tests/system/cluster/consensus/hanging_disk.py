"""A real host whose nodes' disks can hang: `python -m tests.system.cluster.consensus.hanging_disk DIRECTORY`.

While `nodes/NAME/disk hangs` exists, every sync of that node blocks, as with a dying drive or a frozen network file
system.
"""

import sys
import time
from collections.abc import Sequence
from pathlib import Path

FILE = "disk hangs"
POLL_INTERVAL_S = 0.005


def main(arguments: list[str]) -> int:
    """Run a node with a disk that can hang. The fork server calls this instead of `swarmtui.node`."""
    from swarmtui.node.__main__ import main as run_node
    from swarmtui.storage.files import RealFile

    hangs = Path(arguments[0]) / FILE
    sync, write_durably_at = RealFile.sync, RealFile.write_durably_at

    def wait() -> None:
        while hangs.exists():
            time.sleep(POLL_INTERVAL_S)

    def sync_when_it_may(self: RealFile) -> None:
        wait()
        sync(self)

    def write_durably_when_it_may(self: RealFile, data: bytes, offset: int) -> None:
        wait()
        write_durably_at(self, data, offset)

    RealFile.sync = sync_when_it_may  # type: ignore[method-assign]
    RealFile.write_durably_at = write_durably_when_it_may  # type: ignore[method-assign]
    return run_node(arguments)


def node_command(directory: Path) -> Sequence[str]:
    """Return the command for such a node on a system without a fork server."""
    program = "import sys; from tests.system.cluster.consensus.hanging_disk import main; sys.exit(main(sys.argv[1:]))"
    return [sys.executable, "-c", program, str(directory)]


if __name__ == "__main__":
    from swarmtui.host.main import main as run_host

    sys.exit(run_host(sys.argv[1:], command=node_command, program="tests.system.cluster.consensus.hanging_disk"))
