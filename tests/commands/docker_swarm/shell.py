"""Runs `swarmtui --docker CONTEXT …` in this process, against the fake engine or a real one."""

import io
import json
from typing import NamedTuple

import pytest

from swarmtui.cli import run_command
from swarmtui.interpreter.grammar import parse, split_line
from swarmtui.interpreter.terminal import Terminal


class Result(NamedTuple):
    out: str
    err: str

    @property
    def json(self):
        return [json.loads(line) for line in self.out.splitlines()]


class NoLocalCluster:
    """A machine that fails the test if a command uses it."""

    def __getattr__(self, name):
        pytest.fail(f"a command with --docker used the local machine's {name}")


class Shell:
    def __init__(self, context, monkeypatch, machine=None):
        self.context, self._monkeypatch, self._machine = context, monkeypatch, machine or NoLocalCluster()
        self.questions = []

    def __call__(self, line, expect=0):
        return self.run(parse(["--docker", self.context, *split_line(line)]), expect)

    def run(self, parsed, expect):
        out, err = io.StringIO(), io.StringIO()
        terminal = Terminal(out, err, parsed.format, parsed.is_quiet, 200)
        code = run_command.run(parsed, terminal, self._machine)
        assert code == expect, (parsed.command.words, out.getvalue(), err.getvalue())
        return Result(out.getvalue(), err.getvalue())

    def on_terminal(self, answer):
        """Pretend to be on a terminal from now on, and answer each confirmation prompt with `answer()`."""

        def ask(question):
            self.questions.append(question)
            return answer()

        self._monkeypatch.setattr("sys.stdin.isatty", lambda: True)
        self._monkeypatch.setattr("sys.stderr.isatty", lambda: True)
        self._monkeypatch.setattr(run_command, "_confirm", ask)


def writes(engine):
    return [request for request in engine.requests if request.method not in ("GET", "HEAD")]
