"""Forwards to `engine.removal`: a running cluster of version 0.5.0 starts this module from disk when a node dies."""

import sys

from swarmtui.engine.removal import main

if __name__ == "__main__":
    sys.exit(main())
