"""`swarmtui`, but it waits for the warm process on a busy machine too, and records if it ran the command itself."""

import atexit
import os
import sys
from pathlib import Path

from swarmtui.cli import handover, start

MARKER_VARIABLE = "TEST_RAN_IN_OWN_PROCESS"
TIMEOUT_S = 60.0

if __name__ == "__main__":
    handover.RESPONSE_TIMEOUT_S = TIMEOUT_S
    handover.START_TIMEOUT_S = TIMEOUT_S
    atexit.register(Path(os.environ[MARKER_VARIABLE]).touch)  # after a handover, the process exits without this
    sys.exit(start.main())
