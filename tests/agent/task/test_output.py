"""Storing and reading task output: no line is lost or repeated across rotations, and size and rate are bounded."""

import json
import os
import random
import resource
from collections.abc import Iterator
from pathlib import Path

import pytest
import trio

from swarmtui.agent.launcher.output import (
    LAST_LINE_CHARACTERS_MAX,
    LINE_BYTES_MAX,
    OUTPUT_BYTES_PER_S,
    PARTIAL,
    OutputRecorder,
)
from swarmtui.agent.task import output
from swarmtui.agent.task.output import OutputReader, read_output
from tests.support.waiting import PATIENCE_S


def read_available(reader: OutputReader, *seek_tail: float) -> list[str]:
    """Read all available lines, after calling `reader.seek_tail(*seek_tail)` if arguments are given."""
    if seek_tail:
        reader.seek_tail(*seek_tail)
    texts: list[str] = []
    while batch := reader.read_chunk()[0]:
        texts += [line.text for line in batch]
    return texts


class Pipes:
    def __init__(self, directory: Path, file_bytes_max: int) -> None:
        out_read, self.out = os.pipe()
        err_read, self.err = os.pipe()
        for descriptor in (out_read, err_read):
            os.set_blocking(descriptor, False)
        self.recorder = OutputRecorder(str(directory), {out_read: "stdout", err_read: "stderr"}, file_bytes_max)
        self._reads = {self.out: out_read, self.err: err_read}

    def write(self, data: bytes, descriptor: int | None = None) -> None:
        descriptor = self.out if descriptor is None else descriptor
        os.write(descriptor, data)
        self.recorder.read(self._reads[descriptor])

    def close(self) -> None:
        self.recorder.finish()
        for descriptor in (self.out, self.err):
            os.close(descriptor)


@pytest.fixture
def pipes(tmp_path: Path) -> Iterator[Pipes]:
    pipes = Pipes(tmp_path, 2000)
    yield pipes
    pipes.close()


def texts(path: Path) -> list[str]:
    return [json.loads(line)["text"] for line in path.read_text().splitlines()]


def test_lines_are_kept_with_time_and_stream(tmp_path: Path, pipes: Pipes) -> None:
    pipes.write(b"one\ntwo \xff\xc3\xa9 \"'\\\r\npart")
    pipes.write(b"ial\n")
    pipes.write(b"why\n", pipes.err)
    pipes.write(b"rest", pipes.out)
    pipes.recorder.finish()
    lines = [json.loads(line) for line in (tmp_path / "output.jsonl").read_text().splitlines()]
    assert [line["text"] for line in lines] == ["one", "two \ufffd\u00e9 \"'\\", "partial", "why", "rest"]
    assert [line["stream"] for line in lines] == ["stdout"] * 3 + ["stderr", "stdout"]
    assert all(line["time"] > 1_600_000_000 for line in lines)


def test_lines_that_do_not_decode_exactly_keep_their_raw_bytes(tmp_path: Path, pipes: Pipes) -> None:
    lines = [b"plain \xc3\xa9", b"a\xffb", b"end\r", b""]
    pipes.write(b"".join(line + b"\n" for line in lines))
    reader = OutputReader(tmp_path / "output.jsonl")
    reader.seek_tail(10)
    kept = reader.read_chunk()[0]
    assert [line.written for line in kept] == lines
    assert [line.text for line in kept] == ["plain é", "a\ufffdb", "end", ""]
    assert [bool(line.raw) for line in kept] == [False, True, True, False]
    reader.close()


