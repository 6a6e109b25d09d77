"""Recordings reproduce the console's pictures, survive truncation and contain no secrets."""

import asyncio
import gzip
import itertools
import json
import math
import os
from pathlib import Path

import attrs
import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from swarmtui.client.recording_file import RecordingError, RecordingReader, RecordingWriter
from swarmtui.console.history import timeline as timeline_module
from swarmtui.console.history.recorder import Recorder, read_observations
from swarmtui.console.history.replay import Replay
from swarmtui.console.history.travel import NoSuchMoment
from swarmtui.console.model.fold import Model
from swarmtui.console.model.node_condition import NodeCondition
from swarmtui.console.model.observations import HostSeen, MarkSeen, OutputSeen, RecordsSeen
from swarmtui.console.replay_app import ReplayApp
from swarmtui.host.faults import FaultTable
from swarmtui.objects.faults.fault_kinds import FaultKind
from swarmtui.objects.records import Secret, Task
from swarmtui.objects.specs import ContainerSpec, TaskSpec
from swarmtui.wire.host_calls import Power
from swarmtui.wire.node_calls import RecordsChanged
from swarmtui.wire.task_calls import OutputLine, OutputLines
from tests.console.support.driver import press
from tests.console.support.recordings import loaded_replay, record
from tests.console.support.timelines import ACTS, MANIFEST, folded, state_of, stream_of, timed_event, timeline_of

FAILOVER = [("kill", "n1", 1.0), ("start", "n1", 1.0)]


@pytest.mark.slow
@settings(max_examples=8, deadline=None)
@given(ACTS)
def test_a_replay_shows_what_the_console_showed(tmp_path_factory, acts) -> None:
    stream = stream_of(acts)
    live, replay = timeline_of(stream), loaded_replay(record(tmp_path_factory.mktemp("r") / "a.rec", stream))
    assert not replay.reader.damage
    assert replay.timeline.landmarks == live.landmarks
    for moment in (live.begins, *(mark.moment for mark in live.landmarks), live.ends):
        assert state_of(replay.timeline.state_at(moment)[0], moment) == state_of(live.state_at(moment)[0], moment)


def test_a_recording_that_starts_late_opens_with_the_current_state(tmp_path: Path) -> None:
    stream = stream_of([("kill", "n1", 1.0), ("silence", "n4", 40.0)])
    shown = loaded_replay(record(tmp_path / "a.rec", stream, len(stream) - 1)).hold().snapshot
    live = folded(stream).snapshot(stream[-1][0])
    assert (shown.quorum, shown.faults, shown.services) == (live.quorum, live.faults, live.services)
    assert [(n.condition, n.last) for n in shown.nodes] == [(n.condition, n.last) for n in live.nodes]
    assert NodeCondition.SILENT not in [condition for _, condition, _ in shown.node("n2").role_history]


def test_a_recording_opens_with_a_pause_although_a_report_was_in_flight(tmp_path: Path) -> None:
    stream = stream_of([])
    now, host = stream[-1][0], next(seen.report for _, seen in stream if isinstance(seen, HostSeen))
    mark = folded(stream).nodes["n1"].mark
    nodes = tuple(attrs.evolve(n, power=Power.PAUSED, since=now + 0.02) if n.name == "n1" else n for n in host.nodes)
    faults = FaultTable(("n1",)).add_power_fault(FaultKind.PAUSE, "n1", now + 0.01).reports()
    stream += [
        (now + 0.03, MarkSeen("n1", attrs.evolve(mark, time=now + 0.015))),
        (now + 0.5, HostSeen(attrs.evolve(host, nodes=nodes, faults=faults))),
        timed_event(now + 0.6, "the recording begins"),
    ]
    shown = loaded_replay(record(tmp_path / "a.rec", stream, len(stream) - 1)).hold().snapshot
    assert shown.node("n1").condition is NodeCondition.PAUSED


@settings(max_examples=40, deadline=None)
@given(st.data(), st.sampled_from([b"", bytes(600), b"\xff" * 9]))
def test_a_truncated_recording_keeps_every_complete_event(tmp_path_factory, data, rest: bytes) -> None:
    path = tmp_path_factory.mktemp("r") / "a.rec"
    stream = [timed_event(second, f"event {second}") for second in range(1, 9)]
    writer, sizes = RecordingWriter(path, MANIFEST, 1.0), []
    for now, observation in stream:
        writer.add(now, observation.event)
        writer.flush()
        sizes.append(path.stat().st_size)
    writer.close()
    cut = data.draw(st.integers(sizes[0], sizes[-1]))
    path.write_bytes(path.read_bytes()[:cut] + rest)
    reader, written = RecordingReader(path), sum(size <= cut for size in sizes)
    assert list(read_observations(reader))[:written] == stream[:written]
    assert "last complete event" in reader.damage


def test_corruption_is_distinguished_from_truncation(tmp_path: Path) -> None:
    path = record(tmp_path / "a.rec", [timed_event(1, "n1 leads")]).path
    stored = gzip.compress(gzip.decompress(path.read_bytes()), 0)
    for content, is_doubted in ((stored[:-9], False), (stored.replace(b"n1 leads", b"n3 leads"), True)):
        path.write_bytes(content)
        assert ("may be wrong" in loaded_replay(RecordingReader(path)).reader.damage) == is_doubted


