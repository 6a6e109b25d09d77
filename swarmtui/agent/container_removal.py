"""An alias of `engine.removal`, kept because running 0.5.0 clusters start this module when a node dies."""

import sys

from swarmtui.engine.removal import main

if __name__ == "__main__":
    sys.exit(main())
