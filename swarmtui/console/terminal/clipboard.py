"""Copies text to the clipboard.

The OSC 52 escape sequence also works over ssh, but macOS Terminal ignores it and tmux drops it by default. So the text
is also given to the clipboard programs that apply.
"""

import asyncio
import os
import subprocess
from collections.abc import Iterator
from typing import Any

from textual.app import App

from swarmtui.platforms import IS_MACOS

PROGRAM_LIMIT_S = 2.0


async def copy_text(app: App[Any], text: str, description: str, prefix: str = "") -> None:
    """Copy the text and notify the user. `description` names the text in the notification."""
    data = text.encode(errors="replace")
    app.copy_to_clipboard(data.decode())
    is_confirmed = not app.is_headless and await asyncio.to_thread(copy_with_programs, data)
    app.notify(
        f"{prefix}copied {description}" if is_confirmed else f"{prefix}sent {description} to the terminal's clipboard"
    )


def copy_with_programs(data: bytes) -> bool:
    """Pass the data to tmux and the desktop's clipboard program, and return whether either accepted it."""
    # -w forwards the text to the terminal outside tmux, and needs tmux 3.2.
    tmux = ("tmux load-buffer -w -", "tmux load-buffer -") if os.environ.get("TMUX") else ()
    in_tmux = any(_run(command, data) for command in tmux)
    return any(_run(command, data) for command in _desktop_programs()) or in_tmux


def _desktop_programs() -> Iterator[str]:
    if IS_MACOS and not os.environ.get("SSH_CONNECTION"):
        yield "env LC_ALL=en_US.UTF-8 pbcopy"
    if os.environ.get("WAYLAND_DISPLAY"):
        yield "wl-copy"
    if os.environ.get("DISPLAY"):
        yield "xclip -selection clipboard"
        yield "xsel --clipboard --input"


def _run(command: str, data: bytes) -> bool:
    quiet = subprocess.DEVNULL
    try:
        subprocess.run(command.split(), input=data, stdout=quiet, stderr=quiet, timeout=PROGRAM_LIMIT_S, check=True)
    except OSError, subprocess.SubprocessError:
        return False
    return True
