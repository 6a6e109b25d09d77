"""Formats durations and times for display."""

import time


def format_duration(seconds: float) -> str:
    """Format a measured duration: `83 ms`, `0.6 s`, `12 s`, `3m05s`."""
    seconds = max(0.0, seconds)
    if seconds < 0.2:
        return f"{max(1, round(seconds * 1000))} ms"
    if seconds < 9.95:
        return f"{seconds:.1f} s"
    if seconds < 99.5:
        return f"{round(seconds)} s"
    return format_age(seconds)


def format_age(seconds: float) -> str:
    """Format an age in at most six characters, up to 99 days: `4s`, `2m14s`, `3h12m`, `5d03h`."""
    whole = max(0, int(seconds))
    if whole < 60:
        return f"{whole}s"
    if whole < 3600:
        return f"{whole // 60}m{whole % 60:02}s"
    if whole < 86_400:
        return f"{whole // 3600}h{whole % 3600 // 60:02}m"
    return f"{whole // 86_400}d{whole % 86_400 // 3600:02}h"


def clock_text(moment: float, now: float, *, milliseconds: bool = False, utc: bool = False) -> str:
    """Format a timestamp as `12:01:07` or `12:01:07.412`, after its day unless that is the day of `now`.

    An earlier or later day reads `Dec 28 12:01:07`, and one of another year `Dec 28 2025 12:01:07`.
    """
    to_calendar = time.gmtime if utc else time.localtime
    date = to_calendar(moment)
    today = to_calendar(now)
    if date.tm_year != today.tm_year:
        text = time.strftime("%b %d %Y %H:%M:%S", date)
    elif date.tm_yday != today.tm_yday:
        text = time.strftime("%b %d %H:%M:%S", date)
    else:
        text = time.strftime("%H:%M:%S", date)
    if not milliseconds:
        return text
    return f"{text}.{int(moment * 1000) % 1000:03}"
