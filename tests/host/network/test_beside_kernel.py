"""A client observes the same under our faults as under the kernel's, except for what the manual lists."""

from __future__ import annotations

import json
import subprocess
import sys
from pathlib import Path

import pytest

from tests.support.dropped_packets import why_unavailable

pytestmark = [
    pytest.mark.cluster,
    pytest.mark.slow,
    pytest.mark.skipif(bool(why_unavailable()), reason=why_unavailable()),
]

OBSERVER = Path(__file__).with_name("observer.py")
MANUAL = Path(__file__).parents[3] / "docs/reference/network-faults.md"
DIFFERENCES = {  # what the kernel does, what swarmtui does, and the manual's words
    "cut: connect": ("TimeoutError", None, "`connect` succeeds, and the first read waits"),
    "refuse: a new call": ("ConnectionRefusedError", "ConnectionResetError", "the connection is then reset at once"),
}


def observe(world: str, directory: Path) -> dict[str, object]:
    directory.mkdir()
    command = [*["unshare", "--net"] * (world == "kernel"), sys.executable, OBSERVER, world]
    return json.loads(subprocess.run(command, cwd=directory, check=True, stdout=subprocess.PIPE, timeout=100).stdout)


def test_proxied_faults_differ_from_kernel_faults_only_as_documented(tmp_path: Path) -> None:
    kernel, ours = observe("kernel", tmp_path / "kernel"), observe("swarmtui", tmp_path / "ours")
    assert kernel["the server received"] == ["left", "waited"]
    found = {case: (kernel[case], ours[case]) for case in kernel if kernel[case] != ours[case]}
    assert found == {case: (theirs, own) for case, (theirs, own, _) in DIFFERENCES.items()}
    assert all(words in MANUAL.read_text() for *_, words in DIFFERENCES.values())
