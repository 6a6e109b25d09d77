"""Entry point of the host process; see `main`."""

import os
import sys

from swarmtui.host.main import main

status = main(sys.argv[1:])
os._exit(status)  # skips the interpreter's cleanup, for which `down` would wait
