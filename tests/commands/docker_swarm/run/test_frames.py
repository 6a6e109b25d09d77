"""Numbering the frames of a log, by which a one-off command's output is copied exactly once."""

import pytest

from swarmtui.commands.docker_swarm.run.output import FrameReader, LogIncomplete

LONG_FIRST_LINE = [(1, b"t1 aaaa"), (2, b"t2 warning\n"), (1, b"t1 aaaa"), (1, b"t1 a\n"), (1, b"t3 \xff end")]


def framed(frames):
    return b"".join(bytes([stream, 0, 0, 0]) + len(body).to_bytes(4) + body for stream, body in frames)


@pytest.mark.parametrize("chunk_bytes", [1, 7, 1000])
def test_a_repeated_log_gets_the_same_numbers_but_equal_parts_of_a_long_line_do_not(chunk_bytes):
    response = framed(LONG_FIRST_LINE[:4]) + framed(LONG_FIRST_LINE)
    reader = FrameReader()
    read = []
    for start in range(0, len(response), chunk_bytes):
        read += reader.feed(response[start : start + chunk_bytes])
    assert [number for number, _ in read] == [1, 2, 3, 4, 1, 2, 3, 4, 5]
    assert [(frame.stream, frame.time + b" " + frame.data) for _, frame in read[4:]] == LONG_FIRST_LINE


def test_dockers_own_error_is_no_output():
    with pytest.raises(LogIncomplete, match=r"^node x is not available$"):
        list(FrameReader().feed(framed([(3, b"Error grabbing logs: rpc error: desc = node x is not available\n")])))
