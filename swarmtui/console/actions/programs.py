"""Starts other programs on the console's terminal, in the background or in the browser."""

import asyncio
import os
import signal
import subprocess
import sys
import tempfile
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import IO

import attrs

from swarmtui.commands.interactive.lent_terminal import SavedTerminal
from swarmtui.console.actions.context import KeyContext
from swarmtui.interpreter.answer import Answer
from swarmtui.platforms import IS_MACOS
from swarmtui.program import command

POLL_S = 0.05
OUTPUT_BYTES_MAX = 64 * 1024  # only the end of a background program's output is kept
BROWSER_TIMEOUT_S = 3.0  # a browser that has not failed by then is assumed to have opened
_WAIT_FOR_ENTER_SCRIPT = 'printf "\\nenter returns to the console "; read -r _'
_OPEN_URL_SCRIPT = "import sys, webbrowser; sys.exit(not webbrowser.open(sys.argv[1]))"


def swarmtui_argv(directory: Path, words: Sequence[str]) -> list[str]:
    """Return the argv that runs this swarmtui on the cluster in `directory`."""
    return command("swarmtui", *_on_cluster(directory, words))


def _on_cluster(directory: Path, words: Sequence[str]) -> list[str]:
    """Add the option that selects the cluster in `directory`. `up --file` selects its own cluster."""
    if words[0] == "up" and any(word.startswith(("-f", "--file")) for word in words):
        return list(words)
    return ["--cluster", str(directory.parent), *words]


async def run_on_terminal(
    context: KeyContext, title: str, argv: Sequence[str], variables: Mapping[str, str], *, waits_for_enter: bool = True
) -> Answer:
    """Run a program on the console's terminal. Meanwhile the console keeps observing but does not paint.

    If `waits_for_enter` is set or the program fails, wait for enter afterwards so that its output can be read.
    """
    # Ctrl-C must stop only the program. Use a no-op handler, because the program would inherit SIG_IGN.
    previous_handlers = {number: signal.signal(number, lambda *_: None) for number in (signal.SIGINT, signal.SIGQUIT)}
    try:
        with context.app.batch_update(), context.app.suspend():
            print(title, flush=True)
            try:
                exit_code = await _run_in_foreground(argv, variables)
                if exit_code or waits_for_enter:
                    await _run_in_foreground(["sh", "-c", _WAIT_FOR_ENTER_SCRIPT], {})
            except (OSError, ValueError) as error:
                return Answer(1, error=f"cannot start the program: {error}")
            return Answer(exit_code)
    finally:
        context.screen_diff.invalidate()
        for number, handler in previous_handlers.items():
            signal.signal(number, handler)


async def _run_in_foreground(argv: Sequence[str], variables: Mapping[str, str]) -> int:
    terminal = SavedTerminal()
    process = subprocess.Popen(argv, env={**os.environ, **variables})  # noqa: ASYNC220
    try:
        return await _wait_for_exit(process)
    finally:
        process.send_signal(signal.SIGHUP)  # end the program if the console exits first
        terminal.restore(was_interrupted=process.returncode is None or process.returncode < 0)


async def run_swarmtui_in_background(directory: Path, words: Sequence[str]) -> Answer:
    """Run a command on the cluster in `directory`. The answer has its errors or, if there are none, its notes."""
    try:
        with tempfile.TemporaryFile() as file:
            argv = command("swarmtui.cli.for_console", str(file.fileno()), *_on_cluster(directory, words))
            answer = await run_in_background(argv, pass_fds=[file.fileno()])
            failures = _last_lines(file)
    except OSError as error:
        return Answer(1, error=f"cannot start the program: {error}")
    return attrs.evolve(answer, error="\n".join(failures)) if failures else answer


async def run_in_background(argv: Sequence[str], pass_fds: Sequence[int] = ()) -> Answer:
    """Run a program without a terminal. Its output goes to files, so it can finish even if the console exits."""
    try:
        with tempfile.TemporaryFile() as out, tempfile.TemporaryFile() as errors:
            process = subprocess.Popen(  # noqa: ASYNC220
                argv, stdin=subprocess.DEVNULL, stdout=out, stderr=errors, start_new_session=True, pass_fds=pass_fds
            )
            exit_code = await _wait_for_exit(process)
            output_lines = _last_lines(out)
            error_lines = _last_lines(errors)
    except (OSError, ValueError) as error:
        return Answer(1, error=f"cannot start the program: {error}")
    return Answer(exit_code, tuple(output_lines), "\n".join(error_lines))


def _last_lines(file: IO[bytes]) -> list[str]:
    """Return the lines in the file's last OUTPUT_BYTES_MAX bytes."""
    size = file.seek(0, os.SEEK_END)
    file.seek(max(0, size - OUTPUT_BYTES_MAX))
    return file.read().decode(errors="replace").splitlines()


async def open_in_browser(url: str) -> bool:
    """Open the URL and return whether that worked. Requires a desktop: a text browser would draw over the console."""
    if not IS_MACOS and not any(map(os.environ.get, ("BROWSER", "DISPLAY", "WAYLAND_DISPLAY"))):
        return False
    try:
        answer = await asyncio.wait_for(
            run_in_background([sys.executable, "-I", "-c", _OPEN_URL_SCRIPT, url]), BROWSER_TIMEOUT_S
        )
    except TimeoutError:
        return True
    return answer.exit_code == 0


async def _wait_for_exit(process: subprocess.Popen[bytes]) -> int:
    """Poll until the process exits. An asyncio subprocess would be killed when the event loop closes."""
    while (code := process.poll()) is None:  # noqa: ASYNC110
        await asyncio.sleep(POLL_S)
    return code
