"""An alias of `engine.removal`. Clusters still running 0.5.0 start it under this name when a node dies."""

import sys

from swarmtui.engine.removal import main

if __name__ == "__main__":
    sys.exit(main())
