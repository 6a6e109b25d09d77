"""Entry point of the host process; see `main`."""

import sys

from swarmtui.host.main import main

sys.exit(main(sys.argv[1:]))