@pytest.mark.parametrize(
    ("message", "after"),
    [
        ("Error: Cannot find module 'x'", "Require stack:\n- /a/Error.js\n    at f (a.js:1:1) {\n}\n\nNode.js v20.2.0"),
        ("TypeError [ERR_X]: no", "    at new NodeError (node:errors:1:1)"),
        ('error: relation "orders" does not exist', "    at /app/pg-pool/index.js:45:11\n    at async up (a.js:2:45)"),
        ("error: no such role", "    at /app/pg-pool/index.js:45:11 {\n  error: 1\n}\n\nNode.js v22.1.0"),
        ("Caused by: java.net.BindException: in use", "\tat A.main(A.java:3)\n\t... 3 more"),
        ('npm error Missing script: "dev"', "npm error\nnpm error A complete log of this run can be found in: /x"),
        ("psql:m.sql:2: ERROR:  syntax error", "LINE 1: selec 1;\n        ^"),
        ("psql: error: Connection refused", "\tIs the server running on that host?"),
        ('django.db.utils.ProgrammingError: column "x" does not exist', "LINE 1: select x\n               ^"),
        ("psycopg.OperationalError: connection failed", "\tIs the server running on that host?"),
        ("psycopg2.errors.UniqueViolation: duplicate key", "DETAIL:  Key (id)=(1) already exists."),
        (
            "sqlalchemy.exc.OperationalError: (sqlite3.OperationalError) no such table: x",
            "[SQL: select * from x]\n(Background on this error at: https://sqlalche.me/e/21/e3q8)",
        ),
        (
            "pydantic_core._pydantic_core.ValidationError: 1 validation error for Settings",
            "key\n  Field required\n    For further information visit https://errors.pydantic.dev/2.14/v/missing",
        ),
        ("panic: no", "\ngoroutine 1 [running]:\nmain.main()\n\t/a/main.go:4 +0x25\nexit status 2"),
        ("a.rb:1:in `f': no (RuntimeError)", "\tfrom a.rb:2:in `g'\n\tfrom a.rb:3:in `<main>'"),
        ("no such file", "note: run with `RUST_BACKTRACE=1` environment variable to display a backtrace"),
        ("giving up", "\n" * 200),
        ("exit status 2", ""),
    ],
)
def test_the_error_line_is_the_message_before_a_stack_trace(pipes: Pipes, message: str, after: str) -> None:
    for line in f"Error: an earlier one\n{message}\n{after}\n".splitlines(keepends=True):
        pipes.write(line.encode(), pipes.err)
    assert pipes.recorder.last_error_line == message


def test_the_last_line_of_standard_error_is_kept_short(pipes: Pipes) -> None:
    pipes.write(b"x" * 500 + b"\n\n  \n", pipes.err)
    assert pipes.recorder.last_error_line == "x" * LAST_LINE_CHARACTERS_MAX


def test_overlong_lines_are_split(tmp_path: Path, pipes: Pipes) -> None:
    for _ in range(5):
        pipes.write(b"y" * 10_000)
    pipes.recorder.finish()
    files = [path for path in tmp_path.iterdir() if path.name.startswith("output")]
    lengths = [len(text) for path in files for text in texts(path)]
    assert max(lengths) == LINE_BYTES_MAX


def test_a_long_line_is_split_into_partial_pieces_at_character_boundaries(tmp_path: Path) -> None:
    pipes = Pipes(tmp_path, 1_000_000)
    long = "ä€😀x" * 5000
    for start in range(0, len(long.encode()), 10_000):
        pipes.write(long.encode()[start : start + 10_000])
    pipes.write(b" end\nshort\n" + b"z" * LINE_BYTES_MAX + b"\n")
    pipes.close()
    reader = OutputReader(tmp_path / "output.jsonl")
    reader.seek_tail(3)
    lines = []
    while batch := reader.read_chunk()[0]:
        lines += batch
    *pieces, last, short, whole = lines
    assert "".join(line.text for line in [*pieces, last]) == f"{long} end"
    assert all(line.partial for line in pieces)
    assert not any(line.partial for line in (last, short, whole))
    assert (short.text, whole.text) == ("short", "z" * LINE_BYTES_MAX)
    assert read_available(reader, 2) == ["short", "z" * LINE_BYTES_MAX]
    assert "".join(read_available(reader, 3)).startswith("ä€😀x")  # A split line counts as one.
    reader.close()


