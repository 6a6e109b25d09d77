"""Runs a command, usually pytest, with a current Docker Engine that uses the containerd image store.

    python -m tests.support.real_engine.current_engine DIRECTORY [COMMAND...]

That store is the default of Docker Desktop and of new installations, and Debian stable's engine does not have it. The
first run installs the engine from Debian unstable, and the docker command with buildx from conda-forge, into DIRECTORY.
Nothing outside it changes. The engines that the command's tests start are then this one.

Other distributions, such as the Ubuntu of GitHub's runners, use the engine on the PATH if it is recent enough.
"""

import argparse
import os
import re
import shutil
import subprocess
import sys
from pathlib import Path

STORE_VARIABLE = "TEST_IMAGE_STORE"
CONTAINERD = "containerd"
INSTALL_STEP_TIMEOUT_S = 180.0
KEYRING = "/usr/share/keyrings/debian-archive-keyring.gpg"
# The system's runc is used, because unstable's needs a newer C library.
DEBIAN_PROGRAMS = {"docker.io": ("dockerd", "docker-proxy"), "containerd": ("containerd", "containerd-shim-runc-v2")}
VERSION_MIN = 28
CONDA_PACKAGES = (f"docker-cli>={VERSION_MIN}", "docker-buildx")


class NotInstalled(Exception):
    """The engine cannot be installed here, for the reason given."""


def uses_containerd_store() -> bool:
    return os.environ.get(STORE_VARIABLE) == CONTAINERD


def storage_flags() -> list[str]:
    """Return dockerd's flags for the image store. Both drivers copy files, so they work on any file system."""
    if uses_containerd_store():
        return ["--feature=containerd-snapshotter=true", "--storage-driver=native"]
    return ["--storage-driver=vfs"]


def install(directory: Path) -> str:
    """Install the engine unless that is done, and return its version. Raises NotInstalled."""
    version = directory / "version"  # written last, so that an interrupted installation is repeated
    if not version.exists():
        mirrors = _run("apt-get", "indextargets", "--format", "$(REPO_URI)", "Origin: Debian", "Label: Debian").split()
        if not mirrors:
            return _version_on_path()
        (directory / "bin").mkdir(parents=True, exist_ok=True)
        _install_engine(directory, mirrors[0])
        _install_client(directory)
        _run(directory / "bin/containerd", "--version")
        version.write_text(_run(directory / "bin/dockerd", "--version"))
    return version.read_text().strip()


def _version_on_path() -> str:
    """Return the version of the machine's own engine. Raises NotInstalled unless it is a current one."""
    version = _run("dockerd", "--version").strip() if shutil.which("dockerd") else ""
    major = re.match(r"Docker version (\d+)", version)
    if major is None or int(major[1]) < VERSION_MIN:
        problem = f"there is no dockerd {VERSION_MIN} or newer, and apt knows no Debian mirror"
        raise NotInstalled(f"{problem}; on Debian, run apt-get update")
    return version


def _install_engine(directory: Path, mirror: str) -> None:
    """Unpack Debian unstable's packages, with package lists that the system's apt does not see."""
    apt = directory / "apt"
    shutil.rmtree(apt, ignore_errors=True)
    (apt / "lists/partial").mkdir(parents=True)
    (apt / "sources.list").write_text(f"deb [signed-by={KEYRING}] {mirror} unstable main\n")
    settings = {
        "Dir::Etc::SourceList": apt / "sources.list",
        "Dir::Etc::SourceParts": "-",
        "Dir::State::Lists": apt / "lists",
        "Dir::State::status": os.devnull,
        "Dir::Cache": apt,
        "Acquire::Languages": "none",
    }
    options = [f"-o{name}={value}" for name, value in settings.items()]
    _run("apt-get", *options, "--error-on=any", "update")
    _run("apt-get", *options, "download", *DEBIAN_PROGRAMS, cwd=apt)
    for package, programs in DEBIAN_PROGRAMS.items():
        _run("dpkg-deb", "--extract", *apt.glob(f"{package}_*.deb"), apt / package)
        for program in programs:
            found = next((apt / package).glob(f"usr/*bin/{program}"), None)
            if found is None:
                raise NotInstalled(f"the package {package} no longer contains {program}")
            found.replace(directory / "bin" / program)
    shutil.rmtree(apt)


def _install_client(directory: Path) -> None:
    client = directory / "client"
    _run("micromamba", "create", "--yes", "--prefix", client, "--channel", "conda-forge", *CONDA_PACKAGES)
    for link in (directory / "bin/docker", directory / "config/cli-plugins/docker-buildx"):
        link.parent.mkdir(parents=True, exist_ok=True)
        link.unlink(missing_ok=True)
        link.symlink_to(client / "bin" / link.name)


def _run(*command: str | Path, cwd: Path | None = None) -> str:
    try:
        done = subprocess.run(
            command, cwd=cwd, capture_output=True, text=True, timeout=INSTALL_STEP_TIMEOUT_S, check=False
        )
    except (OSError, subprocess.TimeoutExpired) as error:
        raise NotInstalled(str(error)) from None
    if done.returncode:
        raise NotInstalled(f"{command[0]} exited with code {done.returncode}: {done.stderr.strip()}")
    return done.stdout


def main() -> None:
    parser = argparse.ArgumentParser(description="Run a command with a current Docker Engine for the tests.")
    parser.add_argument("directory", type=Path, help="where the engine is, or will be, installed")
    parser.add_argument("command", nargs=argparse.REMAINDER, help="without one, the engine is only installed")
    options = parser.parse_args()
    directory = options.directory.resolve()
    try:
        print(f"{install(directory)}, with the containerd image store", flush=True)
    except NotInstalled as error:
        sys.exit(f"cannot install a current Docker Engine: {error}")
    if options.command:
        os.environ["PATH"] = f"{directory / 'bin'}{os.pathsep}{os.environ['PATH']}"
        os.environ |= {"DOCKER_CONFIG": str(directory / "config"), STORE_VARIABLE: CONTAINERD}
        os.execvp(options.command[0], options.command)


if __name__ == "__main__":
    main()
