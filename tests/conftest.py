"""The same examples of every property at each run (`--hypothesis-profile fresh` looks for others), and every command in
a process of its own."""

from __future__ import annotations

import contextlib
import fcntl
import gc
import os
import shutil
import signal
import sys
import tempfile
from collections.abc import Generator, Iterator
from pathlib import Path
from typing import Any

import pytest
from hypothesis import HealthCheck, settings
from hypothesis.internal.conjecture import providers

from tests.container_engine import OwnEngine, own_engine, why_none

pytest_plugins = ["tests.required", "tests.docker_swarm.fake_engine", "tests.docker_swarm.real_swarm"]

WAITING = ("sequences", "machines", "promises", "host", "console", "agent", "commands", "cli", "cluster", "client")
COMPUTING = ("sim", "manager", "fuzz", "store", "objects")
YOUNG_OBJECTS_MAX = 50_000  # with Python's 700 a tenth of a worker's time is the search for garbage

settings.register_profile("fresh", derandomize=False, deadline=None, suppress_health_check=[HealthCheck.too_slow])
settings.register_profile("repeated", settings.get_profile("fresh"), derandomize=True, database=None)


def pytest_configure(config: pytest.Config) -> None:
    os.environ["SWARMTUI_WARM"] = "0"  # else the cluster of one test may run the commands of another
    os.environ["DOCKER_HOST"] = "unix:///nowhere/docker.sock"  # no test speaks to an engine that it has not started
    os.environ.pop("PYTHONDONTWRITEBYTECODE", None)  # else each of a thousand processes compiles the package anew
    sys.dont_write_bytecode = False
    if sys.platform == "darwin":  # below its $TMPDIR, the path of a Unix socket would be too long
        os.environ.setdefault("PYTEST_DEBUG_TEMPROOT", "/tmp")
    state = os.environ["XDG_STATE_HOME"] = tempfile.mkdtemp(prefix="swarmtui-state-")  # for task output and notes
    config.add_cleanup(lambda: shutil.rmtree(state, ignore_errors=True))
    gc.set_threshold(YOUNG_OBJECTS_MAX)
    _reserve_stack()
    if signal.getsignal(signal.SIGINT) is signal.SIG_IGN:  # as in the background of a script; children would inherit it
        signal.signal(signal.SIGINT, signal.default_int_handler)
    for number in (signal.SIGQUIT, signal.SIGHUP, signal.SIGTSTP):
        if signal.getsignal(number) is signal.SIG_IGN:
            signal.signal(number, lambda *_: None)
    if not config.getoption("--hypothesis-profile"):
        settings.load_profile("repeated")
        # Else examples are also drawn from the literals of whichever modules this worker has imported so far.
        providers.is_local_module_file = lambda path: False


def _reserve_stack() -> None:
    """CPython maps and unmaps 16 KiB of frames whenever calls cross the end of such a block: a quarter of the time of a
    property. A frame of just over 512 KiB gets a block of 1 MiB, whose rest serves all that it calls."""
    for outer in (pytest.Session.perform_collect, pytest.Function.runtest):
        outer.__code__ = outer.__code__.replace(co_stacksize=2**16)


@pytest.hookimpl(wrapper=True)
def pytest_make_collect_report(collector: pytest.Collector) -> Generator[None, Any, Any]:
    """One worker compiles a file and what it imports; the others wait, and read what it has stored."""
    if not isinstance(collector, pytest.Module):
        return (yield)
    with collector.path.open() as file:
        with contextlib.suppress(OSError):  # a file system without locks
            fcntl.flock(file, fcntl.LOCK_EX)
        return (yield)


def pytest_collection_modifyitems(items: list[pytest.Item]) -> None:
    """Files that wait much run beside files that compute, so that no core is idle, and the short rest comes last, so
    that all workers end together. The tests of a file keep their order.
    """
    files = dict.fromkeys(item.path for item in items)
    places: dict[Path, float] = {}
    for directories in (WAITING, COMPUTING):
        group = [file for name in directories for file in files if file.is_relative_to(Path(__file__).with_name(name))]
        places |= {file: number / len(group) for number, file in enumerate(group)}
    items.sort(key=lambda item: places.get(item.path, 1.0))


@pytest.fixture(scope="module", autouse=True)
def _old_objects_frozen() -> None:
    """Thousands of tests, their modules and what earlier files have cached are no garbage."""
    gc.collect()
    gc.freeze()


@pytest.fixture(scope="module")
def engine() -> Iterator[OwnEngine]:
    """A private Docker engine that the tests of one module share."""
    if reason := why_none():
        pytest.skip(reason)
    with own_engine() as engine:
        yield engine
