"""Runs the docker command (or podman, if docker is missing) against the engine that runs the tasks."""

import re
import shutil
import subprocess
from collections.abc import Collection, Mapping
from typing import Any

import trio

from swarmtui.commands.framework.errors import CommandFailed
from swarmtui.engine.address import PODMAN_SOCKET, NoEngine, docker_host, find_engine

_PLAIN_NAME = re.compile(r"[A-Za-z]\w*", re.ASCII)
# The variables that configure docker or podman, their helpers, or a shell script that stands in for them.
_READ_BY_DOCKER = re.compile(
    r"(DOCKER|BUILDX|BUILDKIT|BUILDAH|PODMAN|CONTAINERS?|REGISTRY_AUTH|SSL_CERT|XDG|LD|DYLD|BASH)_\w+"
    r"|(?i:(HTTPS?|ALL|NO)_PROXY)|PATH|HOME|USER|TMPDIR|SSH_AUTH_SOCK|GO(DEBUG|GC|MAXPROCS|MEMLIMIT)|ENV|IFS|PWD"
)


def passable_by_name(
    variables: Mapping[str, str | None], shell: Mapping[str, str], in_use: Collection[str] = ()
) -> dict[str, str]:
    """Return the variables that docker can take from its environment, given only their names.

    That keeps their values off its command line, which every user can read. A variable that docker reads for itself,
    or that is `in_use` by another argument, must keep the value that it has in `shell`.
    """

    def is_free(name: str) -> bool:
        return bool(_PLAIN_NAME.fullmatch(name)) and not _READ_BY_DOCKER.fullmatch(name) and name not in in_use

    set_variables = {name: value for name, value in variables.items() if value is not None}
    return {name: value for name, value in set_variables.items() if shell.get(name) == value or is_free(name)}


def exec_variables(variables: Mapping[str, str], shell: Mapping[str, str]) -> tuple[list[str], dict[str, str]]:
    """Return the options of `docker exec` that set the variables, and the environment to run it in."""
    by_name = passable_by_name(variables, shell)
    assignments = (name if name in by_name else f"{name}={value}" for name, value in variables.items())
    return [word for entry in assignments for word in ("--env", entry)], {**shell, **by_name}


def docker_argv_for_engine(engine: str, shell: Mapping[str, str]) -> tuple[str, ...]:
    address = docker_host(engine)
    path = shell.get("PATH")
    if shutil.which("docker", path=path) is None and shutil.which("podman", path=path):
        return ("podman", "--url", address)
    return ("docker", "--host", address)


def docker_argv_for_shell(shell: Mapping[str, str]) -> tuple[str, ...]:
    """Return the start of a docker command line for the container engine that this environment selects.

    It omits the address if docker finds the engine itself, because --host would bypass the current context's builder.
    """
    try:
        engine = find_engine(shell)
    except NoEngine as error:
        raise CommandFailed(str(error)) from None
    command = docker_argv_for_engine(engine, shell)
    return command if command[0] == "podman" or engine.endswith(PODMAN_SOCKET) else command[:1]


async def run_docker(
    shell: Mapping[str, str], command: tuple[str, ...], **options: Any
) -> subprocess.CompletedProcess[bytes]:
    """Run the command without checking its exit code. Keyword arguments go to `trio.run_process`."""
    try:
        return await trio.run_process(command, env=dict(shell), check=False, **options)
    except FileNotFoundError:
        raise CommandFailed(
            "the docker command is not installed; it is needed to build images and copy files"
        ) from None
    except OSError as error:
        raise CommandFailed(f"cannot run {command[0]}: {error.strerror}") from None


async def docker_output(shell: Mapping[str, str], *arguments: str) -> str:
    """Run docker with these arguments and return its output, or "" if it fails."""
    result = await run_docker(
        shell, (*docker_argv_for_shell(shell), *arguments), capture_stdout=True, stderr=subprocess.DEVNULL
    )
    return "" if result.returncode else result.stdout.decode(errors="replace").strip()


async def image_id(shell: Mapping[str, str], image: str) -> str:
    """Return the image's ID, or "" if there is no such image."""
    return await docker_output(shell, "image", "inspect", "--format", "{{.Id}}", image)