def test_a_line_truncated_by_a_full_disk_does_not_corrupt_the_next(tmp_path: Path) -> None:
    pipes = Pipes(tmp_path, 10_000)
    pipes.write(b"first\n")
    size = (tmp_path / "output.jsonl").stat().st_size
    limits = resource.getrlimit(resource.RLIMIT_FSIZE)
    resource.setrlimit(resource.RLIMIT_FSIZE, (size + 30, limits[1]))  # room for only part of a line
    try:
        pipes.write(b"cut\n")
        pipes.write(b"lost\n")
        assert pipes.recorder.failure
    finally:
        resource.setrlimit(resource.RLIMIT_FSIZE, limits)
    pipes.write(b"next\nand on\n")
    assert pipes.recorder.failure == ""
    pipes.close()
    assert (tmp_path / "output.jsonl").stat().st_size > size + 30
    reader = OutputReader(tmp_path / "output.jsonl")
    assert read_available(reader, 100) == ["first", "next", "and on"]
    reader.close()


def test_three_files_at_most_are_kept(tmp_path: Path, pipes: Pipes) -> None:
    for number in range(300):
        pipes.write(f"line {number}\n".encode())
    files = sorted(path.name for path in tmp_path.iterdir())
    assert files == ["output.jsonl", "output.jsonl.1", "output.jsonl.2"]
    assert all((tmp_path / name).stat().st_size <= 2000 for name in files)
    kept = texts(tmp_path / files[2]) + texts(tmp_path / files[1]) + texts(tmp_path / files[0])
    assert kept == [f"line {number}" for number in range(300 - len(kept), 300)]


@pytest.mark.slow
def test_a_task_that_floods_its_output_is_throttled(tmp_path: Path) -> None:
    pipes = Pipes(tmp_path, 100 * 1024 * 1024)
    now = pipes.recorder._refilled_at
    assert not pipes.recorder.is_throttled(now)
    written = 0
    while not pipes.recorder.is_throttled(now):
        pipes.write(b"y\n" * 4000)
        written = (tmp_path / "output.jsonl").stat().st_size
        assert written < 10 * OUTPUT_BYTES_PER_S
    assert not pipes.recorder.is_throttled(now + 0.1)
    pipes.close()


def test_recording_resumes_after_a_write_failure(tmp_path: Path) -> None:
    pipes = Pipes(tmp_path / "gone", 2000)
    pipes.write(b"lost\n", pipes.err)
    assert pipes.recorder.failure == "No such file or directory"
    assert pipes.recorder.last_error_line == "lost"
    (tmp_path / "gone").mkdir()
    pipes.write(b"kept\n", pipes.err)
    assert texts(tmp_path / "gone" / "output.jsonl") == ["kept"]
    pipes.close()


def test_the_tail_reaches_over_rotated_files(tmp_path: Path, pipes: Pipes) -> None:
    for number in range(60):
        pipes.write(f"line {number}\n".encode())
    assert (tmp_path / "output.jsonl.1").exists()
    reader = OutputReader(tmp_path / "output.jsonl")
    assert read_available(reader, 50) == [f"line {number}" for number in range(10, 60)]
    pipes.write(b"next\n")
    assert [line.text for line in reader.read_chunk()[0]] == ["next"]
    reader.close()


@pytest.mark.parametrize("count", [0, 1, 2, 19, 20, 21, 59, 60, 61, 1000])
def test_a_tail_returns_the_last_lines_for_any_count(tmp_path: Path, pipes: Pipes, count: int) -> None:
    for number in range(60):
        pipes.write(f"line {number}\n".encode())
    files = [tmp_path / f"output.jsonl{suffix}" for suffix in (".2", ".1", "")]
    kept = [text for file in files if file.exists() for text in texts(file)]
    reader = OutputReader(tmp_path / "output.jsonl")
    assert read_available(reader, count) == (kept[-count:] if count else [])
    pipes.write(b"next\n")
    assert [line.text for line in reader.read_chunk()[0]] == ["next"]
    reader.close()


