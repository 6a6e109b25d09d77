"""A closed port is on the first screen, although the cluster is healthy."""

import attrs
import pytest

from swarmtui.console.model.observations import HostSeen
from swarmtui.console.panes.services.port_notes import header_text
from swarmtui.health.notes import HealthNote
from swarmtui.wire.host_calls import PortNote, SilentPort, WrongConnection
from tests.console.support.driver import press, resize
from tests.console.support.fake_cluster import ScriptedCluster
from tests.console.support.recordings import loaded_replay, record


def report_notes(app, cluster, *notes: PortNote) -> None:
    app.state.drain_buffer()
    cluster.emit(HostSeen(attrs.evolve(app.state.model.host.report, port_notes=notes)))


@pytest.mark.slow
def test_the_header_has_the_newest_note_and_each_service_has_its_own(ui):
    async def scene(app, cluster, pilot):
        closed = PortNote("web", 3000, cluster.now - 40)
        report_notes(app, cluster, PortNote("ticker", 9229, cluster.now - 90, "127.0.0.1"), closed)
        header = "HEALTHY   ◇ web: port 3000 closed 40 s ago, +1 more"
        assert header in await press(app, pilot)
        screen = await press(app, pilot, "v")
        assert header in screen
        assert "◇ web     no :3000" in screen
        assert "◇ ticker  no :9229" in screen
        assert "ticker: port 9229 listens only on 127.0.0.1" in await press(app, pilot, "end", "up", "enter")
        assert "port 9229 listens only" in await press(app, pilot, "escape", "f")
        report_notes(app, cluster)
        assert "◇" not in await press(app, pilot)

    ui(scene)


@pytest.mark.slow
def test_a_wrong_connection_is_not_shown_as_a_closed_port(ui):
    async def scene(app, cluster, pilot):
        wrong = WrongConnection("web", "web.1", 5432, "db", "the cluster in /shop", cluster.now)
        app.state.drain_buffer()
        cluster.emit(HostSeen(attrs.evolve(app.state.model.host.report, wrong_connections=(wrong,))))
        screen = await press(app, pilot, "v")
        assert "HEALTHY   ◇ web: wrong server on port 5432" in screen
        assert "◇ web     wrong port" in screen

    ui(scene)


@pytest.mark.slow
def test_a_note_leaves_the_header_to_a_problem(ui):
    async def scene(app, cluster, pilot):
        cluster.apply_command("kill", "n4", "n5")
        header = (await press(app, pilot)).splitlines()[0]
        report_notes(app, cluster, PortNote("web", 3000, cluster.now - 40))
        assert header in await press(app, pilot)
        await resize(pilot, 200, 24)
        assert "web: port 3000 closed" in (await press(app, pilot)).splitlines()[0]

    ui(scene)


@pytest.mark.slow
def test_each_service_that_does_not_answer_shows_its_port(ui):
    async def scene(app, cluster, pilot):
        silent = (SilentPort("web", "web.1", 3000), SilentPort("ticker", "ticker.1", 4000))
        app.state.drain_buffer()
        cluster.emit(HostSeen(attrs.evolve(app.state.model.host.report, silent_ports=silent)))
        screen = await press(app, pilot, "v")
        assert "✗ web     no :3000" in screen
        assert "✗ ticker  no :4000" in screen

    ui(scene)


def test_a_long_name_does_not_push_the_port_out_of_the_header():
    name = "long-" * 12
    note = HealthNote(name, 65535, f"{name}: port 65535 closed 40 s ago; 2 connections are still open")
    for room in range(43, 150):
        text = header_text([note, note], room)
        assert "port 65535 closed" in text
        assert len(text) <= room


@pytest.mark.parametrize("starts_later", [False, True])
def test_a_recording_keeps_a_note_with_its_age_at_that_time(tmp_path, starts_later):
    cluster = ScriptedCluster()
    stream = []
    cluster.start(lambda observation: stream.append((cluster.now, observation)))
    cluster.open()
    report = next(seen.report for _, seen in stream if isinstance(seen, HostSeen))
    cluster.emit(HostSeen(attrs.evolve(report, port_notes=(PortNote("web", 3000, cluster.now - 40),))))
    cluster.emit_records()
    replay = loaded_replay(record(tmp_path / "notes.rec", stream, len(stream) - 1 if starts_later else 0))
    model, _ = replay.timeline.state_at(replay.timeline.ends)
    assert [note.text for note in model.snapshot(cluster.now).notes] == ["web: port 3000 closed 40 s ago"]
