"""Exception groups, as trio's nurseries raise them. Imports nothing else of the project."""

from __future__ import annotations


def first_leaf(error: BaseException) -> BaseException:
    """The first exception in a group that is no group itself; of any other exception itself."""
    while isinstance(error, BaseExceptionGroup):
        error = error.exceptions[0]
    return error
