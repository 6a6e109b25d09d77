"""Takes a lock and writes its own name to a key. It exits with an error if it has lost the lock.

It writes again whenever it is resumed, so every pause falls at the worst moment: just before a write.
"""

import os
import signal
import sys

import swarmtui
from swarmtui.client import LockLost

LOCK = "report"
KEY = "author"
LEASE_S = 8.0


def main() -> None:
    name = os.environ["SWARMTUI_SERVICE"]
    signal.pthread_sigmask(signal.SIG_BLOCK, {signal.SIGCONT})  # before the client starts its thread, which inherits it
    with swarmtui.connect() as cluster:
        print("waiting for the lock")
        try:
            with cluster.kv.lock(LOCK, ttl_s=LEASE_S) as fence:
                print(f"got the lock at index {fence.version}")
                while True:
                    print(f"writing {KEY} = {name}")
                    cluster.kv.put(KEY, name)
                    signal.sigwait({signal.SIGCONT})
        except LockLost:
            sys.exit("LockLost: the lock is no longer mine")


if __name__ == "__main__":
    main()
