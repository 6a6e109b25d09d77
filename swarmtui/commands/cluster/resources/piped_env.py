"""Passes the content of a `.env` that is a named pipe on to the cluster's processes (`markers.given.private`)."""

from collections.abc import Iterable
from contextlib import suppress
from pathlib import Path

from swarmtui.commands.framework.context import Context
from swarmtui.commands.framework.errors import CommandFailed
from swarmtui.commands.workspace.selection.variables import unfilled_pipe_error
from swarmtui.datadir.markers.given.private import PipedEnv, read_piped_env, save_piped_env
from swarmtui.objects.file_labels import reads_dot_env
from swarmtui.objects.specs import ServiceSpec
from swarmtui.parsing.text_files import decode_text
from swarmtui.parsing.user_files import UnfilledPipe, read_user_file
from swarmtui.util.errors import ExpectedError


def record_piped_env(directory: Path, cluster_id: str, env_file: Path, services: Iterable[ServiceSpec]) -> None:
    """Keep a copy of `env_file` if it is a pipe that one of the services needs. Raises CommandFailed."""
    if not env_file.is_fifo():
        _save(directory, cluster_id, None)
    elif any(map(reads_dot_env, services)):
        _copy_pipe(directory, cluster_id, env_file)


def refresh_piped_env(directory: Path, cluster_id: str, service: ServiceSpec) -> None:
    """Update the copy, if there is one, before the service starts. Raises CommandFailed."""
    copy = read_piped_env(directory, cluster_id)
    if copy is not None:
        record_piped_env(directory, cluster_id, copy.pipe, [service])


def forget_unused_piped_env(context: Context, directory: Path) -> None:
    """Delete the copy unless a cluster runs, which does that when it stops."""
    if not context.machine.is_running(directory):
        with suppress(OSError, ExpectedError):  # the cluster may have been deleted meanwhile
            save_piped_env(directory, context.machine.manifest(directory).id, None)


def _copy_pipe(directory: Path, cluster_id: str, pipe: Path) -> None:
    try:
        text = decode_text(read_user_file(pipe))
    except UnfilledPipe as error:
        raise unfilled_pipe_error(pipe, error) from None
    except OSError:
        return  # nobody writes to it now, so an earlier copy stays
    _save(directory, cluster_id, PipedEnv(pipe, text))


def _save(directory: Path, cluster_id: str, copy: PipedEnv | None) -> None:
    try:
        save_piped_env(directory, cluster_id, copy)
    except OSError as error:
        raise CommandFailed(f"cannot keep the variables of .env for the cluster: {error}") from None
