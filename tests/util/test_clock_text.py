"""A time that is not today's has its day."""

import time
from datetime import UTC, datetime

import pytest

from swarmtui.util.durations import clock_text


def at(text: str) -> float:
    return datetime.fromisoformat(text).replace(tzinfo=UTC).timestamp()


@pytest.mark.parametrize(
    ("moment", "text"),
    [
        ("2027-03-05 00:00:00", "00:00:00"),
        ("2027-03-05 23:59:59", "23:59:59"),
        ("2027-03-04 23:59:59", "Mar 04 23:59:59"),
        ("2027-03-06 08:05:23", "Mar 06 08:05:23"),
        ("2026-03-05 08:05:23", "Mar 05 2026 08:05:23"),
    ],
)
def test_only_another_day_is_named(moment, text):
    assert clock_text(at(moment), at("2027-03-05 00:00:01"), utc=True) == text


def test_the_day_changes_at_local_midnight(monkeypatch):
    moment = at("2027-03-05 04:59:59.250")
    now = at("2027-03-05 05:00:01")
    try:
        with monkeypatch.context() as patch:
            patch.setenv("TZ", "EST5")
            time.tzset()
            assert clock_text(moment, now, milliseconds=True) == "Mar 04 23:59:59.250"
            assert clock_text(moment, now, utc=True) == "04:59:59"
    finally:
        time.tzset()
