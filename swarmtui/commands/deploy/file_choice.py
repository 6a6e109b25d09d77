"""Records which project files a cluster uses, and offers to switch back to the directory's default files.

A cluster keeps the files of its first `up`. These may differ from the default files, in which case an `up` without -f
asks or warns when it starts the cluster. Naming exactly the default files with -f switches the cluster to them.
"""

from __future__ import annotations

import os
import shlex
from contextlib import suppress

import attrs

from swarmtui.commands.deploy.other_project import has_other_project_files
from swarmtui.commands.deploy.plan import UpPlan, describe_files, plan_up, short_path
from swarmtui.commands.framework.command import Context
from swarmtui.commands.framework.errors import CommandFailed
from swarmtui.commands.framework.output import Note
from swarmtui.commands.options.up import UpOptions
from swarmtui.datadir.markers.kept_files import KeptFiles, read_kept_files, write_kept_files


def plan_with_chosen_files(context: Context, options: UpOptions) -> UpPlan:
    """Like `plan_up`, but offer to switch to the directory's default files if the cluster uses different ones."""
    plan = plan_up(context, options)
    selection, start = plan.selection, context.place.start
    if selection is None or selection.is_named or selection.defaults in ((), selection.files):
        return plan
    if options.for_run or plan.copied is not None or context.machine.is_running(plan.directory):
        return plan
    kept, defaults = describe_files(selection.files, start), describe_files(selection.defaults, start)
    difference = f"this cluster keeps the files of an earlier up, {kept}, instead of the default, {defaults}"
    if _default_files_are_another_project(context, options, plan):
        way_back = "that has another project name; to switch, first delete this cluster's data: swarmtui down --volumes"
        context.out.show(Note(f"{difference}; {way_back}"))
    elif context.confirm is None:
        words = shlex.join(word for path in selection.defaults for word in ("-f", short_path(path, start)))
        context.out.show(Note(f"{difference}; to return to the default: swarmtui up {words}"))
    elif context.confirm(f"T{difference[1:]}.\nUse the default from now on?"):
        named = attrs.evolve(options, file=tuple(map(str, selection.defaults)))
        return plan_up(attrs.evolve(context, place=attrs.evolve(context.place, selector=None)), named)
    return plan


def _default_files_are_another_project(context: Context, options: UpOptions, plan: UpPlan) -> bool:
    assert plan.selection is not None
    try:
        return has_other_project_files(context, options, attrs.evolve(plan.selection, files=plan.selection.defaults))
    except (CommandFailed, ValueError):  # the error is reported when `up` uses these files
        return False


def remember_project_files(context: Context, options: UpOptions, plan: UpPlan, *, is_new: bool) -> None:
    """Save the plan's file list for later commands, unless the old list still applies. The cluster must exist."""
    if (selection := plan.selection) is None:
        return
    kept = read_kept_files(plan.directory, context.machine.manifest(plan.directory))
    names = tuple(os.path.relpath(path, plan.base) for path in selection.files)
    files = KeptFiles(names, "".join(selection.piped.values()), is_from_run=is_new and options.for_run)
    are_defaults = selection.is_named and selection.files == selection.defaults
    replaces = not options.for_run and (kept.is_from_run or are_defaults or names == kept.names)
    if files != kept and (is_new or replaces):
        with suppress(OSError):  # `up` reports a directory that is not writable
            write_kept_files(plan.directory, files)
