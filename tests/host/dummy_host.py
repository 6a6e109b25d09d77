"""The real host with dummy nodes: `python -m tests.host.dummy_host [--fresh] DIRECTORY`.

A file `grace` in DIRECTORY sets how many seconds a node has to stop before it is killed.
"""

import sys
from pathlib import Path

from swarmtui.host import feed
from swarmtui.host.main import main
from swarmtui.program import command


def dummy_command(directory: Path) -> list[str]:
    return command("tests.host.dummy_node", str(directory))


if __name__ == "__main__":
    arguments = [word for word in sys.argv[1:] if word != "--fresh"]
    grace = Path(arguments[0], "grace")
    if grace.exists():
        feed.STOP_GRACE_S = float(grace.read_text())
    program = "" if "--fresh" in sys.argv else "tests.host.dummy_node"
    sys.exit(main(arguments, command=dummy_command, program=program, warm=()))
