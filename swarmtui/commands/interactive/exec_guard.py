"""Ends the command of an `exec` in a container when `exec` is interrupted or killed, as `lock` requires.

The command is not a child of this process, and the engine has no request to kill it. So the command gets an environment
variable with a random value, which marks it and every process that it starts. A guard shell in the container then reads
one word: `leave` lets the marked processes run, and `stop` ends them. If the shell's input ends without a word, `exec`
was killed, and the shell kills them.
"""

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
# The grace period of 1 s is shorter than the time after which `lock` kills `exec`. SIGKILL is sent in several rounds,
# to reach the processes that were forked meanwhile.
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
    """Start the guard shell. When the block ends, stop the marked processes unless the command has ended by itself.

    The guard must run as the command's `user`, because even root in a container cannot read another user's environment.
    Raises TaskUnreachable.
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
            _, first_output = await anext(aiter(shell), (1, b""))
            if first_output.startswith(READY):
                guard.variables[MARK_VARIABLE] = value
                stack.push_async_callback(_finish, shell, guard)
        yield guard


async def _finish(shell: Attachment, guard: ExecGuard) -> None:
    """Tell the guard shell whether to stop the marked processes, and wait until it exits."""
    word = b"leave\n" if guard.has_command_ended else b"stop\n"
    with trio.move_on_after(STOP_TIMEOUT_S, shield=True), contextlib.suppress(EngineAway):  # the container has exited
        await shell.write(word)
        async for _ in shell:
            pass
