"""Parses typed times: `14:02`, `14:02:11.4`, `-30s`, `+2m`."""

import re
from datetime import UTC, datetime, timedelta

from swarmtui.objects.quantities import parse_duration_s

_TIME_OF_DAY = re.compile(r"(\d\d?):(\d\d)(?::(\d\d)(?:\.(\d{1,6}))?)?")


def parse_time_offset(text: str, shown_time: float, *, utc: bool = False) -> float | None:
    """Return the seconds from `shown_time` to the typed time, or None if the text does not look like a time.

    A time of day means its nearest occurrence. Raises ValueError for an invalid time.
    """
    if re.match(r"[-+]\d", text):
        seconds = parse_duration_s(text[1:])
        return -seconds if text[0] == "-" else seconds
    match = _TIME_OF_DAY.fullmatch(text)
    if match is None:
        return None
    hour, minute, second, fraction = match.groups("")
    # Event times are displayed truncated to milliseconds. Round up, so that a copied time includes its event.
    padding = "9" if len(fraction) == 3 else "0"
    microsecond = int(fraction.ljust(6, padding))
    try:
        typed = datetime.fromtimestamp(shown_time, UTC if utc else None).replace(
            hour=int(hour), minute=int(minute), second=int(second or 0), microsecond=microsecond
        )
    except ValueError:
        raise ValueError(f"invalid time {text!r}: expected a time such as 14:02:11") from None
    return min(((typed + timedelta(days)).timestamp() - shown_time for days in (-1, 0, 1)), key=abs)
