"""Which input `run` would lose."""

import os
import socket

import pytest

from swarmtui.commands.docker_swarm.run.standard_input import has_unread_input


@pytest.mark.parametrize(("data", "offset", "is_unread"), [(b"rows", 0, True), (b"rows", 4, False), (b"", 0, False)])
def test_a_file_counts_until_its_end(tmp_path, data, offset, is_unread):
    (tmp_path / "input").write_bytes(data)
    with (tmp_path / "input").open("rb", buffering=0) as file:
        file.seek(offset)
        assert has_unread_input(file.fileno()) is is_unread


@pytest.mark.parametrize("connect", [os.pipe, lambda: [end.detach() for end in socket.socketpair()]])
@pytest.mark.parametrize(
    ("data", "is_closed", "is_unread"),
    [(b"rows", True, True), (b"rows", False, True), (b"", False, True), (b"", True, False)],
)
def test_a_pipe_counts_until_it_is_closed_and_empty(connect, data, is_closed, is_unread):
    read_end, write_end = connect()
    with open(read_end, "rb") as reader, open(write_end, "wb", buffering=0) as writer:
        writer.write(data)
        if is_closed:
            writer.close()
        assert has_unread_input(read_end) is is_unread
        writer.close()
        assert reader.read() == data


def test_the_null_device_is_no_input():
    with open(os.devnull) as null:
        assert not has_unread_input(null.fileno())
