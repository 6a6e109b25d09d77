"""A pytest plugin that gives the tests the same surroundings, whoever runs them and from where.

It replaces the variables, the home, temporary and working directories, the umask, the limit of open files and the
handling of signals. A test that needs something else sets it itself.
"""

import contextlib
import json
import os
import resource
import shutil
import signal
import site
import sys
import tempfile
import time
from collections.abc import Iterable, Iterator, Mapping
from fnmatch import fnmatchcase
from pathlib import Path

import pytest

from swarmtui.commands.workspace.selection.files import PROJECT_FILES
from tests.support.real_engine.current_engine import STORE_VARIABLE

ROOT = Path(__file__).parents[2]
OPEN_FILES = 10_240  # the most that macOS allows
UMASK = 0o022
SHORT_TEMPORARY_DIRECTORIES = ("/tmp", "/var/tmp")  # under $TMPDIR, a Unix socket's path may be too long
SEARCHED_IN_PARENTS = (*PROJECT_FILES, ".swarmtui", ".git")

KEPT_VARIABLES = (
    # Python may need these to start.
    "LD_LIBRARY_PATH",
    "DYLD_*",
    "PYTHONHOME",
    # pytest and its plugins pass these to the workers.
    "PYTEST_*",
    "TEXTUAL_SNAPSHOT_TEMPDIR",
    # .ci/run sets this to speed up Docker's programs.
    "GOGC",
    # These are the tests' own settings. Name a new one SWARMTUI_TEST_*.
    "SWARMTUI_TEST_*",
    "SWARMTUI_EXAMPLES",
    "SWARMTUI_NEMESIS_*",
    "SWARMTUI_ONLOOKER_*",
    "SWARMTUI_REWRITE",
    "SWARMTUI_SIM_*",
    "SEQUENCE_SEEDS",
    "CI",
    STORE_VARIABLE,
)
FIXED_VARIABLES = {
    "DOCKER_HOST": "unix:///nowhere/docker.sock",  # tests use only the engines that they start
    "GIT_CONFIG_NOSYSTEM": "1",
    "LANG": "en_US.UTF-8" if os.uname().sysname == "Darwin" else "C.UTF-8",
    "PYTHONPATH": str(ROOT),  # for `python -m tests.…`
    "PYTHONUSERBASE": site.getuserbase(),  # where `pip install --user` installs, in the real home directory
    "SHELL": "/bin/sh",
    "SWARMTUI_WARM": "0",  # or one test's cluster could run another test's commands
    "TERM": "xterm",  # with xterm-256color, the console rounds its colours and the snapshots differ
    "TZ": "UTC",
}
PIP_VARIABLES = ("PIP_*", "*_proxy", "*_PROXY", "SSL_CERT_*", "*_CA_BUNDLE", "HOME", "XDG_CONFIG_*", "XDG_CACHE_HOME")
SAVED_FOR_PIP = "SWARMTUI_TEST_PIP"  # holds the user's PIP_VARIABLES as JSON


def pip_environment() -> dict[str, str]:
    """Return the environment for pip, which needs the user's settings to reach a package index."""
    return os.environ | json.loads(os.environ.get(SAVED_FOR_PIP, "{}"))


def isolated_environment(inherited: Mapping[str, str], directory: Path) -> dict[str, str]:
    """Return the variables for tests that keep their files in `directory`."""
    environment = _matching(inherited, KEPT_VARIABLES) | FIXED_VARIABLES
    environment.setdefault(SAVED_FOR_PIP, json.dumps(_matching(inherited, PIP_VARIABLES)))
    if STORE_VARIABLE in inherited:  # `current_engine` has installed Docker's plugins there
        environment |= _matching(inherited, ["DOCKER_CONFIG"])
    return environment | {
        "PATH": _with_this_python_first(inherited.get("PATH", os.defpath)),
        "HOME": str(directory / "home"),
        "TMPDIR": str(directory / "tmp"),
        "XDG_STATE_HOME": str(directory / "state"),
        "PYTEST_DEBUG_TEMPROOT": str(directory.parent),  # so that a failed test's `tmp_path` outlasts the run
    }


def _matching(variables: Mapping[str, str], patterns: Iterable[str]) -> dict[str, str]:
    return {name: variables[name] for pattern in patterns for name in variables if fnmatchcase(name, pattern)}


def _with_this_python_first(path: str) -> str:
    """The user's `python` may be of any version, or a version manager's script that needs the real home directory."""
    own = os.path.dirname(sys.executable)
    others = [entry for entry in path.split(os.pathsep) if os.path.isabs(entry) and entry != own]
    return os.pathsep.join([own, *others])


def suits_tests(directory: Path) -> bool:
    """Whether tests can write and run programs below this directory, and commands find no project above them."""
    if not os.access(directory, os.W_OK):
        return False
    if os.statvfs(directory).f_flag & getattr(os, "ST_NOEXEC", 0):
        return False
    parents = (directory, *directory.parents)
    return not any(os.path.lexists(parent / name) for parent in parents for name in SEARCHED_IN_PARENTS)


def _make_directory() -> Path:
    """Create this process's directory, in the first temporary directory that suits the tests."""
    candidates = [Path(name).resolve() for name in (*SHORT_TEMPORARY_DIRECTORIES, tempfile.gettempdir())]
    parent = next(filter(suits_tests, candidates), candidates[-1])
    directory = Path(tempfile.mkdtemp(prefix="tests-", dir=parent))
    for name in ("home", "state", "tmp"):
        (directory / name).mkdir(mode=0o700)
    # Root's tests run some tasks as other users.
    directory.chmod(0o755)
    (directory / "tmp").chmod(0o1777)
    return directory


def _set_open_files_limit() -> None:
    _, hard = resource.getrlimit(resource.RLIMIT_NOFILE)
    soft = OPEN_FILES if hard == resource.RLIM_INFINITY else min(OPEN_FILES, hard)
    resource.setrlimit(resource.RLIMIT_NOFILE, (soft, hard))


def _stop_ignoring_signals() -> None:
    """A script's background job and a command of tmux ignore some signals, and the tested processes would too."""
    if signal.getsignal(signal.SIGINT) is signal.SIG_IGN:
        signal.signal(signal.SIGINT, signal.default_int_handler)
    for number in (signal.SIGQUIT, signal.SIGHUP, signal.SIGTSTP, signal.SIGTTIN, signal.SIGTTOU):
        if signal.getsignal(number) is signal.SIG_IGN:
            signal.signal(number, lambda *_: None)


@pytest.hookimpl(trylast=True)  # so that pytest's own output still follows variables such as NO_COLOR
def pytest_configure(config: pytest.Config) -> None:
    os.umask(UMASK)
    _set_open_files_limit()
    _stop_ignoring_signals()

    directory = _make_directory()
    config.add_cleanup(lambda: shutil.rmtree(directory, ignore_errors=True))
    environment = isolated_environment(os.environ, directory)
    os.environ.clear()
    os.environ.update(environment)

    # Python has already read TMPDIR, TZ and PYTHONDONTWRITEBYTECODE.
    tempfile.tempdir = None
    time.tzset()
    sys.dont_write_bytecode = False


def pytest_collectstart() -> None:
    """The workers have read these options by now, and they are not meant for a pytest that a test starts."""
    os.environ.pop("PYTEST_ADDOPTS", None)


@pytest.fixture(scope="module", autouse=True)
def _empty_working_directory() -> Iterator[None]:
    """Leave the checkout, where a command would find `cluster.toml` and the demo's cluster."""
    with contextlib.chdir(tempfile.mkdtemp(prefix="cwd-")):
        yield
