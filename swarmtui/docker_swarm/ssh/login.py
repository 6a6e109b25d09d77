"""Runs the ssh process that logs in to a server. As with Docker, it has no terminal, so a prompt needs SSH_ASKPASS."""

import os
import shutil
import signal
import subprocess
import tempfile
import time
from collections.abc import Mapping
from contextlib import suppress

from swarmtui.docker_swarm.ssh.target import SshSettings, SshTarget
from swarmtui.docker_swarm.stdio_process import read_errors

LOGIN_LIMIT_S = 60.0  # long enough to type a password
# These keep a router from forgetting the idle login to a spare manager. Unanswered ones do not end the login.
KEEPALIVE_OPTIONS = ("-oServerAliveInterval=60", "-oServerAliveCountMax=1000")

# Runs a command. When the standard input ends, as it does if swarmtui is killed, it removes the directory $1 and stops
# the process group.
_END_WITH_PARENT = """
exec 3<&0 </dev/null
{ read -r _ <&3; command -p rm -rf "$1"; kill 0; } &
shift
exec "$@" 3<&-
"""


class Login:
    """An attempt to log in. Creating it raises OSError.

    If it `is_private`, the login has its socket at `control_path`, and ends with this process. Otherwise ssh runs with
    the user's sharing, leaves the login in the background, and exits. Such an attempt never becomes ready.
    """

    def __init__(
        self, target: SshTarget, settings: SshSettings, environment: Mapping[str, str], *, is_private: bool
    ) -> None:
        self.is_private = is_private
        self.started_at = time.monotonic()  # not trio's clock, because the console connects in a run of its own
        self.control_path = ""
        self.errors = ""  # what ssh has written, once this is closed
        self._stderr = tempfile.TemporaryFile()  # noqa: SIM115  # closed with the login
        arguments = target.arguments()
        if is_private:
            directory = tempfile.mkdtemp(prefix="swarmtui-ssh-", dir="/tmp")  # TMPDIR may be too long for a socket
            self.control_path = f"{directory}/control"
            options = ["-N", "-S", self.control_path, "-oControlMaster=yes", "-oControlPersist=no"]
            if not settings.sends_keepalives:
                options += KEEPALIVE_OPTIONS
            arguments = ["/bin/sh", "-c", _END_WITH_PARENT, "sh", directory, *target.arguments(*options)]
        try:
            self._process = subprocess.Popen(
                arguments,
                stdin=subprocess.PIPE if is_private else subprocess.DEVNULL,
                stdout=subprocess.DEVNULL,
                stderr=self._stderr,
                env=environment,
                start_new_session=True,
            )
        except OSError:
            self._remove_files()
            raise

    @property
    def is_ready(self) -> bool:
        return os.path.exists(self.control_path)  # ssh creates the socket once it has logged in

    @property
    def has_ended(self) -> bool:
        """Whether ssh has exited, or has taken too long to log in."""
        is_overdue = not self.is_ready and time.monotonic() > self.started_at + LOGIN_LIMIT_S
        return is_overdue or self._process.poll() is not None

    def close(self) -> None:
        self.errors = read_errors(self._stderr)
        if self.is_private:  # otherwise the group may hold the ProxyCommand of the user's login
            with suppress(ProcessLookupError, PermissionError):
                os.killpg(self._process.pid, signal.SIGTERM)
        self._process.kill()
        self._process.communicate()
        self._remove_files()

    def _remove_files(self) -> None:
        self._stderr.close()
        if self.is_private:
            shutil.rmtree(os.path.dirname(self.control_path), ignore_errors=True)
