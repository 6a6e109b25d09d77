"""The journal keeps ten minutes within its size, whatever happens to its process or its disk."""

import shutil
from pathlib import Path

import trio

from swarmtui.client.journals import FetchedJournal
from swarmtui.objects.events import KEPT_S, Event
from swarmtui.storage.journal import NEWER, Journal, read_journal


def write(journal: Journal, now: float, text: str) -> None:
    trio.run(
        journal.write,
        now,
        [(now, Event(now, "n1", 1, "task", text))],
        lambda: [(now, Event(now, "n1", 0, "node", "state"))],
    )


def texts(directory: Path) -> list[str]:
    fetched = FetchedJournal()
    for lines in read_journal(directory):
        fetched.add(b"".join(lines))
    return [event.text for _, event in fetched]


def test_the_journal_keeps_ten_minutes_and_drops_older_events_across_restarts(tmp_path: Path) -> None:
    for now in range(0, 3000, 50):
        journal = Journal(tmp_path, 0)
        write(journal, now, str(now))
        journal.close()
        kept = [int(text) for text in texts(tmp_path) if text != "state"]
        assert kept == list(range(kept[0], now + 1, 50))
        assert min(now, KEPT_S) <= now - kept[0] <= 2 * KEPT_S + 100


def test_a_flood_stays_within_the_limit_and_each_file_holds_the_state(tmp_path: Path) -> None:
    journal = Journal(tmp_path, 0, bytes_max=2000)
    for number in range(100):
        write(journal, 1.0, "x" * 5000 if number == 40 else str(number))
        assert sum(file.stat().st_size for file in tmp_path.iterdir()) <= 2000
    journal.close()
    assert "99" in texts(tmp_path)
    assert texts(tmp_path).count("state") == 2


def test_a_new_process_appends_after_a_torn_line(tmp_path: Path) -> None:
    (tmp_path / NEWER).write_bytes(b'[1.0,"Event",{"data":{"nodes":[]')
    journal = Journal(tmp_path, 0)
    write(journal, 2.0, "back")
    journal.close()
    assert texts(tmp_path) == ["back", "state"]


def test_a_failed_write_loses_only_its_own_events(tmp_path: Path) -> None:
    journal = Journal(tmp_path / "n1", 0)
    write(journal, 1.0, "lost")
    (tmp_path / "n1").mkdir()
    write(journal, 2.0, "no UTF-8: \udcff")
    write(journal, 3.0, "kept")
    journal.close()
    assert texts(tmp_path / "n1") == ["state", "kept"]


def test_the_reserve_of_the_disk_is_left_to_the_log(tmp_path: Path) -> None:
    write(Journal(tmp_path, 2**62), 1.0, "lost")
    assert not list(tmp_path.iterdir())


async def test_the_event_loop_goes_on_while_the_disk_stalls(tmp_path: Path, monkeypatch) -> None:
    real_disk_usage = shutil.disk_usage

    def wait_for_the_event_loop(path: Path):
        trio.from_thread.run(trio.lowlevel.checkpoint)
        return real_disk_usage(path)

    monkeypatch.setattr(shutil, "disk_usage", wait_for_the_event_loop)
    journal = Journal(tmp_path, 0)
    await journal.write(1.0, [(1.0, Event(1.0, "n1", 1, "task", "late"))], list)
    journal.close()
    assert texts(tmp_path) == ["late"]
