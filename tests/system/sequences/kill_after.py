"""`python kill_after.py N WORDS…` runs a real swarmtui command, and kills it once it has sent N writes."""

import signal
import sys
from collections.abc import Callable
from functools import partialmethod
from pathlib import Path


def run(writes_left: int, words: list[str]) -> int:
    from swarmtui.cli.main import main
    from swarmtui.wire.stream import SocketStream
    from swarmtui.wire.tls import TlsStream
    from tests.system.virtual.commands import count_writes

    def write(stream: SocketStream, real_write: Callable[..., bool], data: bytes) -> bool:
        nonlocal writes_left
        is_sent = real_write(stream, data)
        writes_left -= count_writes(data)
        if writes_left <= 0:
            signal.raise_signal(signal.SIGKILL)
        return is_sent

    for kind in (SocketStream, TlsStream):
        kind.write = partialmethod(write, kind.write)
    return main(words)


if __name__ == "__main__":
    sys.path[0] = str(Path(__file__).parents[3])  # It runs in a project's directory.
    sys.exit(run(int(sys.argv[1]), sys.argv[2:]))
