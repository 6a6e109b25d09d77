"""Entry point of the host process; see `main`."""

import atexit
import gc
import sys

from swarmtui.host.main import main

atexit.register(gc.freeze)  # `down` waits for the exit, which then skips its garbage collections
sys.exit(main(sys.argv[1:]))
