"""Paces the logins of an ssh that cannot share one, such as Windows' ssh.exe under WSL.

Each connection is then a login of its own, and only the engine's answer shows that it has succeeded. So the logins
since the last answer count as refused, and keep to the same limit as shared ones.
"""

import time

import httpcore
import trio

from swarmtui.docker_swarm.ssh import sharing
from swarmtui.docker_swarm.ssh.target import SshTarget

UNANSWERED_MAX = 3  # within as many periods of `sharing.RETRY_S`


class UnsharedLogins:
    def __init__(self, target: SshTarget) -> None:
        self._target = target
        self._started_at: list[float] = []  # of the recent logins since the last answer
        self._failure = ""

    async def next_arguments(self) -> list[str]:
        """Return the command for a login once one is allowed. Raises httpcore.ConnectError soon after a failure."""
        while True:
            now = time.monotonic()
            self._started_at = [at for at in self._started_at if now < at + UNANSWERED_MAX * sharing.RETRY_S]
            is_at_limit = len(self._started_at) >= UNANSWERED_MAX
            is_early = any(now < at + sharing.RETRY_S for at in self._started_at)
            if self._failure and (is_at_limit or is_early):
                raise httpcore.ConnectError(self._failure)
            if not is_at_limit:
                self._started_at.append(now)
                return self._target.arguments()
            await trio.sleep(sharing.POLL_S)

    def note_answer(self) -> None:
        self._started_at.clear()
        self._failure = ""

    def note_failure(self, cause: str) -> None:
        self._failure = cause
