"""Starts the process in which a student's code runs, and talks to it.

The process has a fixed hash seed, so that sets have the same order in every run, and no terminal. Whatever the code
does to that process, the command goes on.
"""

import os
import subprocess
import time
from multiprocessing import Pipe
from pathlib import Path
from typing import Self

from swarmtui import program
from swarmtui.lab.student.failures import Failure, FailureKind
from swarmtui.lab.student.records import Examine, Play, PlayedMove, Progress, Verdict
from swarmtui.lab.syntax import InvalidMove

SILENCE_S_MAX = 30.0
LAST_WAIT_S = 1.0  # the deadline may have passed while Ctrl-Z had stopped both processes

type Answer = Progress | Verdict | PlayedMove | InvalidMove | Failure


class StudentProcess:
    """The process for one file. Use it in a `with` statement, which ends it."""

    def __init__(self, path: Path) -> None:
        self.connection, other_end = Pipe()
        self.deadline = time.monotonic() + SILENCE_S_MAX  # for the next answer
        with other_end:
            self._process = subprocess.Popen(
                program.command("swarmtui.lab.student.worker", str(other_end.fileno()), str(path)),
                env={**os.environ, "PYTHONHASHSEED": "0"},
                pass_fds=[other_end.fileno()],
                stdin=subprocess.DEVNULL,
                stdout=subprocess.DEVNULL,
                stderr=subprocess.DEVNULL,
            )

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_exception: object) -> None:
        self.close()

    def close(self) -> None:
        self._process.kill()
        self._process.wait()
        self.connection.close()

    def send(self, request: Examine | Play) -> None:
        self.deadline = time.monotonic() + SILENCE_S_MAX
        try:
            self.connection.send(request)
        except ConnectionError:
            pass  # `receive` reports that the process has ended

    def receive(self) -> Answer:
        """Wait for the next answer. Return a failure if the process has ended, or stays silent until the deadline."""
        if not self.connection.poll(max(LAST_WAIT_S, self.deadline - time.monotonic())):
            self._process.kill()
            problem = f"Your code has not returned for {SILENCE_S_MAX:g} s."
            advice = "Look for a call that waits, and for a loop with a bare 'except:' in it."
            return Failure(FailureKind.NO_RESULT, f"{problem} {advice}")
        try:
            answer: Answer = self.connection.recv()
        except EOFError, ConnectionError:
            problem = "The process that runs your code has ended."
            return Failure(FailureKind.NO_RESULT, f"{problem} Look for os._exit, and for data that grows without end.")
        self.deadline = time.monotonic() + SILENCE_S_MAX
        return answer
