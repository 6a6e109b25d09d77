"""Reads the user's registry credentials from DOCKER_AUTH_CONFIG, Docker's config.json or its credential helper.

A node reads them for each pull and sends them only to the local engine. They are never stored.
"""

import base64
import json
import os
import platform
import shutil
import subprocess
from collections.abc import Mapping
from typing import Any, NamedTuple

from swarmtui.engine.address import read_docker_config

AUTH_VARIABLE = "DOCKER_AUTH_CONFIG"
DOCKER_HUB = "https://index.docker.io/v1/"
HUB_NAMES = ("docker.io", "index.docker.io")
HELPER_TIMEOUT_S = 20.0
HELPER_MESSAGE_MAX = 200
NO_CREDENTIALS = "credentials not found"  # how a working helper reports that the user has not logged in
_TOKEN_USER = "<token>"  # the user name with which a helper marks an identity token


class Login(NamedTuple):
    header: str  # X-Registry-Auth; empty without credentials
    problem: str  # why the variable or the credential helper could not be used; a public image can still be pulled


class _HelperFailed(Exception):
    pass


def read_registry_login(image: str, environment: Mapping[str, str]) -> Login:
    """Return the credentials for this image's registry. Blocks while a credential helper runs."""
    server = image_registry(image)
    if from_variable := variable_logins(environment).get(server):
        return Login(_as_header(server, from_variable), "")
    config = _with_lower_keys(read_docker_config(environment))
    logins = config.get("auths")
    helper = _choose_helper(server, config, environment)
    credentials = None
    problem = ""
    if environment.get(AUTH_VARIABLE) and not variable_logins(environment):
        problem = f"{AUTH_VARIABLE} has no valid login"  # The value is not quoted, since it may contain a password.
    if helper:
        try:
            credentials = _run_helper(helper, server, environment)
        except _HelperFailed as error:
            problem = f"docker-credential-{helper} failed: {error}"
    elif isinstance(logins, dict):
        by_host = {_host_of(key): entry for key, entry in logins.items()}
        credentials = _read_login(logins.get(server, by_host.get(server)))
    if credentials is None:
        return Login("", problem)
    return Login(_as_header(server, credentials), problem)


def _choose_helper(server: str, config: Mapping[str, Any], environment: Mapping[str, str]) -> str:
    """Return the name of the registry's credential helper, or "" if its login is in the file."""
    helpers = config.get("credhelpers")
    if isinstance(helpers, dict) and server in helpers:  # an empty entry overrides `credsStore`
        return str(helpers[server] or "")
    if helpers or config.get("credsstore") or config.get("auths"):
        return str(config.get("credsstore") or "")
    path = environment.get("PATH", os.defpath)
    default = "osxkeychain"
    if platform.system() != "Darwin":
        default = "pass" if shutil.which("pass", path=path) else "secretservice"
    return default if shutil.which(f"docker-credential-{default}", path=path) else ""


def _with_lower_keys(table: Mapping[str, Any]) -> dict[str, Any]:
    """The docker command reads the names of settings in any case."""
    return {key.lower(): value for key, value in table.items()}


def variable_logins(environment: Mapping[str, str]) -> dict[str, dict[str, str]]:
    """Return the valid credentials in DOCKER_AUTH_CONFIG, which has the format of config.json, by registry."""
    try:
        entries = json.loads(environment[AUTH_VARIABLE])["auths"].items()
    except KeyError, ValueError, TypeError, AttributeError, RecursionError:
        return {}
    logins = {}
    for key, entry in entries:
        host = _host_of(key)
        credentials = _read_login(entry) or {}
        if "password" in credentials or "identitytoken" in credentials:  # a helper can pass on no other kind
            logins[DOCKER_HUB if host in HUB_NAMES else host] = credentials
    return logins


def helper_response(server: str, credentials: Mapping[str, str]) -> str:
    """Return what a credential helper prints for these credentials."""
    if token := credentials.get("identitytoken"):
        return json.dumps({"ServerURL": server, "Username": _TOKEN_USER, "Secret": token})
    return json.dumps({"ServerURL": server, "Username": credentials["username"], "Secret": credentials["password"]})


def _as_header(server: str, credentials: Mapping[str, str]) -> str:
    header_json = json.dumps({**credentials, "serveraddress": server})
    return base64.urlsafe_b64encode(header_json.encode()).decode()


def _host_of(key: str) -> str:
    """Return the host in a key of `auths`, which may be a URL."""
    return key.split("://")[-1].partition("/")[0]


def image_registry(image: str) -> str:
    """Return an image's registry, such as `ghcr.io` for `ghcr.io/me/app:1`. The default is Docker Hub."""
    first, slash, _ = image.partition("/")
    is_host = slash and ("." in first or ":" in first or first == "localhost")
    return first if is_host and first not in HUB_NAMES else DOCKER_HUB


def _read_login(entry: Any) -> dict[str, str] | None:
    """Read an entry of `auths`. Its `auth` overrides its `username` and `password`."""
    if not isinstance(entry, dict):
        return None
    fields = {key: str(value) for key, value in _with_lower_keys(entry).items() if value}
    credentials: dict[str, str] = {key: fields[key] for key in ("identitytoken", "registrytoken") if key in fields}
    name = fields.get("username", "")
    password = fields.get("password", "")
    if "auth" in fields:
        try:
            name, colon, password = base64.b64decode(fields["auth"]).decode().partition(":")
        except ValueError:
            return credentials or None
        if not colon:
            return credentials or None
    if name:
        credentials |= {"username": name, "password": password.strip("\0")}
    return credentials or None


def _run_helper(helper: str, server: str, environment: Mapping[str, str]) -> dict[str, str] | None:
    """Run a credential helper as docker does: the server's name on standard input, JSON on standard output."""
    try:
        completed = subprocess.run(
            [f"docker-credential-{helper}", "get"],
            input=server.encode(),
            capture_output=True,
            timeout=HELPER_TIMEOUT_S,
            env=dict(environment),
            check=True,
        )
        data = json.loads(completed.stdout)
        name = str(data["Username"])
        secret = str(data["Secret"])
    except subprocess.CalledProcessError as error:
        message = " ".join((error.stdout or error.stderr).decode(errors="replace").split())
        if NO_CREDENTIALS in message:
            return None
        raise _HelperFailed(message[:HELPER_MESSAGE_MAX] or f"exit code {error.returncode}") from None
    except subprocess.TimeoutExpired:
        raise _HelperFailed(f"no response within {HELPER_TIMEOUT_S:g} s") from None
    except OSError as error:
        raise _HelperFailed(error.strerror) from None
    except ValueError, KeyError, TypeError:
        # The response is not quoted, since it may contain the password.
        raise _HelperFailed("invalid response") from None
    return {"identitytoken": secret} if name == _TOKEN_USER else {"username": name, "password": secret}
