"""Ends the command of an `exec` in a container when `exec` is interrupted or killed, as `lock` requires.

The command is no child of ours, and the engine has no request to kill it. So its processes are marked with a variable,
and a shell in the container waits for a word from us. If its input just ends, we were killed, and it kills them.
"""

from __future__ import annotations

import contextlib
import secrets
from collections.abc import AsyncIterator

import attrs
import trio

from swarmtui.agent.containers.probe import SHELL, SIGNAL_MARKED
from swarmtui.commands.interactive.containers import connect_to_engine
from swarmtui.engine.api import Attachment, EngineAway, EngineRefused

MARK_VARIABLE = "SWARMTUI_EXEC"
STOP_TIMEOUT_S = 5.0
READY = b"ready"
# The second of grace is less than the time after which `lock` kills us. Later rounds find what was forked meanwhile.
SCRIPT = f"""{SIGNAL_MARKED}
exec 2> /dev/null
echo {READY.decode()}
read -r word
case $word in
    leave) exit ;;
    stop) signal_marked 15 "$1"; sleep 1 ;;
esac
for round in 1 2 3; do signal_marked 9 "$1"; done
"""


@attrs.define
class ExecGuard:
    variables: dict[str, str]  # the mark to give to the command; empty if the guard could not start
    has_command_ended: bool = False  # if so, the daemons that it started keep running


@contextlib.asynccontextmanager
async def guard_command(address: str, container: str, user: str) -> AsyncIterator[ExecGuard]:
    """Stop the marked processes on exit, and wait for that. Raises NotReached.

    `user` must be the command's, because even root in a container cannot read another user's environment.
    """
    value = secrets.token_hex(8)
    argv = (SHELL, "-c", SCRIPT, SHELL, f"{MARK_VARIABLE}={value}")
    async with connect_to_engine(address) as engine, contextlib.AsyncExitStack() as stack:
        guard = ExecGuard({})
        with contextlib.suppress(EngineRefused):  # for example, the image has no shell
            shell = await engine.attach_exec(
                await engine.create_exec(container, argv, {"AttachStdin": True, "User": user})
            )
            stack.push_async_callback(shell.aclose)
            if (await anext(aiter(shell), (1, b"")))[1].startswith(READY):
                guard.variables[MARK_VARIABLE] = value
                stack.push_async_callback(_finish, shell, guard)
        yield guard


async def _finish(shell: Attachment, guard: ExecGuard) -> None:
    with trio.move_on_after(STOP_TIMEOUT_S, shield=True), contextlib.suppress(EngineAway):  # the container has exited
        await shell.write(b"leave\n" if guard.has_command_ended else b"stop\n")
        async for _ in shell:
            pass
