"""Saves the PATH of each `up` and finds the services whose command now resolves to a different program."""

from __future__ import annotations

import os
from collections.abc import Mapping

from swarmtui.commands.deploy.plan import UpPlan
from swarmtui.commands.framework.command import Context
from swarmtui.objects.shell_variables import programs_changed, save_shell, with_saved


def bring_shell(context: Context, plan: UpPlan) -> Mapping[str, str]:
    """From now on tasks are started with this shell's PATH. Returns the services whose command means another program by it than
    when they were started, each with that program."""
    here = context.place.environment
    before = with_saved(plan.directory, {}).get("PATH")
    try:
        save_shell(plan.directory, here)
    except OSError:
        return {}  # it is not writable, which is said soon
    if before is None or plan.file_to_apply is None or not context.machine.is_running(plan.directory):
        return {}
    return programs_changed(plan.file_to_apply.services, before, here.get("PATH", os.defpath))
