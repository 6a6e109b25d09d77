"""`up` and `console` on a terminal: when the console opens, and when it does not."""

import pytest
import trio

from swarmtui.commands.framework.context import Context
from swarmtui.commands.framework.errors import CommandFailed, TryLater
from swarmtui.commands.framework.follow_ups import OpenConsole
from swarmtui.commands.framework.options.up import UpOptions
from swarmtui.commands.framework.output import CollectedOutput, Note
from swarmtui.commands.framework.place import Place
from swarmtui.commands.local.up.bring_up import bring_up
from swarmtui.commands.verbs.console import run_console
from swarmtui.interpreter.grammar import parse, split_line

FILE = """
[cluster]
name = "dev"
managers = 3
[services.web]
command = "sleep 100"
scale = 2
"""


async def test_up_and_console_open_the_console_on_a_terminal(machine, tmp_path, autojump_clock):
    machine.cluster = None
    (tmp_path / "cluster.toml").write_text(FILE)
    read_only = ("console --read-only", "console --watch")
    for line in ("up", "up -d", "console", *read_only):
        parsed = parse(split_line(line))
        context = Context(out=CollectedOutput(), place=Place(None, tmp_path, {}, is_terminal=True), machine=machine)
        assert parsed.command is not None
        await parsed.command.run(context, parsed.arguments)
        expected = OpenConsole(tmp_path / ".swarmtui", watch=line in read_only)
        assert context.follow_up == (None if line == "up -d" else expected), line


@pytest.mark.parametrize("line", ["up", "up --wait-timeout 2s"])
async def test_a_terminal_gets_the_console_though_a_service_does_not_come_up(machine, tmp_path, autojump_clock, line):
    machine.cluster = None
    machine.after_connect = lambda cluster: setattr(cluster, "play", lambda cluster: None)
    (tmp_path / "cluster.toml").write_text(FILE)
    parsed = parse(split_line(line))
    context = Context(out=CollectedOutput(), place=Place(None, tmp_path, {}, is_terminal=True), machine=machine)
    began = trio.current_time()
    assert parsed.command is not None
    await parsed.command.run(context, parsed.arguments)
    assert context.follow_up == OpenConsole(tmp_path / ".swarmtui", watch=False)
    assert trio.current_time() == began  # the console opens without waiting
    await context.follow_up.rest_of_up.run()
    await context.follow_up.rest_of_up.finish(context, parsed.arguments)
    assert trio.current_time() - began < 10
    assert context.out.items[-1] == Note("not healthy yet: web has 0 of 2 tasks running")


async def test_console_needs_a_terminal_and_a_running_cluster(run_command, machine):
    with pytest.raises(CommandFailed, match="the console needs a terminal"):
        await run_command("console")
    machine.cluster.running = False
    with pytest.raises(TryLater, match="start it with: swarmtui up"):
        await run_command("console", is_terminal=True)


async def test_a_terminal_that_cannot_draw_gets_no_console(machine, tmp_path, autojump_clock):
    machine.cluster = None
    (tmp_path / "cluster.toml").write_text(FILE)
    place = Place(None, tmp_path, {"TERM": "dumb"}, is_terminal=True)
    context = Context(out=CollectedOutput(), place=place, machine=machine)
    assert await bring_up(context, UpOptions.from_arguments(parse(split_line("up")).arguments)) is None
    with pytest.raises(CommandFailed, match="cannot draw on this terminal \\(TERM is 'dumb'\\); use: swarmtui status"):
        await run_console(context, parse(split_line("console")).arguments)


async def rest_of_up(machine, tmp_path):
    machine.cluster = None
    (tmp_path / "cluster.toml").write_text(FILE)
    context = Context(out=CollectedOutput(), place=Place(None, tmp_path, {}, is_terminal=True), machine=machine)
    console = await bring_up(context, UpOptions.from_arguments(parse(["up"]).arguments))
    return context, console.rest_of_up


async def test_up_finishes_even_if_the_console_is_closed_at_once(machine, tmp_path, autojump_clock):
    context, rest = await rest_of_up(machine, tmp_path)
    assert "web" not in str(context.out.items)
    await rest.finish(context, None)
    assert "web" in str(context.out.items)


async def test_a_host_that_fails_behind_the_console_fails_up(machine, tmp_path, monkeypatch):
    async def fails(self, directory, timeout_s):
        raise CommandFailed("cannot start the host")

    monkeypatch.setattr(type(machine), "ensure_host", fails)
    context, rest = await rest_of_up(machine, tmp_path)
    await rest.run()
    with pytest.raises(CommandFailed, match="cannot start the host"):
        await rest.finish(context, None)
