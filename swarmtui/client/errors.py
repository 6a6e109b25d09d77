"""The client's exceptions, each with a message and an exit code.

Exit code 1 means that nothing changed, 3 that the outcome is unknown, and 4 that there is no cluster or no quorum yet.
"""

from typing import Any

from swarmtui.util.errors import ExpectedError

REFUSED = 1
UNKNOWN = 3
TRY_LATER = 4


class ClientError(ExpectedError):
    """Base class of all client errors."""

    exit_code = REFUSED

    def __reduce__(self) -> tuple[Any, ...]:
        """Let a process pool pass the error on. By default, pickle would call `__init__` with only the message."""
        return _unpickle_error, (type(self), self.args), vars(self)


def _unpickle_error(error_type: type[ClientError], args: tuple[object, ...]) -> ClientError:
    return error_type.__new__(error_type, *args)


class Refused(ClientError):
    """The request was rejected and had no effect. `rule` is a short, fixed name for the reason."""

    def __init__(self, rule: str, reason: str) -> None:
        super().__init__(reason)
        self.rule = rule


class Conflict(Refused):
    """The object is not at the expected version. Read it again before retrying.

    `kv.write` sets `key` to a key whose condition has failed, if it can tell.
    """

    def __init__(self, expected: int | None, found: int | None, reason: str, *, key: str = "") -> None:
        super().__init__("conflict", reason)
        self.expected = expected
        self.found = found
        self.key = key


class TryAgain(ClientError):
    """Base class of the errors that mean that the request had no effect, and may succeed later."""

    exit_code = TRY_LATER
    is_temporary = True


class NoQuorum(TryAgain):
    """Too few managers are reachable to accept writes. Running tasks keep running."""

    def __init__(self, reachable: int, needed: int, voters: int, *, instead: str = "", known: bool = True) -> None:
        """`instead` suggests an alternative that needs no quorum. `known` is False if managers may just be slow."""
        if known:
            problem = f"no quorum: {reachable} of {voters} managers reachable, {needed} needed"
            advice = f"running tasks keep running, or {instead}" if instead else "running tasks keep running"
        else:
            problem = f"quorum unknown: {reachable} of {voters} managers responded in time, {needed} needed"
            advice = "try again"
        super().__init__(problem, advice=advice)
        self.reachable = reachable
        self.needed = needed
        self.voters = voters


class NoLeader(TryAgain):
    """Enough managers are reachable, but they have not elected a leader yet."""


class Unknown(ClientError):
    """The request timed out and its outcome is unknown: it may have taken effect, or still may."""

    exit_code = UNKNOWN
    is_uncertain = True


class NotReached(TryAgain):
    """A node is unreachable. `refused` is true if nothing is listening at its address."""

    def __init__(self, node: str, reason: str, *, refused: bool = False) -> None:
        super().__init__(f"{node} is unreachable: {reason}", advice="see swarmtui status")
        self.node = node
        self.reason = reason
        self.refused = refused


class NoHost(TryAgain):
    """The cluster is not running on this machine."""


class NoCluster(TryAgain):
    """No matching cluster was found."""


class LockHeld(Refused):
    """The lock could not be acquired before the timeout."""

    def __init__(self, name: str, reason: str) -> None:
        super().__init__("held", f"lock {name} {reason}")


class LockLost(ClientError):
    """The lease was lost while holding the lock. Work done under the lock may be incomplete."""

    exit_code = UNKNOWN
    is_uncertain = True

    def __init__(self, name: str, reason: str) -> None:
        super().__init__(f"lock {name} was lost: {reason}")
        self.lock_name = name


class NotHealthy(ClientError):
    """Services did not become healthy in time. The message ends with their last output."""


class OldPortWarning(UserWarning):
    """A service that uses `port`, such as a published port that `start` replaced, would reach another program.

    It is also issued if the development cluster has refused a task of the temporary cluster at that port, or has served
    a caller that may be such a task.
    """

    def __init__(self, text: str, port: int = 0) -> None:
        super().__init__(text)
        self.port = port


class FaultMissedWarning(UserWarning):
    """A network fault does not affect traffic that it should, so a test may pass without experiencing the fault."""


class PlainKeyWarning(UserWarning):
    """A client waits for a lock whose key was written like any other. Such a key has no lease, and never expires."""


class StartFailed(ClientError):
    """`start` could not run the project. If a service failed, the message ends with its last output."""


def closed_error() -> ClientError:
    return ClientError("the connection is closed; use the cluster inside its `with` block")
