"""Defines the errors of a Docker swarm. Each message is one sentence for the user."""

from swarmtui.util.errors import ExpectedError


class SwarmError(ExpectedError):
    """The base of all errors here."""


class SwarmUnreachable(SwarmError):
    """The engine cannot be reached or does not respond."""

    exit_code = 4
    is_temporary = True


class NoSuchContext(SwarmUnreachable):
    """Docker has no context of this name."""


class NoSwarmLeader(SwarmError):
    """The engine responds, but the swarm has no leader."""

    exit_code = 4
    is_temporary = True


class NotAManager(SwarmError):
    """The engine is a worker, is locked, or is not part of a swarm."""


class NotInSwarm(NotAManager):
    """The engine is not part of a swarm."""


class SwarmLocked(NotAManager):
    """The engine is a manager that has restarted with autolock, and waits for its key."""


class ReadOnly(SwarmError):
    """A change was attempted without `--write`. Nothing was sent."""


class WrongSwarm(SwarmError):
    """The context leads to a different swarm than it did at first, or than another context does."""


class SwarmSplit(SwarmError):
    """The contexts lead to two sides of a swarm that has split, so a change was refused. Nothing was sent."""


class ChangeUnconfirmed(SwarmError):
    """A change was sent but not confirmed. It must not be repeated automatically."""

    exit_code = 3
    is_uncertain = True

    @classmethod
    def because(cls, cause: str) -> ChangeUnconfirmed:
        return cls(f"the change may or may not have been applied: {cause}")


class SwarmRefused(SwarmError):
    """Docker's own error message, with its HTTP status."""

    def __init__(self, status: int, text: str) -> None:
        super().__init__(text)
        self.status = status
