"""Fixtures that run command lines against an in-process fake cluster."""

import os
from collections.abc import Awaitable, Callable, Iterator
from contextlib import ExitStack
from pathlib import Path
from typing import Any

import pytest

from swarmtui.commands.framework.context import Context
from swarmtui.commands.framework.output import CollectedOutput
from swarmtui.commands.framework.place import Place
from swarmtui.interpreter.execution import with_global_options
from swarmtui.interpreter.grammar import parse, split_line
from tests.commands.fake_answers import NOW
from tests.commands.fake_machine import FakeMachine
from tests.commands.fakes import FakeCluster


@pytest.fixture
def machine(tmp_path: Path) -> FakeMachine:
    machine = FakeMachine(tmp_path)
    machine.cluster = FakeCluster(tmp_path / ".swarmtui")
    return machine


@pytest.fixture
def cluster(machine: FakeMachine) -> FakeCluster:
    assert machine.cluster is not None
    return machine.cluster


@pytest.fixture
def run_command(machine: FakeMachine, tmp_path: Path) -> Callable[..., Awaitable[CollectedOutput]]:
    """`await run_command("service ls")` returns the recorded output, or raises the command's error."""

    async def run(line: str, *, read_input: bytes = b"", **changes: Any) -> CollectedOutput:
        parsed = parse(split_line(line))
        assert parsed.command is not None
        out = run.out = CollectedOutput()  # type: ignore[attr-defined] # what was shown before an error
        start = changes.get("start", tmp_path)
        place = Place(
            None,
            start,
            run.environment,
            is_terminal=changes.get("is_terminal", False),
            read_input=lambda limit: read_input[:limit],
        )
        place, arguments = with_global_options(parsed, place)
        context = Context(
            out=out,
            place=place,
            machine=machine,
            connected_cluster=machine.cluster,
            confirm=changes.get("confirm"),
            wall=run.wall,
        )
        await parsed.command.run(context, arguments)
        return out

    run.environment = {}  # type: ignore[attr-defined] # the shell's
    run.wall = lambda: NOW  # type: ignore[attr-defined]
    return run


@pytest.fixture
def empty(machine: FakeMachine) -> FakeMachine:
    """A machine without a cluster."""
    machine.cluster = None
    return machine


@pytest.fixture
def pipe() -> Iterator[Callable[[str], str]]:
    """`pipe(text)` returns the path that a shell would pass for `<(echo text)`."""
    with ExitStack() as stack:

        def make(text: str) -> str:
            reading, writing = os.pipe()
            stack.callback(os.close, reading)
            with open(writing, "w") as file:
                file.write(text)
            return f"/dev/fd/{reading}"

        yield make
