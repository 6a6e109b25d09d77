"""The errors that commands raise, each with its exit code."""

from __future__ import annotations

from swarmtui.util.errors import ExpectedError


class CommandFailed(ExpectedError):
    """The command was refused or failed, and nothing was changed."""


class WrongUsage(CommandFailed):
    """The command line is invalid."""

    exit_code = 2


class TryLater(CommandFailed):
    """No cluster is running, or it has no quorum."""

    exit_code = 4


class FailedWith(CommandFailed):
    """A failure with an explicit exit code, usually that of the underlying error."""

    def __init__(self, text: str, exit_code: int) -> None:
        super().__init__(text)
        self.exit_code = exit_code


class SomeFailed(FailedWith):
    """Some of a command's targets failed. It has no message, because each failure was already printed."""

    def __init__(self, exit_code: int = 1) -> None:
        super().__init__("", exit_code)
