"""The examples of "Test your application against failures" and of the README pass, with the real servers."""

from __future__ import annotations

import os
import re
import subprocess
import sys
from pathlib import Path

import pytest

from tests.cluster.test_examples import need

ROOT = Path(__file__).parents[2]
GUIDE = ROOT / "docs/guides/failure-testing.md"
FILE = re.compile(r"^```\w+\n# ([\w.]+)\n(.*?)^```", re.MULTILINE | re.DOTALL)
WEB_APP = "A web app loses its Redis"
NEEDS = {
    WEB_APP: (("redis-server",), ("flask", "redis")),
    "etcd elects a new leader": (("etcd", "etcdctl"), ()),
    "Redis Sentinel loses an acknowledged write": (("redis-server",), ("redis",)),
}


def projects(page: Path) -> dict[str, dict[str, str]]:
    """Return each section's files, which are the code blocks that begin with a file name."""
    sections = re.split(r"^## ", page.read_text(), flags=re.MULTILINE)
    return {text.partition("\n")[0]: files for text in sections if (files := dict(FILE.findall(text)))}


def test_every_example_of_the_guide_is_run() -> None:
    assert projects(GUIDE).keys() == NEEDS.keys()
    assert sum(map(len, projects(GUIDE).values())) == GUIDE.read_text().count("```") / 2


@pytest.mark.slow
@pytest.mark.cluster
@pytest.mark.parametrize("title", NEEDS)
def test_the_example_passes(title: str, tmp_path: Path) -> None:
    need(*NEEDS[title])
    files = projects(GUIDE)[title]
    if title == WEB_APP:  # the README's test is for the same project
        (files["test_readme.py"],) = re.findall(r"```python\n(.*?)```", (ROOT / "README.md").read_text(), re.DOTALL)
    for name, text in files.items():
        (tmp_path / name).write_text(text)
    path = os.pathsep.join((str(Path(sys.executable).parent), os.environ["PATH"]))  # as in an activated environment
    environment = {**os.environ, "PATH": path, "PYTHONPATH": str(ROOT)}
    command = [sys.executable, "-m", "pytest", "-q", "--tb=short"]
    done = subprocess.run(
        command, cwd=tmp_path, env=environment, capture_output=True, text=True, timeout=110, check=False
    )
    assert done.returncode == 0, done.stdout + done.stderr
