"""Runs tests on Linux with the macOS code path: `python -m tests.platforms.as_macos PYTEST_ARGUMENTS`.

In a copy of the project, `sys.platform` is "darwin", /proc is missing and so is every call that only Linux has.
Rewriting the source also reaches the launcher, which loads no site customization, and leaves trio and psutil working.
The kernel is still Linux, so F_FULLFSYNC and F_GETPATH (which follows a renamed directory) cannot be tested here.

The tests get their own process and network namespaces, so a bug cannot kill other programs and the default ports are
free.
"""

import os
import re
import shutil
import subprocess
import sys
import tempfile
from pathlib import Path

ROOT = Path(__file__).parents[2]
COPIED = ("swarmtui", "tests", "themes", "docs", "README.md", "cluster.toml", "pyproject.toml")
LINUX_ONLY = (
    r"pipe2|pidfd_\w+|memfd_create|eventfd|epoll|waitid|prlimit|prctl|fdatasync|posix_fadvise|posix_fallocate|io_counters"
    r"|sched_[gs]etaffinity|sigtimedwait|O_PATH|O_TMPFILE|RWF_DSYNC|RLIMIT_RTTIME|CLOCK_BOOTTIME|F_[GS]ETPIPE_SZ"
    r"|SO_PEERCRED|SO_BINDTODEVICE|SOCK_NONBLOCK|SOCK_CLOEXEC|SOCK_SEQPACKET|TCP_USER_TIMEOUT|TCP_KEEPIDLE|TCP_INFO"
)
REWRITES = (
    (r"\bsys\.platform\b", "'darwin'"),
    (r"/proc\b", "/no-proc"),
    (rf'(?<=[."])({LINUX_ONLY})\b', r"missing_\1"),
)


def isolated(*command: str) -> list[str]:
    """The shell stays as process 1 and reaps orphans, as launchd does."""
    user = ["--map-root-user"] if os.geteuid() else []
    shell = ["sh", "-c", 'ip link set lo up && "$@"; exit $?', "sh"]
    return ["unshare", *user, "--pid", "--net", "--kill-child", "--mount-proc", *shell, *command]


def can_isolate() -> bool:
    return bool(shutil.which("unshare")) and subprocess.run(isolated("true"), check=False).returncode == 0


def rewrite_sources(directory: Path) -> None:
    for path in directory.rglob("*.py"):
        text = original = path.read_text()
        for pattern, replacement in REWRITES:
            text = re.sub(pattern, replacement, text)
        if text != original:
            path.write_text(text)


def run_pytest(directory: Path, *arguments: str) -> int:
    # -a keeps the bytecode of unchanged files valid.
    subprocess.run(["cp", "-a", *COPIED, directory], cwd=ROOT, check=True)
    rewrite_sources(directory)
    command = isolated(sys.executable, "-m", "pytest", f"--basetemp={directory / 'tmp'}", *arguments)
    environment = os.environ | {"PYTHONPATH": str(directory)}
    return subprocess.run(command, cwd=directory, env=environment, check=False).returncode


if __name__ == "__main__":
    with tempfile.TemporaryDirectory() as name:
        sys.exit(run_pytest(Path(name), *sys.argv[1:]))
