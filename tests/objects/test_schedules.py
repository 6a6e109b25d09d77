"""Computing schedules, and parsing jobs from files."""

from datetime import datetime

import pytest

from swarmtui.objects.schedules import next_time
from swarmtui.objects.specs import GlobalJobMode, ReplicatedJobMode
from swarmtui.project.cluster_file import InvalidClusterFile, parse_cluster_file, parse_project
from swarmtui.project.export.cluster_toml import as_toml
from swarmtui.project.file_text import FileText


def at(text: str) -> float:
    return datetime.fromisoformat(text).timestamp()


def read(keys: str):
    text = f"services:\n  job: {{command: work, {keys}}}\n"
    return parse_project([FileText("compose.yaml", text)], environment={}, name="test")


@pytest.mark.parametrize(
    ("schedule", "after", "then"),
    [
        ("0 3 * * *", "2026-01-10 02:59:59.9+01:00", "2026-01-10 03:00+01:00"),
        ("0 3 * * *", "2026-01-10 03:00+01:00", "2026-01-11 03:00+01:00"),
        ("@weekly", "2026-01-07 12:00+01:00", "2026-01-11 00:00+01:00"),
        ("30 2 * * *", "2026-03-29 01:00+01:00", "2026-03-29 03:00+02:00"),  # DST skips 02:30.
        ("30 2 * * *", "2026-10-25 01:00+02:00", "2026-10-25 02:30+02:00"),  # DST repeats 02:30.
        ("30 2 * * *", "2026-10-25 02:10+01:00", "2026-10-26 02:30+01:00"),
        ("*/30 * * * *", "2026-10-25 02:30+02:00", "2026-10-25 02:00+01:00"),
    ],
)
def test_next_time_handles_dst_in_named_and_local_zones(schedule, after, then, monkeypatch):
    assert next_time(schedule, "Europe/Berlin", at(after)) == at(then)
    monkeypatch.setenv("TZ", "Europe/Berlin")
    assert next_time(schedule, "", at(after)) == at(then)


@pytest.mark.parametrize(
    ("keys", "mode"),
    [
        ("deploy: {mode: replicated-job, replicas: 5}, x-swarmtui: {max_concurrent: 2}", ReplicatedJobMode(5, 2)),
        ("deploy: {mode: global-job}", GlobalJobMode()),
        (
            "x-swarmtui: {schedule: '0  3 * * *', timezone: UTC}",
            ReplicatedJobMode(schedule="0 3 * * *", timezone="UTC"),
        ),
        ("deploy: {mode: global}, x-swarmtui: {schedule: '@daily'}", GlobalJobMode(schedule="@daily")),
    ],
)
def test_a_job_survives_conversion_to_toml(keys, mode):
    file = read(keys)
    assert file.services["job"].mode == mode
    assert parse_cluster_file(as_toml(file), environment={}, name="test").services == file.services


@pytest.mark.parametrize(
    ("keys", "sentence"),
    [
        ("x-swarmtui: {schedule: '0 25 * * *'}", "schedule: invalid schedule '0 25 * * *' (bad hour)"),
        ("x-swarmtui: {schedule: '0 0 */20 2 1#5'}", "no date matches it"),
        ("x-swarmtui: {schedule: 3}", "a schedule must be a string"),
        ("x-swarmtui: {schedule: $UNSET}", "schedule: is empty"),
        ("x-swarmtui: {schedule: '@daily', timezone: Mars/Olympus}", "unknown time zone 'Mars/Olympus'"),
        ("x-swarmtui: {timezone: UTC}", "timezone: needs a schedule"),
        ("x-swarmtui: {max_concurrent: 2}", "max_concurrent: requires mode replicated-job"),
        ("deploy: {mode: global-job, replicas: 2}", "one task on every eligible node"),
        (
            "deploy: {mode: global-job, update_config: {parallelism: 2}}",
            "a job cannot have an update or rollback config",
        ),
    ],
)
def test_an_invalid_job_is_rejected_with_its_line(keys, sentence):
    with pytest.raises(InvalidClusterFile, match=r"^line 2: ") as refused:
        read(keys)
    assert sentence in str(refused.value)
