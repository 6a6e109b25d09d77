"""Computes when a schedule such as `0 3 * * *` is due. `cronsim` follows Debian's cron, also across DST changes."""

import os
from collections.abc import Iterator
from contextlib import contextmanager
from datetime import UTC, datetime, tzinfo

SCHEDULE_LENGTH_MAX = 200  # in characters
ZONE_LENGTH_MAX = 64
LOCAL_ZONE_FILE = "/etc/localtime"

_NICKNAMES = {
    "@hourly": "0 * * * *",
    "@daily": "0 0 * * *",
    "@midnight": "0 0 * * *",
    "@weekly": "0 0 * * 0",
    "@monthly": "0 0 1 * *",
    "@yearly": "0 0 1 1 *",
    "@annually": "0 0 1 1 *",
}
_FIELD_COUNT = 5
_EXPECTED_FIELDS = 'expected minute, hour, day, month and weekday, as in "0 3 * * *"'
_EXPECTED_SYNTAX = f"{_EXPECTED_FIELDS}, or @hourly, @daily, @weekly, @monthly"


def check_schedule(value: object) -> str:
    """Validate a schedule and normalize its spaces. "" means no schedule. Raises ValueError."""
    if not isinstance(value, str) or len(value) > SCHEDULE_LENGTH_MAX:
        raise ValueError(f"a schedule must be a string of at most {SCHEDULE_LENGTH_MAX} characters; {_EXPECTED_SYNTAX}")
    schedule = " ".join(value.split())
    if schedule:
        _next_time_in_zone(UTC, schedule, 0.0)
    return schedule


def check_timezone(value: object) -> str:
    """Validate a time zone such as Europe/Berlin. "" means the local zone. Raises ValueError."""
    if not isinstance(value, str) or len(value) > ZONE_LENGTH_MAX:
        raise ValueError("a time zone must be a name such as UTC or Europe/Berlin")
    if value:
        _named_zone(value)
    return value


def next_time(schedule: str, timezone: str, after: float) -> float:
    """Return the first scheduled time later than `after`, in epoch seconds. Raises ValueError."""
    zone = _named_zone(timezone) if timezone else _local_zone()
    return _next_time_in_zone(zone, schedule, after)


def has_time_of_day(schedule: str) -> bool:
    """Whether the schedule names a time of day, like `0 3 * * *`, and not just an interval, like `*/5 * * * *`."""
    minute, hour = _expand_nickname(schedule).split()[-5:-3]
    return not minute.startswith("*") and not hour.startswith("*")


def format_local_time(when: float) -> str:
    """Format a time in the local zone as `2026-03-01 03:00`, with seconds only if they are not zero."""
    return datetime.fromtimestamp(when).isoformat(" ", "seconds").removesuffix(":00")


def _expand_nickname(schedule: str) -> str:
    return _NICKNAMES.get(schedule.strip().lower(), schedule)


@contextmanager
def _guard_import() -> Iterator[None]:
    """Turn a failed lazy import into ValueError, so that running out of descriptors does not crash the leader."""
    try:
        yield
    except (ImportError, OSError) as error:
        raise ValueError(f"cannot load the schedule parser: {error}") from None


def _next_time_in_zone(zone: tzinfo, schedule: str, after: float) -> float:
    with _guard_import():
        from cronsim import CronSim, CronSimError

    try:
        for moment in CronSim(_expand_nickname(schedule), datetime.fromtimestamp(after, zone)):
            if moment.timestamp() > after:  # When DST ends and an hour repeats, cronsim may yield a past time.
                return moment.timestamp()
    except CronSimError as error:
        # A nickname is no remedy for one wrong field, and Compose's jobs cannot have one.
        expected = _EXPECTED_FIELDS if len(schedule.split()) == _FIELD_COUNT else _EXPECTED_SYNTAX
        raise ValueError(f"invalid schedule {schedule!r} ({str(error).lower()}): {expected}") from None
    raise ValueError(f"invalid schedule {schedule!r}: no date matches it")


def _named_zone(name: str) -> tzinfo:
    with _guard_import():
        from zoneinfo import ZoneInfo

    try:
        return UTC if name == "UTC" else ZoneInfo(name)
    except KeyError, ValueError, OSError:
        raise ValueError(f"unknown time zone {name!r}: expected a name such as UTC or Europe/Berlin") from None


def _local_zone() -> tzinfo:
    """Return the local time zone with its DST rules, or else the current fixed offset."""
    with _guard_import():
        from zoneinfo import ZoneInfo

    name = os.environ.get("TZ", LOCAL_ZONE_FILE).removeprefix(":")
    try:
        if not name.startswith("/"):
            return _named_zone(name)
        with open(name, "rb") as file:
            return ZoneInfo.from_file(file)
    except ValueError, OSError:
        return datetime.now().astimezone().tzinfo or UTC
