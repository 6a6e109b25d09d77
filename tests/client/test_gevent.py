"""`connect` says why it cannot work under gevent. The stand-in has the one function of gevent that it calls."""

import select
import sys
from types import SimpleNamespace

import pytest

from swarmtui.client import connect
from tests.commands.workspace.selection.idle_shell import make_cluster, project


def patch(monkeypatch: pytest.MonkeyPatch, *modules: str) -> None:
    monkeypatch.setitem(sys.modules, "gevent.monkey", SimpleNamespace(is_module_patched=modules.__contains__))


@pytest.fixture
def directory(tmp_path):
    make_cluster(project(tmp_path / "shop", "db"), "compose.yaml")
    return tmp_path / "shop"


def test_patched_threads_are_refused(directory, monkeypatch):
    patch(monkeypatch, "threading")
    with pytest.raises(RuntimeError, match="gevent"):
        connect(directory)


def test_a_select_module_without_its_pollers_is_refused(directory, monkeypatch):
    patch(monkeypatch, "select")
    for name in ("epoll", "kqueue"):
        monkeypatch.delattr(select, name, raising=False)
    with pytest.raises(RuntimeError, match="gevent"):
        connect(directory)


def test_the_patches_that_trio_survives_are_accepted(directory, monkeypatch):
    patch(monkeypatch, "socket", "ssl", "select")
    assert connect(directory) is not None
