"""Runs a small cluster through everyday commands in each of several simulated environments ("machines").

python -m tests.system.machines                 all of them, with a summary table
python -m tests.system.machines odd-shell …     some of them
python -m tests.system.machines --list
"""

import argparse
import sys
import tempfile
import time
import traceback
from pathlib import Path

from tests.system.machines.controls import Skipped
from tests.system.machines.machines import MACHINES, Machine


def main() -> int:
    parser = argparse.ArgumentParser(
        prog="python -m tests.system.machines", description="A cluster's day on other machines."
    )
    parser.add_argument("names", nargs="*", metavar="MACHINE")
    parser.add_argument("--list", action="store_true", help="show their names")
    parser.add_argument("--in", dest="directory", metavar="DIRECTORY", help="an empty directory to live in")
    arguments = parser.parse_args()
    if arguments.list:
        print("\n".join(f"{each.name:16} {each.about}" for each in MACHINES.values()))
        return 0
    unknown = [name for name in arguments.names if name not in MACHINES]
    if unknown:
        parser.error(f"there is no machine {unknown[0]}; see --list")
    if arguments.directory:
        MACHINES[arguments.names[0]].live(Path(arguments.directory))
        return 0
    ended = [_live(MACHINES[name]) for name in arguments.names or MACHINES]
    print("\n".join(ended))
    return int(any("  FAILED" in line for line in ended))


def _live(machine: Machine) -> str:
    print(f"{machine.name}: {machine.about}", file=sys.stderr)
    began = time.monotonic()
    with tempfile.TemporaryDirectory(prefix="swarmtui-") as directory:
        try:
            machine.live(Path(directory))
            how = "works"
        except Skipped as why:
            how = f"skipped: {why}"
        except BaseException as error:
            if isinstance(error, KeyboardInterrupt):
                raise
            traceback.print_exc()
            how = f"FAILED: {type(error).__name__}"
    return f"{machine.name:16} {time.monotonic() - began:4.0f} s  {how}"


if __name__ == "__main__":
    sys.exit(main())
