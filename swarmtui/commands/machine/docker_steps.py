"""Runs a docker command whose output is for the user, such as a build."""

import subprocess
from collections.abc import Mapping
from typing import Any

from swarmtui.commands.framework.context import Context
from swarmtui.commands.framework.errors import CommandFailed
from swarmtui.commands.machine.docker_command import run_docker

QUOTED_LINES_MAX = 3  # so that the last one fits into a notification


async def run_docker_step(
    context: Context, title: str, shell: Mapping[str, str], command: tuple[str, ...], **options: Any
) -> None:
    """Run the command, and raise CommandFailed with `title` if it fails. `options` go to `trio.run_process`.

    Its output goes to the terminal. Behind the console it would overwrite the screen, so only an error quotes its end.
    """
    if context.is_behind_console:
        options.pop("stdout", None)
        options |= {"capture_stdout": True, "stderr": subprocess.STDOUT}
    result = await run_docker(shell, command, **options)
    if result.returncode:
        output = (result.stdout or b"").decode(errors="replace")
        lines = [line for line in output.splitlines() if line.strip()]
        raise CommandFailed("\n".join((f"{title} exited with code {result.returncode}", *lines[-QUOTED_LINES_MAX:])))
