"""A command writes all of its output or fails, however its standard output is set up."""

import os
import resource
import select
import subprocess
import sys
from functools import partial
from pathlib import Path
from types import SimpleNamespace

import pytest

from swarmtui.interpreter import streams
from tests.support.waiting import wait_for

UNBUFFERED = {**os.environ, "PYTHONUNBUFFERED": "1", "PYTHONDONTWRITEBYTECODE": "1"}
SIZE = 900_000


def test_a_partial_write_is_an_error_with_pythonunbuffered(tmp_path: Path) -> None:
    with (tmp_path / "out").open("wb") as out:
        done = subprocess.run(
            [sys.executable, "-m", "swarmtui", "--help"],
            env=UNBUFFERED,
            stdout=out,
            stderr=subprocess.PIPE,
            preexec_fn=lambda: resource.setrlimit(resource.RLIMIT_FSIZE, (100, 100)),
        )
    assert (done.returncode, done.stderr) == (1, b"swarmtui: cannot write output: File too large\n")


@pytest.mark.parametrize("unbuffered", ["", "1"])
def test_a_slow_reader_of_a_non_blocking_pipe_gets_everything(unbuffered: str) -> None:
    program = f"import swarmtui.interpreter.streams as s; s.reopen_outputs(); print('x' * {SIZE})"
    read, write = os.pipe()
    os.set_blocking(write, False)
    environment = {**UNBUFFERED, "PYTHONUNBUFFERED": unbuffered}
    with subprocess.Popen([sys.executable, "-c", program], env=environment, stdout=write) as run, open(read) as pipe:
        wait_for(lambda: not select.select([], [write], [], 0)[1], "a full pipe")
        os.close(write)
        assert len(pipe.read()) == SIZE + 1
    assert run.returncode == 0


def test_non_blocking_input_is_read_to_its_end(monkeypatch) -> None:
    read, write = os.pipe()
    os.set_blocking(read, False)
    steps = [partial(os.write, write, b"first"), partial(os.write, write, b" second"), partial(os.close, write)]
    monkeypatch.setattr(streams, "select", SimpleNamespace(select=lambda *_: steps.pop(0)()))  # a step at each wait
    assert streams.open_input(read).buffer.read(100) == b"first second"
    os.close(read)
