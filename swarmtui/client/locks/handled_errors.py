"""Lists the exceptions because of which the running code is in an `except`, a `finally` or an exit method."""

import sys
from collections.abc import Iterator

import trio


def handled_errors(since: BaseException | None = None) -> Iterator[BaseException]:
    """Yield those exceptions, the latest first. `since` and the ones before it are left out."""
    return error_chain(sys.exception(), since)


def error_chain(error: BaseException | None, since: BaseException | None = None) -> Iterator[BaseException]:
    """Yield an exception, and those during whose handling it was raised. A group stands for its members."""
    is_part_of_timeout = False
    while error is not None and error is not since:
        if not is_part_of_timeout:
            yield from _members(error)
        # A timeout is raised from its own cancellation, which is then over.
        is_timeout = isinstance(error, TimeoutError | trio.TooSlowError)
        is_part_of_timeout = is_timeout and not isinstance(error.__context__, Exception)
        error = error.__context__


def _members(error: BaseException) -> Iterator[BaseException]:
    if isinstance(error, BaseExceptionGroup):
        for member in error.exceptions:
            yield from _members(member)
    else:
        yield error
