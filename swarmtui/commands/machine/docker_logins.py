"""Gives the logins in DOCKER_AUTH_CONFIG to the docker command, which reads that variable only since version 28.3.

The command gets a private, temporary copy of its settings that names a credential helper for each of those registries.
The helper prints a variable, so these logins are written to no file. The copy has those of `docker login`, so a
process of its own deletes it if a signal ends this one.
"""

import json
import os
import shutil
import subprocess
import tempfile
from collections.abc import Iterator, Mapping
from contextlib import ExitStack, contextmanager
from pathlib import Path

from swarmtui.commands.framework.errors import CommandFailed
from swarmtui.engine.address import config_directory, read_docker_config
from swarmtui.engine.registry_login import AUTH_VARIABLE, helper_response, variable_logins

_CONFIG_NAME = "config.json"
# The temporary directory gets only links to it, because its file system may be mounted with `noexec`.
_HELPER = Path(__file__).with_name("credential_helper.sh")


@contextmanager
def with_variable_logins(shell: Mapping[str, str]) -> Iterator[Mapping[str, str]]:
    """Yield the environment for a docker command that talks to a registry. Raises CommandFailed."""
    if not variable_logins(shell):
        yield shell
        return
    with ExitStack() as stack:
        try:
            directory = Path(tempfile.mkdtemp(prefix="swarmtui-docker-"))
            stack.enter_context(_deleting(directory))
            environment = _write_settings(directory, shell)
        except OSError as error:
            raise CommandFailed(f"cannot pass {AUTH_VARIABLE} to docker: {error.strerror or error}") from None
        yield environment


@contextmanager
def _deleting(directory: Path) -> Iterator[None]:
    """Delete the directory after the block. If this process dies first, a shell does so at the end of its input."""
    with subprocess.Popen(
        ["/bin/sh", "-c", 'trap "" HUP INT TERM; read -r _; rm -rf "$1"', "sh", directory],
        stdin=subprocess.PIPE,
        stdout=subprocess.DEVNULL,
        stderr=subprocess.DEVNULL,
        cwd="/",
        start_new_session=True,
    ) as guard:
        try:
            yield
        finally:
            shutil.rmtree(directory, ignore_errors=True)
            guard.kill()


def _write_settings(directory: Path, shell: Mapping[str, str]) -> dict[str, str]:
    """Write the settings and the helpers, and return the environment that selects them. Raises OSError."""
    settings = directory / "config"
    environment = {**shell, "DOCKER_CONFIG": str(settings)}
    environment["PATH"] = os.pathsep.join((str(directory), shell.get("PATH", os.defpath)))
    config = read_docker_config(shell)
    own_helpers = config.get("credHelpers")
    helpers = dict(own_helpers) if isinstance(own_helpers, dict) else {}
    for number, (server, credentials) in enumerate(variable_logins(shell).items()):
        environment[f"SWARMTUI_LOGIN_{number}"] = helper_response(server, credentials)
        helpers[server] = f"swarmtui-{number}"
        (directory / f"docker-credential-{helpers[server]}").symlink_to(_HELPER)
    if not os.access(_HELPER, os.X_OK):  # docker would silently use the other logins
        raise OSError(f"{_HELPER} is not executable; install swarmtui again")
    settings.mkdir()
    (settings / _CONFIG_NAME).write_text(json.dumps({**config, "credHelpers": helpers}))
    for path in config_directory(shell).absolute().glob("*"):  # such as contexts, plugins and builders
        if path.name != _CONFIG_NAME:
            (settings / path.name).symlink_to(path)
    return environment
