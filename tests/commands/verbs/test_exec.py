"""`exec` and `attach`: choosing the task, the program's environment, and exit codes."""

import os
import subprocess
from types import SimpleNamespace
from unittest.mock import AsyncMock

import pytest
import trio

from swarmtui.commands.framework.errors import CommandFailed, FailedWith
from swarmtui.commands.interactive import attach as attach_module
from swarmtui.commands.interactive import exec_guard
from swarmtui.commands.interactive.attach import DetachFilter, Incomplete, relay_terminal
from swarmtui.commands.interactive.unread_output import UnreadOutput
from swarmtui.commands.machine.machine import ThisMachine
from swarmtui.commands.verbs.attach import parse_keys
from swarmtui.objects.records import Task
from swarmtui.wire.task_calls import EnterTask, TaskSurroundings
from tests.commands.fakes import FakeCluster


async def never(*arguments, **options) -> None:
    await trio.sleep_forever()


@pytest.fixture
async def web(run_command, cluster, machine, monkeypatch) -> list[tuple[object, ...]]:
    """Create two tasks of `web`, and return a list that records each program run and each attach."""
    cluster.play = FakeCluster.run_services
    await run_command("service create -d --name web --replicas 2 -- sleep 1")
    cluster.answers[EnterTask] = TaskSurroundings((b"PORT=8001", b"A=1=2"), b"/srv", "/run/attach", True, True)
    run_command.environment = {"TERM": "xterm", "HERE": "yes"}
    started: list[tuple[object, ...]] = []

    async def run_program(argv, environment, grace_s, left_s=None, directory="", **options):
        started.append((argv, environment, directory))
        return 3 if argv[0] == "fail" else 0

    async def attach(socket, *, is_terminal, keys):
        started.append((socket, is_terminal, keys))
        return 7

    monkeypatch.setattr(machine, "run_program", run_program, raising=False)
    monkeypatch.setattr(machine, "attach", attach, raising=False)
    monkeypatch.setattr(machine, "wait_for_pid", never, raising=False)
    return started


async def test_exec_ends_with_its_task(run_command, machine, web):
    machine.run_program = never
    machine.wait_for_pid = AsyncMock()
    with pytest.raises(FailedWith, match=r"web\.1 exited") as failed:
        await run_command("exec web sh")
    assert failed.value.exit_code == 137


@pytest.mark.parametrize(
    ("states", "node"), [({"n1": "down"}, "n2"), ({"n1": "paused"}, "n2"), ({"n1": "down", "n2": "down"}, "n1")]
)
async def test_exec_prefers_a_replica_whose_node_responds(run_command, cluster, web, states, node):
    cluster.states |= states
    await run_command("exec web true")
    assert [asked for asked, _ in cluster.asked] == [node]


async def test_exec_uses_the_tasks_environment_and_directory(run_command, cluster, web):
    out = await run_command("exec -it -e HERE -e B=2 -w app web python -c 1 --help")
    assert out.items == []
    environment = {"PORT": "8001", "A": "1=2", "TERM": "xterm", "HERE": "yes", "B": "2"}
    assert web == [(("python", "-c", "1", "--help"), environment, "/srv/app")]
    first = next(task for task in cluster.store.all(Task) if task.slot == 1)
    assert cluster.asked == [("n1", EnterTask(first.id, False))]
    with pytest.raises(FailedWith) as failed:
        await run_command("exec web.2 -- fail")
    assert failed.value.exit_code == 3


async def test_exec_in_a_container_runs_docker_exec(run_command, cluster, web):
    cluster.answers[EnterTask] = TaskSurroundings(engine="http://127.0.0.1:2375", container="c1")
    await run_command("exec -e B=2 -w /srv web ls -l")
    docker = ("docker", "--host", "tcp://127.0.0.1:2375", "exec", "--interactive")
    shell = {**run_command.environment, "B": "2"}
    assert web == [((*docker, "--env", "B", "--workdir", "/srv", "c1", "ls", "-l"), shell, "")]


@pytest.mark.parametrize(
    ("given", "entry"),
    [
        ("HERE", "HERE"),
        ("HOME", "HOME"),
        ("HOME=/srv", "HOME=/srv"),
        ("DOCKER_CONFIG=/srv", "DOCKER_CONFIG=/srv"),
        ("https_proxy=proxy", "https_proxy=proxy"),
        ("a.b=1", "a.b=1"),
    ],
)
async def test_docker_exec_gets_only_a_name_unless_the_value_would_affect_docker(
    run_command, cluster, web, given, entry
):
    cluster.answers[EnterTask] = TaskSurroundings(engine="http://127.0.0.1:2375", container="c1")
    run_command.environment["HOME"] = "/home/me"
    await run_command(f"exec -e {given} web ls")
    ((argv, shell, _),) = web
    assert (argv[-4:], shell) == (("--env", entry, "c1", "ls"), run_command.environment)


