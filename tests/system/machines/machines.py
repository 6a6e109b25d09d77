"""Simulates unusual environments without changing this machine.

Clocks and failing system calls are shims in the cluster's processes, and a full disk is a tmpfs in a private mount
namespace. An environment that cannot be simulated here raises `Skipped`.
"""

import os
import re
import shutil
import signal
import subprocess
import sys
import tomllib
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from pathlib import Path

import attrs
import psutil

from tests.support.surroundings import pip_environment
from tests.support.waiting import wait_for
from tests.system.cluster.real_cluster import RealCluster
from tests.system.machines import day
from tests.system.machines.controls import Controls, Skipped

ROOT = Path(__file__).parents[3]
PROJECT = tomllib.loads((ROOT / "pyproject.toml").read_text())["project"]
SHIMS = Path(__file__).with_name("shims")
OTHER_USER = 65534  # nobody
LONG_NAME = "ein sehr langer Pfad mit Umlauten äöü und Leerzeichen "
DAY_S = 86_400
DISK_MB = 160  # Each manager preallocates an 8 MiB log segment.


@attrs.frozen
class Machine:
    """A simulated environment. The `quick` ones run in CI."""

    name: str
    about: str
    live: Callable[[Path], None]
    quick: bool = False


MACHINES: dict[str, Machine] = {}


def machine(about: str, *, quick: bool = False) -> Callable[[Callable[[Path], None]], Callable[[Path], None]]:
    def register(live: Callable[[Path], None]) -> Callable[[Path], None]:
        name = live.__name__.replace("_", "-")
        MACHINES[name] = Machine(name, about, live, quick)
        return live

    return register


# ---- in CI ----


@machine("no writable home, LANG=C, a long path with blanks and umlauts, 256 open files, no pidfd_open", quick=True)
def odd_shell(directory: Path) -> None:
    base = directory / (LONG_NAME * 4)[:200].strip()
    base.mkdir()
    cluster = RealCluster(base)
    for name in [name for name in cluster.environment if name.startswith(("XDG_", "LC_"))]:
        del cluster.environment[name]
    cluster.environment.update(HOME="/nonexistent", LANG="C")
    _lacking(cluster, "no-pidfd")
    _prefix(cluster, "sh", "-c", 'ulimit -Sn 256; exec "$@"', "sh")
    day.live(cluster)


@machine("the clock jumps forward by a month, back by a year, and to its place", quick=True)
def jumping_clock(directory: Path) -> None:
    cluster = RealCluster(directory)
    controls = Controls(cluster, directory)

    def jump(real: RealCluster) -> None:
        for days in (30, -365, 0):
            controls.set_clock(days * DAY_S)
            real.run("status")
            assert real.run("kv", "get", "color").stdout.strip() == "green"
            real.run("kv", "put", "jump", "--", str(days))
            real.run("restart", "n4")
            day.running(real, 4)

    day.live(cluster, jump)


# ---- the matrix ----


@machine("a limit of a thousand million open files, and no close_range")
def boundless_files(directory: Path) -> None:
    cluster = RealCluster(directory)
    _lacking(cluster, "no-closerange")
    day.live(cluster)


@machine("an ordinary user, who may have 300 processes")
def ordinary_user(directory: Path) -> None:
    if os.geteuid() != 0:
        raise Skipped("needs root, to become another user")
    python = next((path for path in (sys.executable, "/usr/bin/python3") if _is_open(Path(path).resolve())), "")
    if not python or not _is_open(directory):
        raise Skipped("every Python here is closed to other users")
    with _installed(directory, python) as cluster:
        directory.chmod(0o755)
        shutil.chown(cluster.directory, OTHER_USER, OTHER_USER)
        cluster.environment.update(HOME=str(cluster.directory), USER="nobody")
        become = ("setpriv", f"--reuid={OTHER_USER}", f"--regid={OTHER_USER}", "--clear-groups")
        _prefix(cluster, "prlimit", "--nproc=300:300", *become)
        day.live(cluster)


def _is_open(path: Path) -> bool:
    """Whether other users can traverse all parent directories of `path`."""
    return all(parent.stat().st_mode & 0o001 for parent in path.parents)


@machine("all processes signalled at once, as systemd does when the machine shuts down")
def shutting_down(directory: Path) -> None:
    cluster = RealCluster(directory)

    def shut_down(real: RealCluster) -> None:
        for process in real.everything():
            try:
                process.send_signal(signal.SIGTERM)
            except psutil.Error:
                continue
        wait_for(lambda: not real.everything(), "the end of everything")
        real.run("up", "-d")
        day.running(real, 4)

    day.live(cluster, shut_down)


