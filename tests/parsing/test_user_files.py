"""Any path that a user names is either read or refused promptly."""

import os
import threading
from pathlib import Path

import pytest

from swarmtui.commands.framework.errors import CommandFailed
from swarmtui.commands.workspace.selection.variables import read_dot_env
from swarmtui.parsing import user_files
from swarmtui.parsing.user_files import read_user_file, reading_pipes_once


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


def test_each_command_waits_for_a_slow_writer_once(pipe: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(user_files, "WRITER_TIMEOUT_S", 0)
    monkeypatch.setattr(user_files, "PIPE_TIMEOUT_S", 0)

    def approve(_: Path) -> None:
        writer.write(text)
        writer.close()

    for text in (b"A=1", b"A=2"):
        with pipe.open("r+b", buffering=0) as writer, reading_pipes_once(approve):
            assert read_user_file(pipe) == text
            assert read_user_file(pipe) == text


def test_a_dot_env_fails_only_if_its_writer_was_awaited_in_vain(pipe: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    for limit in ("WRITER_TIMEOUT_S", "PIPE_TIMEOUT_S", "SLOW_WRITER_TIMEOUT_S"):
        monkeypatch.setattr(user_files, limit, 0)
    with pipe.open("r+b", buffering=0) as writer:
        with reading_pipes_once():
            assert "was not closed" in read_dot_env(pipe.parent, {})[1][0]
        with reading_pipes_once(lambda _: None), pytest.raises(CommandFailed, match="did not finish"):
            read_dot_env(pipe.parent, {})
        with reading_pipes_once(lambda _: writer.close()), pytest.raises(CommandFailed, match="without writing"):
            read_dot_env(pipe.parent, {})
    with reading_pipes_once(lambda _: None):
        assert "no writer" in read_dot_env(pipe.parent, {})[1][0]


def test_a_directory_named_dot_env_needs_no_warning(tmp_path: Path) -> None:
    (tmp_path / ".env").mkdir()
    assert read_dot_env(tmp_path, {}) == ({}, [])
