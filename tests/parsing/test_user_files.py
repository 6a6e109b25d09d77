"""Any path that a user names is either read or refused promptly."""

from __future__ import annotations

import os
import threading
from pathlib import Path

import pytest

from swarmtui.parsing import user_files
from swarmtui.parsing.user_files import read_user_file


@pytest.fixture
def pipe(tmp_path: Path) -> Path:
    os.mkfifo(tmp_path / ".env")
    return tmp_path / ".env"


def test_a_file_is_read_whole(tmp_path: Path) -> None:
    (tmp_path / "long").write_bytes(b"A=1\n" * 100_000)
    assert read_user_file(tmp_path / "long") == b"A=1\n" * 100_000
    assert read_user_file(Path(os.devnull)) == b""


def test_a_pipe_is_read_until_its_writer_closes_it(pipe: Path) -> None:
    text = b"SECRET=1\n" * 20_000  # more than a pipe's buffer holds
    writer = threading.Thread(target=pipe.write_bytes, args=(text,))
    writer.start()
    assert read_user_file(pipe) == text
    writer.join()


def test_a_pipe_without_a_writer_is_refused(pipe: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(user_files, "WRITER_TIMEOUT_S", 0.05)
    with pytest.raises(OSError, match="with no writer"):
        read_user_file(pipe)


def test_a_pipe_that_is_never_closed_times_out(pipe: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(user_files, "PIPE_TIMEOUT_S", 0.05)
    held = os.open(pipe, os.O_RDWR)
    try:
        os.write(held, b"A=1\n")
        with pytest.raises(OSError, match="was not closed"):
            read_user_file(pipe)
    finally:
        os.close(held)


def test_devices_directories_and_endless_files_are_refused(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    with pytest.raises(OSError, match="device"):
        read_user_file(Path("/dev/zero"))
    with pytest.raises(IsADirectoryError):
        read_user_file(tmp_path)
    monkeypatch.setattr(user_files, "BYTES_MAX", 2**20)
    (tmp_path / "long").write_bytes(bytes(2**20 + 1))
    with pytest.raises(OSError, match="larger than 1 MiB"):
        read_user_file(tmp_path / "long")
