"""The errors that commands raise, each with its exit code."""

from collections.abc import Iterable

from swarmtui.util.errors import ExpectedError


class CommandFailed(ExpectedError):
    """The command was refused or failed, and nothing was changed."""


class WrongUsage(CommandFailed):
    """The command line is invalid."""

    exit_code = 2


class TryLater(CommandFailed):
    """No cluster is running, or it has no quorum."""

    exit_code = 4
    is_temporary = True


class BuildFailed(CommandFailed):
    """The image of a service could not be built."""

    def __init__(self, text: str, service: str) -> None:
        super().__init__(text)
        self.service = service


class OutputLost(CommandFailed):
    """Writing to standard output failed, for example on a full disk. The command itself may have succeeded."""

    @classmethod
    def of(cls, error: OSError) -> OutputLost:
        return cls(f"cannot write output: {error.strerror}")


class FailedWith(CommandFailed):
    """A failure with an explicit exit code, such as that of a program."""

    def __init__(self, text: str, exit_code: int) -> None:
        super().__init__(text)
        self.exit_code = exit_code


class Reworded(FailedWith):
    """Another error with a new message. It keeps that error's exit code, and whether a retry may succeed."""

    def __init__(self, error: ExpectedError, text: str) -> None:
        super().__init__(text, error.exit_code)
        self.original = error
        self.is_temporary = error.is_temporary
        self.is_uncertain = error.is_uncertain
        if text == str(error):
            self.problem = error.problem
            self.advice = error.advice


class SomeFailed(FailedWith):
    """Some of a command's targets failed. It has no message, because each failure was already printed."""

    def __init__(self, exit_code: int = 1) -> None:
        super().__init__("", exit_code)

    @classmethod
    def of(cls, errors: Iterable[ExpectedError]) -> SomeFailed:
        """Combine the errors into one with the exit code and retry flags of the one with the highest exit code."""
        worst = max(errors, key=lambda error: error.exit_code)
        combined = cls(worst.exit_code)
        combined.is_temporary = worst.is_temporary
        combined.is_uncertain = worst.is_uncertain
        return combined
