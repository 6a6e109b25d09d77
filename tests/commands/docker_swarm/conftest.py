"""Fixtures that run command lines against the fake engine or a real one."""

import pytest

from tests.commands.docker_swarm.shell import Shell


@pytest.fixture
def shell(fake_swarm, monkeypatch):
    """The swarm has the managers n1 to n3, the worker n4, and the services shop_web and solo."""
    fake_swarm.add_node("n4")
    fake_swarm.add_service("shop_web", 4, {"PASSWORD": "hunter2"}, stack="shop")
    fake_swarm.add_service("solo")
    return Shell(fake_swarm.context, monkeypatch)


@pytest.fixture
def real_shell(one_node_swarm, monkeypatch):
    return Shell(one_node_swarm.context, monkeypatch)