@pytest.mark.parametrize(("line", "name", "code"), [("exec web ls", "TERM", 143), ("cp web:/a -", "HUP", 1)])
async def test_an_interrupted_docker_command_fails_although_it_exits_with_0(
    run_command, cluster, machine, web, tmp_path, line, name, code
):
    docker = tmp_path / "docker"
    docker.write_text(f"#!/bin/sh\ntrap 'exit 0' {name}\nkill -{name} {os.getpid()}\nwhile :; do sleep 0.01; done\n")
    docker.chmod(0o755)
    run_command.environment = {"PATH": f"{tmp_path}:{os.defpath}"}
    cluster.answers[EnterTask] = TaskSurroundings(engine="http://127.0.0.1:2375", container="c1")
    machine.run_program = ThisMachine().run_program
    with pytest.raises(FailedWith) as failed:
        await run_command(line)
    assert failed.value.exit_code == code


async def test_exec_fails_without_a_running_task_or_a_command(run_command, cluster, web):
    cluster.answers[EnterTask] = TaskSurroundings(refused="web.1 does not run")
    with pytest.raises(CommandFailed, match=r"^web\.1 does not run$"):
        await run_command("exec web ls")
    await run_command("stop web")
    with pytest.raises(CommandFailed, match=r"web has no running task; .*: swarmtui run web"):
        await run_command("exec web ls")
    with pytest.raises(CommandFailed, match="missing command"):
        await run_command("exec web")


async def test_attach_returns_the_tasks_exit_code(run_command, web):
    for words, keys in (("", b"\x10\x11"), ("--detach-keys ctrl-x,a", b"\x18a"), ("--no-stdin", None)):
        with pytest.raises(FailedWith) as failed:
            await run_command(f"attach {words} web")
        assert failed.value.exit_code == 7
        assert web.pop() == ("/run/attach", True, keys)


async def test_attach_warns_if_the_task_does_not_accept_input(run_command, cluster, web):
    cluster.answers[EnterTask] = TaskSurroundings(socket="/run/attach")
    for words, notes in (("attach web", 1), ("attach --no-stdin web", 0)):
        with pytest.raises(FailedWith):
            await run_command(words)
        assert len(run_command.out.items) == notes


def test_detach_keys_use_dockers_syntax() -> None:
    assert parse_keys("ctrl-p,ctrl-q") == b"\x10\x11"
    assert parse_keys("ctrl-@,ctrl-[,a,Z") == b"\x00\x1baZ"
    for text in ("", "ctrl-", "ab", "ctrl-é"):
        with pytest.raises(ValueError, match="invalid key"):
            parse_keys(text)


def test_only_the_complete_key_sequence_detaches() -> None:
    typed = DetachFilter(b"\x10\x11")
    assert typed.filter_input(b"a\x10") == b"a"
    assert typed.filter_input(b"b\x10\x10") == b"\x10b\x10"
    assert not typed.is_complete
    assert typed.filter_input(b"\x11rest") == b""
    assert typed.is_complete


@pytest.mark.parametrize(
    ("sent", "text", "code"),
    [
        ([], "its node stopped", 137),
        ([{"missed": True}, {"exit": 0}], "some output was skipped", 1),
        ([{"missed": True}, {"exit": -15}], "some output was skipped", 143),
    ],
)
async def test_attach_fails_if_the_exit_code_or_output_is_missing(sent, text, code):
    async def frames():
        for frame in sent:
            yield frame

    with pytest.raises(Incomplete, match=text) as failed:
        await relay_terminal(SimpleNamespace(frames=frames), is_terminal=False, keys=None)
    assert failed.value.exit_code == code


async def test_attach_reports_output_that_it_cannot_write(run_command, machine, web, monkeypatch):
    async def frames():
        yield {"shown": "text"}

    machine.attach = lambda *_, **__: relay_terminal(SimpleNamespace(frames=frames), is_terminal=False, keys=None)
    with open(os.devnull) as read_only:  # noqa: ASYNC230
        monkeypatch.setattr(attach_module, "STANDARD_OUTPUT", read_only.fileno())
        with pytest.raises(CommandFailed, match=r"^cannot write output: Bad file descriptor$"):
            await run_command("attach web")


@pytest.mark.parametrize(("pause_s", "shown", "is_missed"), [(0.9, 40, False), (60, 17, True)])
async def test_a_container_waits_for_a_slow_reader_but_not_for_a_stalled_one(autojump_clock, pause_s, shown, is_missed):
    async def output():
        for _ in range(40):
            yield 1, bytes(64 * 1024)

    unread, kinds = UnreadOutput(), []
    async with trio.open_nursery() as nursery:
        nursery.start_soon(unread.fill, output())
        async for frame in unread.frames():
            kinds += frame
            await trio.sleep(pause_s)
    assert (kinds.count("shown"), "missed" in kinds) == (shown, is_missed)


@pytest.mark.parametrize(("word", "code"), [(b"leave\n", 0), (b"stop\n", -15), (b"", -9)])
def test_the_guard_of_a_locked_exec_ends_the_command_unless_told_to_leave_it(tmp_path, word: bytes, code: int):
    # Its own list of processes, and no `sleep` in its PATH, keep the guard quick.
    script = exec_guard.SCRIPT.replace("/proc/", f"{tmp_path}/")
    with subprocess.Popen(["/bin/cat"], stdin=subprocess.PIPE) as command:
        (tmp_path / str(command.pid)).mkdir()
        (tmp_path / str(command.pid) / "environ").write_bytes(b"A=1\0MARK=1\0")
        subprocess.run(["/bin/sh", "-c", script, "sh", "MARK=1"], input=word, env={"PATH": str(tmp_path)})
    assert command.returncode == code
