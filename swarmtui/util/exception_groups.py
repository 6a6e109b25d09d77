"""Takes errors out of the exception groups that trio's nurseries raise."""

from collections.abc import AsyncIterator
from contextlib import asynccontextmanager

import trio


def primary_error(error: BaseException) -> BaseException:
    """Return the most important error in a group of any depth. Any other exception is returned as it is."""
    while isinstance(error, BaseExceptionGroup):
        error = min(error.exceptions, key=_error_priority)
    return error


@asynccontextmanager
async def open_unwrapping_nursery() -> AsyncIterator[trio.Nursery]:
    """Open a nursery that raises its most important error instead of a group.

    If the body itself raises an exception group, the caller gets that group unchanged."""
    errors: list[BaseException] = []
    try:
        async with trio.open_nursery() as nursery:
            try:
                yield nursery
            except Exception as error:  # caught here, because the nursery would replace a group with a copy
                errors.append(error)
                nursery.cancel_scope.cancel()
    except BaseExceptionGroup as group:
        errors += group.exceptions
    if errors:
        raise min(errors, key=_error_priority)


def _error_priority(member: BaseException) -> tuple[bool, bool]:
    """Return a sort key that puts Ctrl-C first and cancellations last. Other errors keep their order."""
    error = primary_error(member)
    return not isinstance(error, KeyboardInterrupt), isinstance(error, trio.Cancelled)
