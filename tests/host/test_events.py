"""The host's event ring, its log file and process identities."""

import os
from pathlib import Path

import pytest
import trio

from swarmtui.datadir.files import LAST_LINE_MAX, last_line
from swarmtui.datadir.process_identity import ProcessName
from swarmtui.host import log as log_module
from swarmtui.host.events import EVENTS_MAX, EventRing
from swarmtui.host.log import HostLog
from swarmtui.objects.events import Event
from swarmtui.objects.events.data import PortNotice
from tests.support.waiting import PATIENCE_S


async def take(ring: EventRing, after_seq: int, count: int) -> list[Event]:
    found: list[Event] = []
    with trio.fail_after(PATIENCE_S):
        async for event in ring.read(after_seq):
            found.append(event)
            if len(found) == count:
                break
    return found


async def test_a_reader_starts_after_the_given_sequence_number() -> None:
    ring = EventRing(wall=lambda: 7.0)
    for number in range(5):
        ring.emit("host", f"event {number}", data=PortNotice(port=number))
    assert [event.seq for event in await take(ring, -1, 5)] == [1, 2, 3, 4, 5]
    assert [event.seq for event in await take(ring, 3, 2)] == [4, 5]
    assert [event.seq for event in await take(ring, 77, 1)] == [1]  # a number from an earlier host
    assert (await take(ring, 4, 1))[0] == Event(7.0, "host", 5, "host", "event 4", data={"port": 4})


async def test_reading_from_zero_yields_only_new_events(nursery: trio.Nursery) -> None:
    ring = EventRing()
    ring.emit("host", "before")
    found: list[str] = []

    async def read() -> None:
        async for event in ring.read(0):
            found.append(event.text)  # noqa: PERF401 one by one, for it never ends

    nursery.start_soon(read)
    await trio.testing.wait_all_tasks_blocked()
    ring.emit("host", "after")
    await trio.testing.wait_all_tasks_blocked()
    assert found == ["after"]
    nursery.cancel_scope.cancel()


async def test_missed_events_are_reported_as_a_gap() -> None:
    ring = EventRing()
    for _ in range(EVENTS_MAX + 10):
        ring.emit("host", "one of many")
    first, second = await take(ring, 3, 2)
    assert (first.kind, first.text, first.seq) == ("gap", "missed 7 host events", 10)
    assert second.seq == 11
    assert (await take(ring, -1, 1))[0].seq == 11


def test_the_log_rotates(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(log_module, "HOST_LOG_BYTES_MAX", 100)
    kept = os.dup(1), os.dup(2)
    try:
        log = HostLog(tmp_path / "host.log")
        log.open()
        for number in range(5):
            log.write(f"line {number} " + "x" * 60, 0.0)
    finally:
        for standard, copy in enumerate(kept, start=1):
            os.dup2(copy, standard)
            os.close(copy)
    assert last_line(tmp_path / "host.log").split()[2:4] == ["line", "4"]
    assert (tmp_path / "host.log.1").exists()
    assert (tmp_path / "host.log").stat().st_size <= 200


def test_last_line_skips_blank_lines_and_is_truncated(tmp_path: Path) -> None:
    path = tmp_path / "some.log"
    assert last_line(path) == ""
    path.write_bytes(b"one\n\xff two " + b"x" * LAST_LINE_MAX + b"\n\n  \n")
    assert last_line(path).startswith("\ufffd two x")
    assert len(last_line(path)) == LAST_LINE_MAX


def test_a_process_must_match_in_pid_start_time_and_boot_id() -> None:
    own = ProcessName.of(os.getpid())
    assert own is not None
    found = own.find()
    assert found is not None
    assert found.pid == os.getpid()
    assert ProcessName(own.pid, own.start_time - 10, own.boot_id).find() is None
    assert ProcessName(own.pid, own.start_time, "another").find() is None
    assert ProcessName(1, own.start_time, own.boot_id).find() is None
