"""The manager's periodic disk check, and when it makes the manager refuse writes."""

import errno
import os
from contextlib import closing
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import pytest

from swarmtui.node.manager_side import ManagerSide, Refuses
from swarmtui.raft.configuration import Configuration, Member
from swarmtui.storage.log import RaftStorage
from swarmtui.storage.segments import SEGMENT_BYTES_MIN

RESERVE = 1000
PLENTY = 1.0


def gone() -> int:
    raise OSError(errno.EACCES, os.strerror(errno.EACCES))


@pytest.mark.parametrize(
    ("free", "is_writable", "room", "expected", "refuses"),
    [
        (RESERVE, True, 0, "", Refuses.NOTHING),
        (
            RESERVE - 1,
            True,
            PLENTY,
            "n1's disk has 999 bytes free, 1000 are reserved; free some space",
            Refuses.NEW_DATA,
        ),
        (RESERVE // 4, True, PLENTY, "n1's disk has 250 bytes free", Refuses.NEW_DATA),
        (RESERVE // 4 - 1, True, PLENTY, "n1's disk has 249 bytes free", Refuses.EVERYTHING),
        (RESERVE, False, PLENTY, "n1 cannot write to /raft: restore write permission", Refuses.NOTHING),
        (RESERVE, False, 0.1, "n1 cannot write to /raft: restore write permission", Refuses.EVERYTHING),
        (None, False, PLENTY, "n1 cannot access /raft: Permission denied", Refuses.NOTHING),
    ],
    ids=["well", "low", "very low", "full", "closed", "closed and nearly at its end", "hidden"],
)
def test_disk_problems_are_reported_and_refuse_writes_only_when_space_is_short(
    free: int | None, is_writable: bool, room: float, expected: str, refuses: Refuses
) -> None:
    storage = SimpleNamespace(
        path=Path("/raft"),
        free_bytes=gone if free is None else lambda: free,
        is_writable=lambda: is_writable,
        tail_free_fraction=lambda: room,
    )
    text, closed = check_disk(storage)
    assert text.startswith(expected)
    assert bool(text) == bool(expected)
    assert closed is refuses


def test_writes_continue_in_the_first_segment_of_a_read_only_directory(tmp_path: Path, monkeypatch) -> None:
    RaftStorage.create(
        tmp_path, "n1", Configuration((Member("n1", "n1", "127.0.0.1:1"),)), segment_bytes=SEGMENT_BYTES_MIN
    )
    monkeypatch.setattr(RaftStorage, "is_writable", lambda _: False)
    with closing(RaftStorage.open(tmp_path, "n1")) as storage:
        text, refuses = check_disk(storage)
    assert "cannot write to" in text
    assert refuses is Refuses.NOTHING


def check_disk(storage: object) -> tuple[str, Refuses]:
    side: Any = SimpleNamespace(
        node=SimpleNamespace(name="n1"),
        recovered=SimpleNamespace(storage=storage),
        manifest=SimpleNamespace(raft=SimpleNamespace(disk_reserve_bytes=RESERVE)),
    )
    return ManagerSide._check_disk(side)
