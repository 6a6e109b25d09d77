"""The module that pytest loads wherever swarmtui is installed. It imports only pytest, and works with old versions."""

from collections.abc import Iterator
from typing import TYPE_CHECKING

import pytest

if TYPE_CHECKING:
    from swarmtui.client import BlockingCluster
    from swarmtui.pytest_plugin.hooks import FixtureHooks


def pytest_addoption(parser: pytest.Parser) -> None:
    parser.addini("swarmtui_files", "the project's files, relative to the root directory", type="args")
    parser.addini("swarmtui_accept_ports", "ports on which another program may listen", type="args")
    parser.addini("swarmtui_timeout", "how long to wait until the project works, such as 2m", default="")
    parser.addini(
        "swarmtui_strict",
        "refuse to start beside a database or port that a test could reach",
        type="bool",
        default=True,
    )


def pytest_configure(config: pytest.Config) -> None:
    config.addinivalue_line(
        "markers",
        "swarmtui_fresh(*files, **options): give the test a new cluster; takes the arguments of swarmtui.start",
    )


@pytest.fixture(scope="session")
def _swarmtui_hooks(pytestconfig: pytest.Config) -> Iterator[FixtureHooks]:
    """Register the hooks before any test's own fixtures run, so that their variables do not reach the cluster."""
    from swarmtui.pytest_plugin.hooks import FixtureHooks

    hooks = FixtureHooks(pytestconfig)
    pytestconfig.pluginmanager.register(hooks)
    yield hooks
    pytestconfig.pluginmanager.unregister(hooks)
    hooks.close()


@pytest.fixture
def swarmtui_cluster(request: pytest.FixtureRequest, _swarmtui_hooks: FixtureHooks) -> Iterator[BlockingCluster]:
    """The project's temporary cluster, healthy and without faults. Tests share it, and the data in its services."""
    yield _swarmtui_hooks.begin_test(request.node)
    _swarmtui_hooks.end_test()