@pytest.mark.skipif(not os.path.exists("/dev/full"), reason="there is no device that is always full")
def test_a_full_disk_ends_the_recording_with_one_sentence(tmp_path: Path) -> None:
    recorder, (now, observation) = Recorder(Model(MANIFEST)), timed_event(2, "kept")
    recorder.start(tmp_path / "a.rec", 1.0)
    recorder.add(observation, now)
    recorder.flush()
    with open("/dev/full", "wb") as full:
        os.dup2(full.fileno(), recorder._writer._file.fileno())
    recorder.add(observation, now)
    with pytest.raises(RecordingError, match="No space left"):
        recorder.flush()
    assert recorder.path is None
    assert list(read_observations(RecordingReader(tmp_path / "a.rec"))) == [(now, observation)]


@pytest.mark.parametrize("start", [0, 1])
def test_an_admins_console_records_no_secret(tmp_path: Path, start: int) -> None:
    task = Task(id="t", service_id="s", service_name="web", spec=TaskSpec(ContainerSpec(env=("PASSWORD=hunter2",))))
    stream = [
        (1.0, RecordsSeen("n1", RecordsChanged(5, True, (task, Secret(id="x", name="x", data=b"hunter2"))))),
        (2.0, OutputSeen("n1", OutputLines("t", (OutputLine(2.0, "stdout", "hunter2"),)))),
    ]
    everything = str(list(read_observations(record(tmp_path / "a.rec", stream, start))))
    text = gzip.decompress((tmp_path / "a.rec").read_bytes())
    assert "PASSWORD" in everything
    assert b"hunter2" not in text
    assert b"aHVudGVy" not in text


@pytest.mark.parametrize(
    ("content", "sentence"),
    [
        (b"", "is not a recording"),
        (b"[cluster]\n", "is not a recording"),
        (gzip.compress(json.dumps([1, "Header", {"format": 99, "version": "9"}]).encode() + b"\n"), "has format 99"),
    ],
    ids=["empty", "text", "newer"],
)
def test_another_file_is_neither_opened_nor_overwritten(tmp_path: Path, content: bytes, sentence: str) -> None:
    (path := tmp_path / "a.rec").write_bytes(content)
    with pytest.raises(RecordingError, match=sentence):
        RecordingReader(path)
    with pytest.raises(RecordingError, match="already exists"):
        RecordingWriter(path, MANIFEST, 1.0)


@pytest.mark.slow
def test_a_recording_too_long_for_memory_plays_to_its_end_and_opens_anywhere(tmp_path: Path, monkeypatch) -> None:
    monkeypatch.setattr(timeline_module, "TIMELINE_BYTES_MAX", 150_000)
    monkeypatch.setattr(timeline_module, "CHUNK_WEIGHT", 30)
    stream = stream_of([])
    stream += [timed_event(stream[-1][0] + second, f"event {second}.") for second in range(1, 900)]
    reader = record(tmp_path / "a.rec", stream)
    replay = Replay(reader, itertools.count(0, 50).__next__)
    replay.continue_reading(math.inf)
    with pytest.raises(NoSuchMoment, match="--at"):
        replay.go_to("event 890.")
    with pytest.raises(NoSuchMoment, match=r"expected a time such as 14:02:11$"):
        replay.go_to("25:00")
    replay.toggle_pause()
    while replay.time_view().is_playing:
        replay.tick()
    assert replay.hold().event.text == "event 899."
    assert Replay(reader, lambda: 0.0, at="event 890.").hold().event.text == "event 890."


@pytest.mark.slow
def test_a_replay_is_played_and_slowed_with_keys(tmp_path: Path) -> None:
    clock = [0.0]
    reader = record(tmp_path / "a.rec", stream_of(FAILOVER))
    app = ReplayApp(reader, now=lambda: clock[0], paint_interval_s=None, ascii_only=False)

    async def scene() -> None:
        async with app.run_test() as pilot:
            screen = await press(app, pilot, "K", "-", "4")
            assert all(words in screen for words in ("‖ REPLAY", "0.5x", "HEALTHY", "do not include task output"))
            assert app.screen is app.main_screen
            await pilot.press("space")
            clock[0] += 3
            assert "KILLED" in await press(app, pilot)
            assert app.state.held_view.moment == app.state.travel.timeline.begins + 1.5

    asyncio.run(scene())


@pytest.mark.slow
def test_a_jump_waits_for_the_part_that_is_still_loading(tmp_path: Path) -> None:
    record(tmp_path / "a.rec", stream_of(FAILOVER * 10))
    loaded = loaded_replay(RecordingReader(tmp_path / "a.rec"))
    loading = Replay(RecordingReader(tmp_path / "a.rec"), lambda: 0.0)
    assert not loading.is_read
    for replay in (loaded, loading):
        replay.go_to("+15s")
    assert loading.hold().moment == loaded.hold().moment
