"""Finds the container engine: the one that `docker` would use in this shell, or Podman if there is no Docker.

The order of precedence is DOCKER_HOST, DOCKER_CONTEXT, the current context in ~/.docker/config.json,
/var/run/docker.sock and Podman's sockets. Only local engines are accepted, because the ports of remote containers would
be unreachable.
"""

import hashlib
import ipaddress
import json
import os
import shutil
from collections.abc import Callable, Mapping
from contextlib import suppress
from pathlib import Path
from typing import Any
from urllib.parse import urlsplit

from swarmtui.platforms import IS_MACOS

DOCKER_SOCKET = "/var/run/docker.sock"
PODMAN_SOCKET = "podman/podman.sock"  # below XDG_RUNTIME_DIR, or below /run for root
PODMAN_MACHINE_SOCKET = "podman/podman-machine-default-api.sock"  # below TMPDIR, on macOS
PODMAN_MACHINE_LINK = ".local/share/containers/podman/machine/podman.sock"  # below HOME, on macOS
TLS_VARIABLES = ("DOCKER_TLS_VERIFY", "DOCKER_TLS")
CONFIG_BYTES_MAX = 1024 * 1024
OWN_API_PREFIX = "swarmtui-api-"  # the name prefix of the sockets that `swarmtui docker` serves


class NoEngine(Exception):
    """The configured engine address is invalid or unsupported. The message tells the user what to do."""


def find_engine(environment: Mapping[str, str], exists: Callable[[str], bool] = os.path.exists) -> str:
    """Return `unix:///path` or `http://127.0.0.1:port`, without contacting the engine. Raises NoEngine."""
    if host := environment.get("DOCKER_HOST"):
        address = _parse_host(host, "DOCKER_HOST")
        for variable in TLS_VARIABLES:
            if environment.get(variable) and address.startswith("http:"):
                raise NoEngine(f"{variable} is set, but TLS is not supported; set DOCKER_HOST to unix:///PATH")
        return address
    context = environment.get("DOCKER_CONTEXT") or read_docker_config(environment).get("currentContext")
    if context and context != "default":
        return _parse_host(host_of_context(str(context), environment), f"the docker context {context}")
    podman_sockets = _podman_sockets(environment)
    for path in (DOCKER_SOCKET, *podman_sockets):
        if exists(path):
            return f"unix://{path}"
    default_path = podman_sockets[0] if _has_only_podman(environment) else DOCKER_SOCKET
    return f"unix://{default_path}"


def is_selected_engine(address: str, environment: Mapping[str, str]) -> bool:
    """Whether a shell with these variables uses the engine at `address`, also through a link to its socket."""
    try:
        first, second = (text.replace("//localhost:", "//127.0.0.1:") for text in (address, find_engine(environment)))
    except NoEngine:
        return False
    return os.path.realpath(first.removeprefix("unix://")) == os.path.realpath(second.removeprefix("unix://"))


def docker_host(address: str) -> str:
    """Return an engine's address as the `docker` command writes it."""
    return address.replace("http://", "tcp://", 1)


def unreachable_text(address: str, reason: object) -> str:
    """Return a message that the engine is unreachable, with advice on how to start it."""
    if address.endswith((PODMAN_MACHINE_SOCKET, PODMAN_MACHINE_LINK)):
        advice = "start it with: podman machine start"
    elif address == f"unix:///run/{PODMAN_SOCKET}":
        advice = "start it with: systemctl enable --now podman.socket"
    elif address.endswith(PODMAN_SOCKET):
        advice = "start it with: systemctl --user enable --now podman.socket"
    else:
        advice = "start it"
    return f"the container engine is unreachable ({reason}); {advice}"


def _podman_sockets(environment: Mapping[str, str]) -> list[str]:
    """Return the possible paths of Podman's socket, the usual one for this system first."""

    def paths_under(variable: str, path: str) -> list[str]:
        return [os.path.join(environment[variable], path)] if environment.get(variable) else []

    native = [*paths_under("XDG_RUNTIME_DIR", PODMAN_SOCKET), f"/run/{PODMAN_SOCKET}"]
    machine = [*paths_under("TMPDIR", PODMAN_MACHINE_SOCKET), *paths_under("HOME", PODMAN_MACHINE_LINK)]
    return machine + native if IS_MACOS else native + machine


def _has_only_podman(environment: Mapping[str, str]) -> bool:
    """Whether Podman is installed and Docker is not. This checks `dockerd`, since Podman may provide a `docker`."""
    path = environment.get("PATH", "")
    return shutil.which("podman", path=path) is not None and shutil.which("dockerd", path=path) is None


def config_directory(environment: Mapping[str, str]) -> Path:
    """Return the directory in which the `docker` command keeps its contexts and logins."""
    return Path(environment.get("DOCKER_CONFIG") or Path(environment.get("HOME", "/")) / ".docker")


def read_docker_config(environment: Mapping[str, str]) -> dict[str, Any]:
    """Return the content of Docker's config.json, or {} if it is missing or unreadable."""
    return _read_json_object(config_directory(environment) / "config.json")


def _read_json_object(path: Path) -> dict[str, Any]:
    try:
        with open(path, encoding="utf-8") as file:
            parsed = json.loads(file.read(CONFIG_BYTES_MAX))
    except OSError, ValueError, RecursionError:
        return {}
    return parsed if isinstance(parsed, dict) else {}


def host_of_context(name: str, environment: Mapping[str, str]) -> str:
    folder = hashlib.sha256(name.encode("utf-8", "surrogateescape")).hexdigest()
    meta = _read_json_object(config_directory(environment) / "contexts" / "meta" / folder / "meta.json")
    try:
        return str(meta["Endpoints"]["docker"]["Host"])
    except KeyError, TypeError:
        raise NoEngine(f"the docker context {name} does not exist; see: docker context ls") from None


def _parse_host(host: str, source: str) -> str:
    with suppress(ValueError):  # not a valid URL
        parts = urlsplit(host if "://" in host else f"tcp://{host}")
        if parts.scheme == "unix" and parts.path:
            if os.path.basename(os.path.realpath(parts.path)).startswith(OWN_API_PREFIX):
                problem = f"{source} points to swarmtui's own Docker API, which cannot run containers"
                raise NoEngine(f"{problem}; use that address only for Docker clients")
            return f"unix://{parts.path}"
        if parts.scheme in ("tcp", "http") and _is_loopback(parts.hostname or ""):
            return f"http://{parts.netloc}" if parts.port else f"http://{parts.netloc}:2375"
    raise NoEngine(
        f"{source} points to {host}, but only a local engine is supported; use unix:///PATH or tcp://127.0.0.1:PORT"
    )


def _is_loopback(name: str) -> bool:
    if name == "localhost":
        return True
    try:
        return ipaddress.ip_address(name).is_loopback
    except ValueError:
        return False
