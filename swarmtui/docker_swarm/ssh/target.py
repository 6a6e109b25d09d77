"""Turns a context's ssh URL into the command that Docker would run, and reads the user's ssh settings for it."""

import shlex
import subprocess
from collections.abc import Mapping
from urllib.parse import unquote, urlsplit

import attrs
import trio

DOCKER_OPTIONS = ("-T", "-oConnectTimeout=30")  # what Docker passes to ssh


@attrs.frozen
class SshTarget:
    """`destination` holds ssh's arguments for the user, the port and the host."""

    destination: tuple[str, ...]
    remote_command: str

    def arguments(self, *options: str) -> list[str]:
        return ["ssh", *DOCKER_OPTIONS, *options, *self.destination, self.remote_command]


@attrs.frozen
class SshSettings:
    """What the user has configured for a target. `control_path` is the socket of their own sharing, or ""."""

    control_path: str
    keeps_logins: bool  # whether their ssh leaves its login running in the background, for others to share
    sends_keepalives: bool


def parse_target(url: str) -> SshTarget | None:
    """Return the target of an ssh URL. Return None for any other URL, and for one that Docker refuses."""
    try:
        parts = urlsplit(url)
        port = parts.port
    except ValueError:
        return None
    if parts.scheme != "ssh" or not parts.hostname:
        return None
    if parts.password is not None or parts.query or parts.fragment or "\0" in unquote(url):
        return None
    host = parts.netloc.rpartition("@")[2]  # `hostname` is in lower case, which a `Host` line might not match
    host = host[1:].partition("]")[0] if host.startswith("[") else host.partition(":")[0]
    options = []
    if parts.username:
        options += ["-l", unquote(parts.username)]
    if port is not None:
        options += ["-p", str(port)]
    engine = [f"--host=unix://{unquote(parts.path)}"] if parts.path.strip("/") else []
    return SshTarget((*options, "--", unquote(host)), shlex.join(["docker", *engine, "system", "dial-stdio"]))


async def read_settings(target: SshTarget, environment: Mapping[str, str]) -> SshSettings | None:
    """Ask ssh for its settings, which makes no connection. Return None if that fails, or if it is not OpenSSH."""
    output = await ask_ssh(target.arguments("-G"), environment) or ""
    values = dict(line.split(" ", 1) for line in output.splitlines() if " " in line)
    if "controlmaster" not in values:
        return None
    control_path = values.get("controlpath", "")
    return SshSettings(
        control_path,
        keeps_logins=bool(control_path) and values["controlmaster"] != "false" and values.get("controlpersist") != "no",
        sends_keepalives=values.get("serveraliveinterval") != "0",
    )


async def ask_ssh(arguments: list[str], environment: Mapping[str, str]) -> str | None:
    """Run ssh, and return its output, or None if it fails."""
    try:
        done = await trio.run_process(
            arguments, env=environment, capture_stdout=True, stderr=subprocess.DEVNULL, start_new_session=True
        )
    except OSError, subprocess.CalledProcessError:
        return None
    return done.stdout.decode(errors="surrogateescape")
