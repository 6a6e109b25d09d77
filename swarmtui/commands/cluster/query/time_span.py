"""Parses `--since` and `--until` in Docker's time formats."""

import math
from collections.abc import Callable
from datetime import datetime

import attrs

from swarmtui.commands.framework.command import Arguments, option
from swarmtui.commands.framework.errors import WrongUsage
from swarmtui.objects.quantities import parse_duration_s

Moment = Callable[[float], float]
"""A function that takes the current Unix time and returns the Unix time that the user specified."""


def parse_moment(text: str) -> Moment:
    """Parse a duration ago (`42m`), a timestamp (`2013-01-02T13:23:37Z`), or seconds since the epoch."""
    try:
        age_s = parse_duration_s(text)
    except ValueError:
        pass
    else:
        return lambda now: now - age_s
    try:
        moment = float(text) if text.replace(".", "", 1).isdecimal() else _timestamp(text)
    except ValueError:
        raise ValueError(
            f"invalid time {text!r}: "
            'expected a duration such as "42m" (ago) or a timestamp such as "2026-01-31T13:23:37Z"'
        ) from None
    return lambda _: moment


def _timestamp(text: str) -> float:
    moment = datetime.fromisoformat(text)
    return (moment if moment.tzinfo else moment.astimezone()).timestamp()


SINCE = option("--since", 'Start at this time ("42m" ago, "2026-01-31T13:23:37Z")', metavar="TIME", reader=parse_moment)
UNTIL = option("--until", "Stop at this time (same formats as --since)", metavar="TIME", reader=parse_moment)


@attrs.frozen
class Span:
    """A closed time interval. None means that it is unbounded on that side."""

    since: float | None = None
    until: float | None = None

    def __contains__(self, moment: float) -> bool:
        oldest = -math.inf if self.since is None else self.since
        newest = math.inf if self.until is None else self.until
        return oldest <= moment <= newest


def requested_span(arguments: Arguments, now: float) -> Span:
    """Return the interval of --since and --until. Raises WrongUsage if it ends before it begins."""
    since = arguments.get(SINCE)
    until = arguments.get(UNTIL)
    span = Span(None if since is None else since(now), None if until is None else until(now))
    if span.since is not None and span.until is not None and span.until < span.since:
        raise WrongUsage(f"--until is {span.since - span.until:.3g} s before --since; use a later time")
    return span
