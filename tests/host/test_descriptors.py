"""swarmtui raises its own limit of open files, and its child processes get the user's original limit."""

import resource
import subprocess
import sys

import pytest

from swarmtui.util import descriptors

PROGRAM = """
import os, resource, subprocess, sys
from swarmtui.util import descriptors
ask = [sys.executable, "-c", "import os, resource; print(os.getpid(), *resource.getrlimit(resource.RLIMIT_NOFILE), "
    "os.environ.get('spring.datasource.url'), os.environ.get('with-dash'))"]
descriptors.raise_limit()
descriptors.raise_limit()
print(resource.getrlimit(resource.RLIMIT_NOFILE)[0], descriptors.original_limit(), descriptors.connection_budget())
odd = {"spring.datasource.url": "jdbc", "with-dash": "1"}
child = subprocess.Popen(descriptors.with_original_limit(ask), stdout=subprocess.PIPE, text=True,
    env={**os.environ, **odd})
pid, soft, hard, *found = child.communicate()[0].split()
print(int(pid) == child.pid, soft, hard, *found)
"""


def limited(soft: int, hard: int) -> list[str]:
    """Return the output of PROGRAM when it starts with these limits."""
    script = f'ulimit -S -n {soft} && ulimit -H -n {hard} && exec "$0" -c "$1"'
    done = subprocess.run(
        ["/bin/sh", "-c", script, sys.executable, PROGRAM], capture_output=True, text=True, check=True
    )
    return done.stdout.splitlines()


def test_the_limit_is_raised_and_children_get_the_original_one() -> None:
    assert limited(256, 1024) == ["1024 256 768", "True 256 1024 jdbc 1"]


def test_a_high_limit_reserves_no_more_than_256_files(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(resource, "getrlimit", lambda _: (4096, 4096))  # the user's hard limit may be lower
    assert descriptors.connection_budget() == 3840


def test_a_limit_that_cannot_be_raised_leaves_room_for_files() -> None:
    assert limited(1024, 1024) == ["1024 1024 768", "True 1024 1024 jdbc 1"]
    assert limited(256, 256) == ["256 256 192", "True 256 256 jdbc 1"]
