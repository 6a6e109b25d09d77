"""A private Docker engine for tests, isolated from any engine that already runs on the machine.

It has its own directory, socket and bridge (otherwise it would take over another engine's), and changes no firewall
rule. A proxy that refuses everything restricts pulls to this machine. Its only image is built from the local busybox.
"""

import http.server
import io
import os
import shutil
import subprocess
import tarfile
import tempfile
import threading
import time
from collections.abc import Iterator, Sequence
from contextlib import contextmanager, suppress
from pathlib import Path

import psutil

from tests.support.command_lines import named
from tests.support.real_engine.current_engine import storage_flags
from tests.support.web_server import WebServer
from tests.system.laptops.vm_proxy import VmProxy

IMAGE = "box:1"
PROGRAMS = (
    "sh",
    "sleep",
    "echo",
    "cat",
    "env",
    "id",
    "pwd",
    "true",
    "false",
    "wget",
    "httpd",
    "nc",
    "ls",
    "test",
    "touch",
)
VM_VARIABLE = "SWARMTUI_TEST_ENGINE_IN_VM"  # if set, every engine is behind a `VmProxy`
START_TIMEOUT_S = 60.0
STOP_TIMEOUT_S = 30.0


def why_unavailable() -> str:
    """Return why no engine can be started here, or "" if one can."""
    if shutil.which("dockerd") is None:
        return "dockerd is not installed (Debian: docker.io)"
    if os.geteuid() != 0:
        return "dockerd needs root"
    missing = [program for program in ("busybox", "ip") if shutil.which(program) is None]
    return f"not installed: {' and '.join(missing)} (Debian: busybox-static, iproute2)" if missing else ""


def busybox_archive() -> bytes:
    """Return the files of `IMAGE` as an archive for `docker import`."""
    archive = io.BytesIO()
    with tarfile.open(fileobj=archive, mode="w") as tar:
        for name, mode in (("bin", 0o755), ("tmp", 0o1777)):
            place = tarfile.TarInfo(name)
            place.type, place.mode = tarfile.DIRTYPE, mode
            tar.addfile(place)
        tar.add(Path(shutil.which("busybox") or "").resolve(), "bin/busybox")
        for program in PROGRAMS:
            link = tarfile.TarInfo(f"bin/{program}")
            link.type, link.linkname = tarfile.SYMTYPE, "busybox"
            tar.addfile(link)
    return archive.getvalue()