@machine("a small disk that fills while everything runs, and has room again")
def full_disk(directory: Path) -> None:
    if os.geteuid() != 0 or not sys.platform.startswith("linux"):
        raise Skipped("needs root and Linux, to mount a small disk")
    if os.environ.get("SWARMTUI_TEST_MOUNTED") != str(os.getppid()):
        _again_in_a_mount_namespace("full-disk", directory)
        return
    subprocess.run(["mount", "-t", "tmpfs", "-o", f"size={DISK_MB}M", "tmpfs", str(directory)], check=True)
    cluster = RealCluster(directory)

    def fill(real: RealCluster) -> None:
        ballast = directory / "ballast"
        try:
            with ballast.open("wb", buffering=0) as file:
                while True:
                    file.write(bytes(64 * 1024))
        except OSError:
            pass  # The disk is full.
        real.run("status")
        real.run("kv", "put", "color", "red", expect=None)
        day.running(real, 4)
        ballast.unlink()
        wait_for(lambda: day._written(real, "green"), "a write on a disk with room")

    day.live(cluster, fill)


def _again_in_a_mount_namespace(name: str, directory: Path) -> None:
    """Run the machine in a private mount namespace, whose mounts disappear when it exits."""
    command = [sys.executable, "-m", "tests.system.machines", "--in", str(directory), name]
    environment = {**os.environ, "SWARMTUI_TEST_MOUNTED": str(os.getpid())}
    done = subprocess.run(["unshare", "--mount", *command], cwd=ROOT, env=environment, check=False, text=True)
    assert done.returncode == 0, f"{name} failed, see above"


@machine("the lowest version of every library that it may be installed with")
def lowest_versions(directory: Path) -> None:
    with _installed(directory, sys.executable, lowest_requirements()) as cluster:
        day.live(cluster)


def lowest_requirements() -> list[str]:
    """Pin each dependency to the lowest version that `pyproject.toml` allows."""
    # pip skips a requirement whose marker names another platform.
    return [re.sub(r">=([\w.]+)(,<[\w.]+)?", r"==\1", text) for text in PROJECT["dependencies"]]


def _pythons() -> Iterator[str]:
    """Yield the path of each installed Python from 3.15 on."""
    versions = Path(os.environ.get("PYENV_ROOT", Path.home() / ".pyenv")) / "versions"
    for minor in range(15, 30):
        name = f"python3.{minor}"
        found = [*versions.glob(f"3.{minor}.*/bin/{name}"), *filter(None, [shutil.which(name)])]
        for path in map(str, found):
            if subprocess.run([path, "-c", "import venv"], check=False, capture_output=True).returncode == 0:
                yield path
                break


def _register_pythons() -> None:
    for path in _pythons():

        def live(directory: Path, path: str = path) -> None:
            with _installed(directory, path) as cluster:
                day.live(cluster)

        live.__name__ = Path(path).name
        machine("installed as a wheel, outside the checkout")(live)


@contextmanager
def _installed(directory: Path, python: str, versions: list[str] | None = None) -> Iterator[RealCluster]:
    """Yield a cluster that runs swarmtui from a wheel in a new virtual environment, with these pinned `versions`."""
    environment, wheels, place = directory / "environment", directory / "wheels", directory / "project"
    place.mkdir()
    subprocess.run([python, "-m", "venv", str(environment)], check=True)
    pip = [str(environment / "bin" / "pip"), "-qq", "--disable-pip-version-check"]
    subprocess.run([*pip, "wheel", "--no-deps", "-w", str(wheels), str(ROOT)], env=pip_environment(), check=True)
    subprocess.run([*pip, "install", *map(str, wheels.iterdir()), *(versions or [])], env=pip_environment(), check=True)
    cluster = RealCluster(place)
    cluster.environment.pop("PYTHONPATH")
    cluster.command = [str(environment / "bin" / "swarmtui")]
    yield cluster


# ---- shims ----


def _lacking(cluster: RealCluster, what: str) -> None:
    cluster.environment["SWARMTUI_TEST_MACHINE"] = what
    cluster.environment["PYTHONPATH"] = os.pathsep.join((str(SHIMS), cluster.environment["PYTHONPATH"]))


def _prefix(cluster: RealCluster, *words: str) -> None:
    cluster.command = [*words, *cluster.command]


_register_pythons()
