"""A real sshd behind the firewall rule of `ufw limit ssh`, in a network namespace of its own. It needs root."""

import os
import shlex
import shutil
import subprocess
import tempfile
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path

import psutil
import pytest

from tests.docker_swarm.fake_engine import FakeSwarmEngine, write_context
from tests.support.command_lines import named
from tests.support.waiting import wait_for

# The sixth connection in 30 s is refused. Refused ones count too.
_NEW_CONNECTION = "iptables -A INPUT -p tcp --dport 22 -m conntrack --ctstate NEW -m recent"
_LIMIT_SSH = f"{_NEW_CONNECTION} --set && {_NEW_CONNECTION} --update --seconds 30 --hitcount 6 -j REJECT"


class SshFiles:
    """The keys and settings of a user and of their servers. `bin` gets an `ssh` that uses them."""

    def __init__(self, directory: Path) -> None:
        self.directory = directory
        self.bin = directory / "bin"
        self.config = directory / "ssh_config"
        self.known_hosts = directory / "known_hosts"
        self.authorized_keys = directory / "user.pub"
        for key in ("host", "user"):
            subprocess.run(["ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", directory / key], check=True)
        self.known_hosts.write_text(f"* {(directory / 'host.pub').read_text()}")
        self.configure(f"IdentityFile {directory}/user", "IdentityAgent none", f"UserKnownHostsFile {self.known_hosts}")
        self.configure("KexAlgorithms curve25519-sha256")

    def configure(self, *lines: str) -> None:
        with self.config.open("a") as file:
            print(*lines, sep="\n", file=file)

    def write_client(self, pid: int) -> None:
        """Write the `ssh` that connects from the network namespace of this process."""
        self.bin.mkdir()
        command = f"{shutil.which('nsenter')} --net --target {pid} {shutil.which('ssh')} -F {self.config}"
        (self.bin / "ssh").write_text(f'#!/bin/sh\nexec {command} "$@"\n')
        (self.bin / "ssh").chmod(0o755)

    def break_sharing(self) -> None:
        """Make `ssh` fail whenever it should use a control socket, as Windows' ssh.exe does."""
        refusal = 'case " $* " in *" -S "*) echo "getsockname failed: Not a socket" >&2; exit 255;; esac'
        script = self.bin / "ssh"
        script.write_text(script.read_text().replace("\nexec ", f"\n{refusal}\nexec "))

    def server_script(self, engine: str, log: Path, *settings: str) -> str:
        """Return a shell line that sets the firewall rule and runs sshd. It needs its own network and /run."""
        docker_directory = os.path.dirname(shutil.which("docker"))
        settings += (
            f"HostKey {self.directory}/host",
            f"AuthorizedKeysFile {self.authorized_keys}",
            "AuthenticationMethods publickey",
            "PidFile none",
            "StrictModes no",
            "PermitUserRC no",
            f'SetEnv HOME={self.directory} DOCKER_HOST={engine} "PATH={docker_directory}:{os.defpath}"',
        )
        server = [shutil.which("sshd"), "-D", "-f", os.devnull, "-E", str(log), *(f"-o{line}" for line in settings)]
        return f"{_LIMIT_SSH} && mkdir -m 755 /run/sshd && {shlex.join(server)}"


class SshServer:
    """An sshd at 127.0.0.1 of its namespace."""

    def __init__(self, files: SshFiles, process: psutil.Popen) -> None:
        self.files = files
        self._process = process

    @property
    def attempts(self) -> int:
        """How many connections the firewall has seen."""
        return int(self.iptables("-nvxL", "INPUT", "1").split()[0])

    def iptables(self, *words: str) -> str:
        command = ["nsenter", "--net", "--target", str(self._process.pid), "iptables", *words]
        return subprocess.run(command, check=True, capture_output=True, text=True).stdout

    def drop_packets(self) -> None:
        self.iptables("-A", "INPUT", "-j", "DROP")

    def drop_present_connections(self) -> None:
        """Drop their packets but allow new connections, as after a laptop's sleep."""
        self.iptables("-A", "INPUT", "-p", "tcp", "--syn", "-j", "CONNMARK", "--set-mark", "1")
        self.iptables("-A", "INPUT", "-m", "connmark", "!", "--mark", "1", "-j", "DROP")

    def kill_sessions(self) -> None:
        listener = named(self._process.children(recursive=True), "sshd")[0]
        for session in listener.children(recursive=True):
            with suppress(psutil.NoSuchProcess):
                session.kill()


@contextmanager
def ssh_server(engine: FakeSwarmEngine, *settings: str) -> Iterator[SshServer]:
    """Serve the engine as the context `remote`, and put the server's `ssh` on PATH. `settings` are for sshd."""
    if os.geteuid() or not all(map(shutil.which, ("sshd", "ssh", "iptables"))):
        pytest.skip("needs root, sshd and iptables")
    with tempfile.TemporaryDirectory(prefix="sshd-", dir="/tmp") as directory, pytest.MonkeyPatch.context() as patch:
        files = SshFiles(Path(directory))
        log = files.directory / "log"
        log.touch()
        server = files.server_script(engine.address, log, *settings)
        script = f"ip link set lo up && mount -t tmpfs tmpfs /run && {server} & read -r _"
        command = ["unshare", "--net", "--mount", "--pid", "--fork", "sh", "-c", script]
        with psutil.Popen(command, stdin=subprocess.PIPE) as process:
            wait_for(lambda: "Server listening" in log.read_text(), "sshd")
            files.write_client(process.pid)
            patch.setenv("PATH", str(files.bin), prepend=os.pathsep)
            write_context(engine.config, "remote", "ssh://127.0.0.1")
            yield SshServer(files, process)
