"""Passes the content of a `.env` that is a named pipe on to the cluster's processes (`markers.piped_env`)."""

from collections.abc import Iterable
from pathlib import Path

from swarmtui.commands.framework.errors import CommandFailed
from swarmtui.commands.selection.variables import unfilled_pipe_error
from swarmtui.datadir.host_info import running_host
from swarmtui.datadir.layout import Layout
from swarmtui.datadir.manifest_file import read_manifest
from swarmtui.datadir.markers.piped_env import forget_piped_env, read_piped_env, save_piped_env
from swarmtui.objects.file_labels import reads_dot_env
from swarmtui.objects.specs import ServiceSpec
from swarmtui.parsing.text_files import decode_text
from swarmtui.parsing.user_files import UnfilledPipe, read_user_file
lazy from swarmtui.datadir.private_files import provide_private_files


def record_piped_env(directory: Path, env_file: Path, services: Iterable[ServiceSpec]) -> None:
    """Keep a copy of `env_file` if it is a pipe that one of the services needs. Raises CommandFailed."""
    if not env_file.is_fifo():
        forget_piped_env(directory)
    elif any(map(reads_dot_env, services)):
        _copy_pipe(directory, env_file)


def refresh_piped_env(directory: Path, service: ServiceSpec) -> None:
    """Update the copy, if there is one, before the service starts. Raises CommandFailed."""
    copy = read_piped_env(directory)
    if copy is not None:
        record_piped_env(directory, copy.pipe, [service])


def _copy_pipe(directory: Path, pipe: Path) -> None:
    try:
        text = decode_text(read_user_file(pipe))
    except UnfilledPipe as error:
        raise unfilled_pipe_error(pipe, error) from None
    except OSError:
        return  # nobody writes to it now, so an earlier copy stays
    try:
        if running_host(directory) is None:
            provide_private_files(Layout(directory), read_manifest(directory))
        save_piped_env(directory, pipe, text)
    except OSError as error:
        raise CommandFailed(f"cannot write to {directory}: {error.strerror}") from None
