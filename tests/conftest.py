"""Loads the tests' plugins, orders the files, and makes property tests repeatable.

`--hypothesis-profile fresh` tries new examples instead.
"""

import contextlib
import fcntl
import gc
import importlib
import os
import pkgutil
from collections.abc import Generator, Iterator
from pathlib import Path
from typing import Any

import pytest
from hypothesis import HealthCheck, Phase, is_hypothesis_test, settings

import swarmtui
from tests.support.garbage import YOUNG_OBJECTS_MAX
from tests.support.real_engine.container_engine import OwnEngine, own_engine, why_unavailable

pytest_plugins = [
    "tests.support.surroundings",
    "tests.support.failure_reports",
    "tests.support.required",
    "tests.support.skipped",
    "tests.support.cpu_time",
    "tests.support.slow_files",
    "tests.support.sampled_cases",
    "tests.support.soak",
    "tests.support.time_limits",
    "tests.support.virtual_time",
    "tests.docker_swarm.fake_engine",
    "tests.docker_swarm.real_swarm",
]

TESTS = Path(__file__).parent
WAITING = (
    "system/compose",
    "system/sequences",
    "system/machines",
    "system/promises",
    "docker_swarm",
    "system/connections",
    "system/docs",
    "commands/docker_api",
    "system/cluster",
    "host",
    "agent",
    "cli",
    "client",
)
COMPUTING = ("system/virtual", "lessons", "lab", "console", "sim", "manager", "system/fuzz", "store", "objects")
LONGEST_IN_RELEASE = (
    "docker_swarm/test_real_quorum.py",
    "docker_swarm/advice",
    "lessons",
    "system/cluster/teaching",
    "system/cluster/clients",
    "docker_swarm",
    "commands/docker_swarm",
)

settings.register_profile("fresh", derandomize=False, deadline=None, suppress_health_check=[HealthCheck.too_slow])
settings.register_profile("repeated", settings.get_profile("fresh"), derandomize=True, database=None)
settings.register_profile(
    "first-failure",
    settings.get_profile("repeated"),
    phases=[Phase.explicit, Phase.generate],
    report_multiple_bugs=False,
)


def pytest_configure(config: pytest.Config) -> None:
    gc.set_threshold(YOUNG_OBJECTS_MAX)
    if not config.getoption("--hypothesis-profile"):
        settings.load_profile(os.environ.get("SWARMTUI_TEST_PROFILE", "repeated"))


def pytest_collection_finish(session: pytest.Session) -> None:
    """Import the whole package before any property test runs.

    Hypothesis draws examples from the literals of the imported modules. Without this, the examples would depend on
    which tests the same worker has run before.
    """
    if any(is_hypothesis_test(getattr(item, "function", None)) for item in session.items):
        for module in pkgutil.walk_packages(swarmtui.__path__, "swarmtui."):
            is_script = module.name.endswith("__main__") or module.name.startswith("swarmtui.demo.")
            if not is_script:
                importlib.import_module(module.name)


@pytest.hookimpl(wrapper=True)
def pytest_make_collect_report(collector: pytest.Collector) -> Generator[None, Any, Any]:
    """Let one worker at a time collect a file, so that the others reuse its compiled bytecode."""
    if not isinstance(collector, pytest.Module):
        return (yield)
    with collector.path.open() as file:
        with contextlib.suppress(OSError):  # a file system without locks
            fcntl.flock(file, fcntl.LOCK_EX)
        return (yield)


def pytest_collection_modifyitems(config: pytest.Config, items: list[pytest.Item]) -> None:
    """Interleave the files that mostly wait with those that mostly compute, so that no core is idle.

    The remaining, short files come last, so that all workers end together. The tests of a file keep their order.
    In the release tier, some files take many minutes, so they start first.
    """
    files = dict.fromkeys(item.path for item in items)
    places: dict[Path, float] = {}
    for directories in (WAITING, COMPUTING):
        group = [file for name in directories for file in files if file.is_relative_to(TESTS / name)]
        places |= {file: number / len(group) for number, file in enumerate(group)}
    if config.getoption("markexpr") == "release":
        longest = dict.fromkeys(
            file for name in LONGEST_IN_RELEASE for file in files if file.is_relative_to(TESTS / name)
        )
        places |= {file: number - len(longest) for number, file in enumerate(longest)}
    items.sort(key=lambda item: places.get(item.path, 1.0))


@pytest.fixture(scope="module", autouse=True)
def _old_objects_frozen() -> None:
    """Exclude the collected tests and earlier files' caches from later garbage collections."""
    gc.collect()
    gc.freeze()


@pytest.fixture(scope="module")
def engine() -> Iterator[OwnEngine]:
    """A private Docker engine that the tests of one module share."""
    if reason := why_unavailable():
        pytest.skip(reason)
    with own_engine() as engine:
        yield engine
