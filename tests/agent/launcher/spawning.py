"""Starts a shell command through the launcher."""

import os
from pathlib import Path

from swarmtui.agent.launcher.client import LauncherLink


async def spawn(link: LauncherLink, directory: Path, program: str, task: str = "task1", cluster: str = "c"):
    env = {"PATH": os.environ["PATH"], "SWARMTUI_TASK": f"{cluster}/n/{task}"}
    return await link.spawn(task, ["/bin/sh", "-c", program], env, str(directory), str(directory))