class OwnEngine:
    """A private `dockerd`. `address` is its DOCKER_HOST."""

    def __init__(self, directory: Path, proxy: str, *, in_vm: bool, flags: Sequence[str] = ()) -> None:
        self.directory, self._proxy = directory, proxy
        self._flags = flags
        self.socket = directory / "d.sock"
        self._vm = VmProxy(self.socket) if in_vm else None
        self._enter = self._vm.enter if self._vm else ()
        self.address = self._vm.address if self._vm else f"unix://{self.socket}"
        self._process: subprocess.Popen[bytes] | None = None
        self._bridge = f"swarmtui{os.getpid() % 1_000_000}"
        self._addresses = f"10.{200 + os.getpid() % 50}.{os.getpid() // 50 % 250}"

    @property
    def automatic_subnets(self) -> list[str]:
        """The subnets that the engine assigns to networks that specify none."""
        return [f"{self._addresses}.{first}/28" for first in range(128, 256, 16)]

    def make_bridge(self) -> None:
        for words in (
            f"link add {self._bridge} type bridge",
            f"address add {self._addresses}.1/28 dev {self._bridge}",
            f"link set {self._bridge} up",
        ):
            subprocess.run([*self._enter, "ip", *words.split()], check=True)

    def start(self) -> None:
        own = dict.fromkeys(("HTTP_PROXY", "HTTPS_PROXY", "http_proxy", "https_proxy"), self._proxy)
        command = [
            *self._enter,
            *("dockerd", "--data-root", self.directory / "data", "--exec-root", self.directory / "exec"),
            *("--pidfile", self.directory / "pid", "--host", f"unix://{self.socket}", "--group", "root"),
            *("--iptables=false", "--ip6tables=false", "--ip-forward=false", "--bridge", self._bridge),
            # If the machine runs a containerd, this engine uses it too, and must not see the images of another.
            *(*storage_flags(), "--containerd-namespace", self._bridge),
            *("--default-address-pool", f"base={self._addresses}.128/25,size=28"),
            *self._flags,
        ]
        with open(self.directory / "log", "ab") as log:
            self._process = subprocess.Popen(command, stdout=log, stderr=log, env={**os.environ, **own})
        deadline = time.monotonic() + START_TIMEOUT_S
        while not self._has_finished_starting():
            assert self._process.poll() is None, (self.directory / "log").read_text()[-3000:]
            assert time.monotonic() < deadline, "the engine does not answer"
            time.sleep(0.05)

    def _has_finished_starting(self) -> bool:
        """Each run of the docker command costs CPU time, so none is made before the socket exists."""
        return self.socket.exists() and self.docker("version", check=False).returncode == 0

    def stop(self) -> None:
        """Stop the engine gracefully, which also stops its containers."""
        if self._process is not None:
            self._process.terminate()
            self._process.wait(STOP_TIMEOUT_S)
            self._process = None

    def kill(self) -> None:
        """Kill the engine with SIGKILL, which leaves its containers running."""
        assert self._process is not None
        own = named(psutil.Process(self._process.pid).children(), "containerd")
        self._process.kill()
        self._process.wait(STOP_TIMEOUT_S)
        self._process = None
        # Reap containerd if the test process adopted it, or the next engine would take the zombie for a live one.
        for child in own:
            with suppress(ChildProcessError):
                os.waitpid(child.pid, 0)

    def docker(self, *words: str, check: bool = True, stdin: bytes = b"") -> subprocess.CompletedProcess[bytes]:
        command = ["docker", "--host", self.address, *words]
        done = subprocess.run(command, input=stdin, capture_output=True, timeout=START_TIMEOUT_S, check=False)
        assert not check or done.returncode == 0, done.stderr.decode()
        return done

    def names(self, *filters: str) -> list[str]:
        """Return the names of all containers, running or not."""
        words = [word for one in filters for word in ("--filter", one)]
        return self.docker("ps", "--all", "--format", "{{.Names}}", *words).stdout.decode().split()

    def build_image(self) -> None:
        self.docker("import", "-", IMAGE, stdin=busybox_archive())

    def end(self) -> None:
        """Remove the engine with all its containers, processes, mounts and its bridge."""
        if self._process is None:
            self.start()
        deadline = time.monotonic() + STOP_TIMEOUT_S
        while ids := self.docker("ps", "--all", "--quiet").stdout.decode().split():
            # `rm` fails for a container whose removal is already in progress.
            self.docker("rm", "--force", *ids, check=time.monotonic() > deadline)
        self.docker("network", "prune", "--force")
        below = psutil.Process(self._process.pid).children(recursive=True) if self._process else []
        self.stop()
        for process in below:
            if process.is_running():
                process.kill()
        subprocess.run([*self._enter, "ip", "link", "delete", self._bridge], check=True)
        if self._vm:
            self._vm.close()
        for line in reversed(Path("/proc/mounts").read_text().splitlines()):  # a killed engine leaves its mounts behind
            if (place := line.split()[1]).startswith(f"{self.directory}/"):
                subprocess.run(["umount", place], check=True)


class _RefusingProxy(http.server.BaseHTTPRequestHandler):
    def do_CONNECT(self) -> None:  # pulls use HTTPS
        self.send_error(403, "no test pulls anything from elsewhere")

    def do_GET(self) -> None:
        self.do_CONNECT()

    def log_message(self, *_: object) -> None:
        return


@contextmanager
def own_engine(*, in_vm: bool = False, flags: Sequence[str] = ()) -> Iterator[OwnEngine]:
    """Run an engine that has `IMAGE`. Its directory has a short path, because socket paths are limited in length."""
    refuser = WebServer(("127.0.0.1", 0), _RefusingProxy)
    threading.Thread(target=refuser.serve_forever, daemon=True).start()
    directory = Path(tempfile.mkdtemp(prefix="engine-", dir="/var/tmp"))
    proxy = f"http://127.0.0.1:{refuser.server_address[1]}"
    engine = OwnEngine(directory, proxy, in_vm=in_vm or VM_VARIABLE in os.environ, flags=flags)
    engine.make_bridge()
    try:
        engine.start()
        engine.build_image()
        yield engine
    finally:
        engine.end()
        refuser.shutdown()
        shutil.rmtree(directory, ignore_errors=True)