def test_a_tail_parses_only_the_lines_that_it_returns(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """Parsing 200,000 lines would block the node for eight seconds."""
    line = b'{"time": 1.5, "stream": "stdout", "text": "0123456789"}\n'
    (tmp_path / "output.jsonl").write_bytes(line * 50_000)
    (tmp_path / "output.jsonl.1").write_bytes(line * 50_000)
    parsed = 0
    parse = output.parse_line

    def counting(data: bytes) -> object:
        nonlocal parsed
        parsed += 1
        return parse(data)

    monkeypatch.setattr(output, "parse_line", counting)
    reader = OutputReader(tmp_path / "output.jsonl")
    assert len(read_available(reader, 200)) == 200
    assert parsed == 200
    reader.close()


def test_a_tail_counts_long_lines_once_wherever_a_block_ends(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    rng = random.Random(3)
    path = tmp_path / "output.jsonl"
    for _ in range(60):
        ends = [rng.random() < 0.5 for _ in range(30)] + [True]
        head = '{"time":1.5,"stream":"stdout","text":'
        path.write_text("".join(f'{head}"{n}"{"" if end else PARTIAL}}}\n' for n, end in enumerate(ends)))
        monkeypatch.setattr(output, "LOOK_BACK_BYTES", rng.randint(60, 300))
        wanted = rng.randint(0, 12)
        starts = [0, *(number + 1 for number, end in enumerate(ends) if end)]
        seek_tail = starts[max(0, len(starts) - 1 - wanted)]
        reader = OutputReader(path)
        assert read_available(reader, wanted) == [str(number) for number in range(seek_tail, len(ends))]
        reader.close()


@pytest.mark.parametrize("since", [0, 5, 99, 100, 2999, 5000, 5999, 6000])
async def test_lines_before_since_are_neither_returned_nor_parsed(since: int, tmp_path: Path, monkeypatch) -> None:
    monkeypatch.setattr(output, "CHUNK_BYTES", 1000)
    for file, first in ((".2", 0), (".1", 2000), ("", 4000)):
        lines = [f'{{"time":{n - n % 3},"stream":"stdout","text":"{n}"}}\n' for n in range(first, first + 2000)]
        (tmp_path / f"output.jsonl{file}").write_text("".join(lines))
    parse, parsed = output.parse_line, []
    monkeypatch.setattr(output, "parse_line", lambda data: parsed.append(data) or parse(data))
    chunks = [chunk async for chunk in read_output("t1", tmp_path, 10_000, False, lambda: False, since)]
    received = [int(line.text) for chunk in chunks for line in chunk.lines]
    assert received == [number for number in range(6000) if number - number % 3 >= since]
    assert len(parsed) <= len(received) + 200
    assert [chunk.caught_up for chunk in chunks] == [False] * (len(chunks) - 1) + [True]


def test_following_loses_no_line_when_files_are_rotated(tmp_path: Path, pipes: Pipes) -> None:
    reader = OutputReader(tmp_path / "output.jsonl")
    reader.seek_tail(0)
    seen: list[str] = []
    for number in range(400):
        pipes.write(f"line {number}\n".encode())
        if number % 30 == 0:  # Read less often than the files rotate.
            while batch := reader.read_chunk()[0]:
                seen += [line.text for line in batch]
    while batch := reader.read_chunk()[0]:
        seen += [line.text for line in batch]
    assert seen == [f"line {number}" for number in range(400)]
    reader.close()


def test_lines_lost_to_rotation_are_reported(tmp_path: Path, pipes: Pipes) -> None:
    pipes.write(b"first\n")
    reader = OutputReader(tmp_path / "output.jsonl")
    reader.seek_tail(1)
    for number in range(300):
        pipes.write(f"line {number}\n".encode())
    notes, seen = [], []
    for _ in range(20):
        batch, note = reader.read_chunk()
        seen += [line.text for line in batch]
        notes.append(note)
    assert [note for note in notes if note] == ["some lines were lost to log rotation before they could be read"]
    assert seen[-1] == "line 299"
    reader.close()


async def test_deleting_a_task_whose_output_was_read_is_no_loss(tmp_path: Path, pipes: Pipes) -> None:
    pipes.write(b"last\n")
    stream = read_output("t1", tmp_path, 10, True, lambda: False)
    assert [line.text for line in (await anext(stream)).lines] == ["last"]
    (tmp_path / "output.jsonl").unlink()
    assert [chunk async for chunk in stream] == []


async def test_tail_0_yields_only_new_lines(tmp_path: Path, pipes: Pipes) -> None:
    pipes.write(b"before\n")
    running = True
    chunks = read_output("t1", tmp_path, 0, True, lambda: running)
    assert (await anext(chunks)).lines == ()
    pipes.write(b"after\n")
    with trio.fail_after(PATIENCE_S):
        chunk = await anext(chunks)
    assert [line.text for line in chunk.lines] == ["after"]
    running = False
    with pytest.raises(StopAsyncIteration), trio.fail_after(PATIENCE_S):
        await anext(chunks)


async def test_the_last_chunk_of_existing_output_is_marked_caught_up(tmp_path: Path, pipes: Pipes, monkeypatch) -> None:
    monkeypatch.setattr(output, "CHUNK_BYTES", 120)  # two lines
    pipes.write(b"1\n2\n3\n4\n")
    running = True
    chunks = read_output("t1", tmp_path, 10, True, lambda: running)
    assert [((await anext(chunks)).caught_up) for _ in range(2)] == [False, True]
    pipes.write(b"5\n")
    with trio.fail_after(PATIENCE_S):
        assert not (await anext(chunks)).caught_up
    await chunks.aclose()
    assert [chunk.caught_up async for chunk in read_output("t2", tmp_path / "no", 10, True, lambda: False)] == [True]


async def test_missing_output_is_reported(tmp_path: Path) -> None:
    chunks = [chunk async for chunk in read_output("t1", tmp_path, 10, True, lambda: False)]
    assert [chunk.missing for chunk in chunks] == ["the task has no output, or its output was deleted"]


@pytest.mark.parametrize(("backlog_max", "skipped"), [(0, 0), (60, 0), (59, 1), (10, 50)])
async def test_a_follower_skips_only_the_lines_beyond_its_backlog(
    tmp_path: Path, pipes: Pipes, backlog_max: int, skipped: int
) -> None:
    pipes.write(b"before\n")
    stream = read_output("t1", tmp_path, 10, True, lambda: False, backlog_max=backlog_max)
    await anext(stream)
    for number in range(60):  # enough to rotate the file
        pipes.write(f"{number}\n".encode())
    chunks = [chunk async for chunk in stream]
    assert [int(line.text) for chunk in chunks for line in chunk.lines] == list(range(skipped, 60))
    assert sum(chunk.skipped for chunk in chunks) == skipped


@pytest.mark.parametrize("backlog_max", [0, 10])
async def test_lines_that_rotation_has_deleted_are_a_loss(tmp_path: Path, pipes: Pipes, backlog_max: int) -> None:
    pipes.write(b"before\n")
    stream = read_output("t1", tmp_path, 10, True, lambda: False, backlog_max=backlog_max)
    await anext(stream)
    for number in range(400):
        pipes.write(f"{number}\n".encode())
    chunks = [chunk async for chunk in stream]
    assert [chunk.missing for chunk in chunks if chunk.is_loss] == [output.LOST_TO_ROTATION]
    assert chunks[-1].lines[-1].text == "399"
