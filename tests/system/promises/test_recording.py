"""A format 1 recording opens in every later version. It was made on five real managers; never regenerate it."""

import json
import math
from pathlib import Path

import pytest

from swarmtui.cli.main import main
from swarmtui.client.recording_file import RecordingReader
from swarmtui.console.history.recorder import read_observations
from swarmtui.console.history.replay import Replay
from swarmtui.console.model.node_condition import NodeCondition
from swarmtui.console.model.observations import RecordsSeen
from swarmtui.console.spec_text import change_lines, spec_lines
from swarmtui.health.managers.quorum import QuorumHealth
from swarmtui.objects.records import Service, Task

pytestmark = pytest.mark.slow

KEPT = Path(__file__).parents[2] / "data" / "recording-1.rec"


def test_the_recording_replays_its_partition_and_failover() -> None:
    replay = Replay(RecordingReader(KEPT), lambda: 0.0)
    replay.continue_reading(math.inf)
    assert not replay.reader.damage
    first = replay.hold().snapshot
    assert (first.quorum.health, len(first.nodes), first.service("web").running) == (QuorumHealth.HEALTHY, 6, 3)
    old = first.leadership.name

    replay.jump_to_landmark(1)
    assert replay.hold().event.text == "before the cut"
    assert "put colour = green" in str(replay.hold().log.nodes[old].lines)
    replay.jump_to_landmark(1)
    assert replay.hold().snapshot.node(old).condition is NodeCondition.DOUBTED
    replay.go_to("lost contact")
    assert replay.hold().snapshot.node(old).condition is NodeCondition.FOLLOWER
    replay.go_to("fault kill")
    assert replay.hold().snapshot.quorum.health is QuorumHealth.NO_LEADER
    assert replay.show(replay.ends).snapshot.quorum.health is QuorumHealth.HEALTHY


def test_the_recordings_frames_and_events_can_be_exported(tmp_path: Path, capfd, monkeypatch) -> None:
    monkeypatch.setenv("XDG_CONFIG_HOME", str(tmp_path))
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path))
    assert main(["replay", str(KEPT), "--events", "--format", "json"]) == 0
    events = [json.loads(line) for line in capfd.readouterr().out.splitlines()]
    assert [event["data"]["kind"] for event in events if event["kind"] == "fault"] == ["partition"] * 2 + ["kill"] * 2
    assert main(["replay", str(KEPT), "--at", "fault kill", "--save", str(tmp_path / "a.svg")]) == 0
    picture = (tmp_path / "a.svg").read_text()
    assert picture.startswith("<svg")
    assert "KILLED" in picture


def test_a_swarm_recorded_by_0_18_shows_the_spec_of_a_service_with_volume_labels() -> None:
    """Its volume has the labels `backup` and `backup.schedule`, and the last update has added a tmpfs."""
    reader = RecordingReader(KEPT.with_name("recording-0.18.0-swarm.rec"))
    changes = [seen.change for _, seen in read_observations(reader) if isinstance(seen, RecordsSeen)]
    records = [record for change in changes for record in change.records]
    (service,) = (record for record in records if isinstance(record, Service))
    assert not reader.damage
    assert "Hostname: db1" in spec_lines(service.spec, hides_values=True)
    changed_lines = change_lines(service.previous_spec, service.spec, hides_values=True)
    assert any(line.endswith("TmpfsOptions.SizeBytes: (none) → 1024") for line in changed_lines)
    task_specs = [record.spec for record in records if isinstance(record, Task)]
    assert service.spec.task_template in task_specs
