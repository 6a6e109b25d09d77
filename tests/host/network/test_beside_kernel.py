"""A client observes the same under our faults as under the kernel's, except for `kernel_differences.yaml`."""

import json
import subprocess
import sys
from pathlib import Path

import pytest
from ruamel.yaml import YAML

from tests.support.dropped_packets import why_unavailable

pytestmark = [
    pytest.mark.cluster,
    pytest.mark.slow,
    pytest.mark.skipif(bool(why_unavailable()), reason=why_unavailable()),
]

OBSERVER = Path(__file__).with_name("observer.py")
DIFFERENCES = Path(__file__).with_name("kernel_differences.yaml")


def observe(world: str, directory: Path) -> dict[str, object]:
    directory.mkdir()
    command = [*["unshare", "--net"] * (world == "kernel"), sys.executable, OBSERVER, world]
    return json.loads(subprocess.run(command, cwd=directory, check=True, stdout=subprocess.PIPE, timeout=100).stdout)


@pytest.mark.release
def test_proxied_faults_differ_from_kernel_faults_only_as_documented(tmp_path: Path) -> None:
    kernel, ours = observe("kernel", tmp_path / "kernel"), observe("swarmtui", tmp_path / "ours")
    assert kernel["the server received"] == ["left", "waited"]
    found = {case: {"kernel": kernel[case], "swarmtui": ours[case]} for case in kernel if kernel[case] != ours[case]}
    assert found == YAML(typ="safe").load(DIFFERENCES)
