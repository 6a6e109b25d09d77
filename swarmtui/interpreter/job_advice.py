"""Rewords "no such service" if the name is that of a manual job, which only the project's file knows."""

from swarmtui.commands.cluster.query.targets import UnknownTarget
from swarmtui.commands.framework.context import Context
from swarmtui.commands.framework.errors import CommandFailed, Reworded
from swarmtui.commands.workspace.selection.project import select_files_of
from swarmtui.util.errors import ExpectedError
lazy from swarmtui.commands.workspace.loading.manual_jobs import describe_manual_job
lazy from swarmtui.commands.workspace.loading.project import read_cluster_project


def with_job_advice(context: Context, raised: Exception) -> Exception:
    """Return the error to raise for a failed command."""
    error = raised.original if isinstance(raised, Reworded) else raised
    if context.connected_cluster is None or not isinstance(error, UnknownTarget) or not error.service_name:
        return raised
    problem = _describe_job(context, error.service_name)
    return CommandFailed(problem) if problem else raised


def _describe_job(context: Context, name: str) -> str:
    """Return "" if the name is not that of a manual job, or if the files cannot be read."""
    try:
        selection = select_files_of(context.place, context.machine, context.cluster.directory)
        if not selection.files:
            return ""
        file = read_cluster_project(context.place, context.machine, selection, context.cluster.manifest)
    except ExpectedError:
        return ""
    return describe_manual_job(file, name)
