"""Attaching to a task, with a real launcher and a client that speaks its protocol."""

import json
import os
import sys
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from pathlib import Path

import psutil
import pytest
import trio

from swarmtui.agent.launcher.attach import INPUT_BYTES_MAX, UNREAD_BYTES_MAX
from swarmtui.agent.launcher.client import Child, LauncherLink, LauncherRefused
from swarmtui.agent.launcher.frames import LauncherFrameReader, pack
from tests.support.waiting import PATIENCE_S, until

pytestmark = [pytest.mark.cluster, pytest.mark.slow]


async def start(link: LauncherLink, directory: Path, program: str, stdin_kind: str) -> Child:
    env = {"PATH": os.environ["PATH"], "SWARMTUI_TASK": "c/n/t", "COLOR": "grün"}
    argv = [sys.executable, "-S", "-u", "-c", program]
    return await link.spawn("t", argv, env, str(directory), str(directory), stdin_kind)


class Attachment:
    def __init__(self, stream: trio.SocketStream) -> None:
        self.stream, self.reader = stream, LauncherFrameReader()
        self.seen = ""
        self.has_missed_output = False
        self.status: int | None = None

    async def send(self, **frame: object) -> None:
        await self.stream.send_all(pack(frame))

    async def until(self, text: str = "\0") -> None:
        """Receive until `text` has been shown or the task has exited."""
        with trio.fail_after(20):
            while text not in self.seen and self.status is None:
                data = await self.stream.receive_some()
                assert data
                for frame in self.reader.feed(bytes(data)):
                    assert frame is not None
                    self.seen += frame.get("shown", "")
                    self.has_missed_output |= "missed" in frame
                    self.status = frame.get("exit", self.status)


@asynccontextmanager
async def attach_client(link: LauncherLink) -> AsyncIterator[Attachment]:
    found = await link.enter("t", attach=True)
    async with await trio.open_unix_socket(found.socket) as stream:
        yield Attachment(stream)


@pytest.mark.any_user
async def test_a_client_can_interact_with_a_task_on_a_terminal(link: LauncherLink, tmp_path: Path) -> None:
    """The client sees an earlier prompt and both streams, and Ctrl-C sends SIGINT."""
    program = """
import os, signal, sys
print(*map(os.isatty, (0, 1, 2)), os.getpgrp() == os.tcgetpgrp(0))
name = input("name? ")
signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGINT])
print(name, *os.get_terminal_size(), file=sys.stderr)
signal.sigwait([signal.SIGINT])
sys.exit(3)
"""
    child = await start(link, tmp_path, program, "terminal")
    async with attach_client(link) as attachment:
        await attachment.until("name? ")
        await attachment.send(size=[33, 99])
        await attachment.send(type="web\r")
        await attachment.until("web 99 33\r\n")
        await attachment.send(type="\x03")
        await attachment.until()
        assert attachment.status == 3
    assert (await child.wait()).status == 3
    lines = [json.loads(line) for line in (tmp_path / "output.jsonl").read_text().splitlines()]
    assert [line["text"] for line in lines][:3] == ["True True True True", "name? web", "web 99 33"]
    assert not any("raw" in line for line in lines)


@pytest.mark.any_user
async def test_a_task_with_a_pipe_receives_all_input_and_eof(link: LauncherLink, tmp_path: Path) -> None:
    await start(link, tmp_path, "import sys; sys.stdout.write(sys.stdin.read().upper())", "pipe")
    async with attach_client(link) as attachment:
        await attachment.send(type="häl".encode().decode("latin-1"))
        await attachment.send(type="lo" * 100_000)
        await attachment.send(eof=True)
        await attachment.until()
    assert attachment.seen.encode("latin-1").decode() == "HÄL" + "LO" * 100_000


async def test_a_stalled_or_closed_client_does_not_block_the_task(link: LauncherLink, tmp_path: Path) -> None:
    program = (
        f"import sys\nsys.stdin.readline(); print('x' * {3 * UNREAD_BYTES_MAX}); print('done'); sys.stdin.readline()"
    )
    await start(link, tmp_path, program, "pipe")
    async with attach_client(link) as silent, attach_client(link) as reader:
        async with attach_client(link):
            pass
        await silent.send(type="\n")
        await reader.until("done")
        await reader.send(type="\n")
        await reader.until()
        assert reader.status == 0
        await silent.until()
        assert silent.has_missed_output


@pytest.mark.any_user
async def test_a_client_waits_until_the_task_reads_its_input(link: LauncherLink, tmp_path: Path) -> None:
    os.mkfifo(tmp_path / "go")
    await start(link, tmp_path, "import sys; open('go').read(); print(len(sys.stdin.read()))", "pipe")
    piece, count = "x" * 50_000, 4 * INPUT_BYTES_MAX // 50_000
    sent = 0

    async def send_all() -> None:
        nonlocal sent
        for _ in range(count):
            await attachment.send(type=piece)
            sent += 1
        await attachment.send(eof=True)

    async with attach_client(link) as attachment, trio.open_nursery() as nursery:
        nursery.start_soon(send_all)
        await until(lambda: sent * len(piece) >= INPUT_BYTES_MAX)
        for _ in range(count):  # Each request gives the launcher a turn, in which it must read no more.
            await link.enter("t", attach=False)
        assert sent < count
        await trio.Path(tmp_path / "go").write_text("")
        await attachment.until()
    assert (int(attachment.seen), attachment.has_missed_output) == (count * len(piece), False)


@pytest.mark.any_user
async def test_an_attach_socket_is_single_use_and_bad_frames_are_harmless(link: LauncherLink, tmp_path: Path) -> None:
    await start(link, tmp_path, "input()", "pipe")
    found = await link.enter("t", attach=True)
    assert "COLOR=grün".encode() in found.environment
    assert found.directory == os.fsencode(tmp_path)
    async with await trio.open_unix_socket(found.socket) as stream:
        await stream.send_all(pack({"size": [1]}) + pack({"type": 7}) + pack({}))  # These invalid frames are ignored.
        await until(lambda: not Path(found.socket).parent.exists(), "the removal of the socket")
        await stream.send_all(b"\xff\xff\xff\xff")  # An oversized length ends the connection.
        with trio.fail_after(PATIENCE_S):
            assert await stream.receive_some() == b""
    with pytest.raises(LauncherRefused, match="is not running"):
        await link.enter("other", attach=False)
    assert link.running == {"t"}


@pytest.mark.any_user
async def test_input_for_a_task_that_closed_stdin_does_not_keep_the_launcher_busy(
    link: LauncherLink, tmp_path: Path
) -> None:
    await start(link, tmp_path, "import os, time; input(); os.close(0); print('closed'); time.sleep(600)", "pipe")
    async with attach_client(link) as attachment:
        await attachment.send(type="\n")
        await attachment.until("closed")
        await attachment.send(type="unread")
        launcher = psutil.Process(link.pid)
        before_s = sum(launcher.cpu_times()[:2])
        await trio.sleep(0.5)
        assert sum(launcher.cpu_times()[:2]) - before_s < 0.04
