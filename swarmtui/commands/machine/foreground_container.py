"""Starts a container and connects it to this process's streams and signals until it exits.

`docker start --attach` cannot do this for us: after a signal it exits with 0, and drops the rest of the output.
"""

import contextlib
import signal
from collections.abc import AsyncIterator
from functools import partial

import attrs
import trio

from swarmtui.commands.framework.errors import CommandFailed
from swarmtui.commands.framework.signals import INTERRUPTING_SIGNALS, InterruptedExit, receive_unless_ignored
from swarmtui.commands.interactive.local_terminal import SIGNALED, raw_terminal, read_input, watch_terminal_size
from swarmtui.commands.interactive.screen_modes import ScreenModes
from swarmtui.commands.interactive.terminal_output import restored_screen, write_all
from swarmtui.engine.api import Attachment, Engine, EngineAway, EngineRefused
from swarmtui.util.exception_groups import open_unwrapping_nursery

TERMINATING = (signal.SIGTERM, signal.SIGHUP)
FORWARDED = (*INTERRUPTING_SIGNALS, signal.SIGUSR1, signal.SIGUSR2)
INTERRUPTS_TO_KILL = 3  # the third Ctrl-C kills the container, as with `docker run`
GRACE_MIN_S = 10.0  # minimum time from a stop signal to SIGKILL; Docker's default


async def run_in_foreground(
    engine: Engine, container: str, *, is_terminal: bool, grace_s: float, fails_on_signal: bool = False
) -> int:
    """Start the created container and return its exit code. Raises CommandFailed or EngineAway.

    With `fails_on_signal`, an interrupting signal gives an `InterruptedExit`, which is never 0.
    """
    forwarder = _SignalForwarder(engine, container, max(grace_s, GRACE_MIN_S))
    terminal_mode = raw_terminal() if is_terminal else contextlib.nullcontext()
    with receive_unless_ignored(*FORWARDED) as signals, terminal_mode, restored_screen() as screen:
        async with contextlib.aclosing(await engine.attach(container, is_terminal=is_terminal)) as attachment:
            try:
                await engine.start(container)
            except EngineRefused as error:
                raise CommandFailed(str(error)) from None
            async with open_unwrapping_nursery() as nursery:
                nursery.start_soon(forwarder.forward, signals)
                nursery.start_soon(_forward_input, attachment)
                if is_terminal:
                    nursery.start_soon(watch_terminal_size, partial(_resize, engine, container))
                reached_eof = await _forward_output(attachment, screen)
                if reached_eof:
                    code = await engine.wait(container)
                else:
                    code = SIGNALED + signal.SIGPIPE
                nursery.cancel_scope.cancel()
    if fails_on_signal and forwarder.interrupting_signal:
        return InterruptedExit.of(code, forwarder.interrupting_signal)
    return code


@attrs.define
class _SignalForwarder:
    _engine: Engine
    _container: str
    _grace_s: float
    interrupting_signal: int = 0  # the last one that was forwarded, or 0

    async def forward(self, signals: AsyncIterator[int]) -> None:
        """Forward signals, then kill the container if it keeps running: PID 1 ignores signals without a handler."""
        interrupts = 0
        with trio.CancelScope() as kill_timer:
            async for number in signals:
                if number in INTERRUPTING_SIGNALS:
                    self.interrupting_signal = number
                if number == signal.SIGINT:
                    interrupts += 1
                if interrupts == INTERRUPTS_TO_KILL:
                    break
                if number in TERMINATING:
                    kill_timer.deadline = min(kill_timer.deadline, trio.current_time() + self._grace_s)
                await _send_signal(self._engine, self._container, signal.Signals(number))
        await _send_signal(self._engine, self._container, signal.SIGKILL)


async def _send_signal(engine: Engine, container: str, signal_number: signal.Signals) -> None:
    with contextlib.suppress(EngineRefused):  # the container has just exited
        await engine.signal(container, signal_number.name)


async def _resize(engine: Engine, container: str, rows: int, columns: int) -> None:
    with contextlib.suppress(EngineRefused):  # the container has just exited
        await engine.resize(container, rows, columns)


async def _forward_input(attachment: Attachment) -> None:
    with contextlib.suppress(EngineAway):  # the container exited without reading all its input
        while data := await read_input():
            await attachment.write(data)
        attachment.end_input()


async def _forward_output(attachment: Attachment, screen: ScreenModes) -> bool:
    """Copy the container's output to our streams. Return True at EOF, or False on a broken pipe."""
    # The engine resets the connection if input is left unread. If the engine is really gone, `wait` fails next.
    with contextlib.suppress(EngineAway):
        async for descriptor, data in attachment:
            screen.observe(data)
            try:  # in a thread, so that signals are forwarded while a pipe is full
                await trio.to_thread.run_sync(write_all, descriptor, data, abandon_on_cancel=True)
            except BrokenPipeError:
                return False
    return True
