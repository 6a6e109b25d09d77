"""Saves the PATH of each `up` and finds the services whose command now resolves to a different program."""

from __future__ import annotations

import os
from collections.abc import Mapping

from swarmtui.commands.deploy.plan import UpPlan
from swarmtui.commands.framework.command import Context
from swarmtui.objects.shell_variables import programs_changed, save_shell, with_saved


def save_shell_path(context: Context, plan: UpPlan) -> Mapping[str, str]:
    """Save this shell's PATH for new tasks. Return the new program of each service whose command resolves
    differently.
    """
    here = context.place.environment
    before = with_saved(plan.directory, {}).get("PATH")
    try:
        save_shell(plan.directory, here)
    except OSError:
        return {}  # `bring_up` reports an unwritable directory later
    if before is None or plan.file_to_apply is None or not context.machine.is_running(plan.directory):
        return {}
    return programs_changed(plan.file_to_apply.services, before, here.get("PATH", os.defpath))
