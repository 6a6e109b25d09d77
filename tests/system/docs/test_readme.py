"""The README's Compose file starts, and `up -d` ends as the README shows."""

import re
from pathlib import Path

import pytest

from tests.system.cluster.projects.programs import need
from tests.system.cluster.real_cluster import ROOT, RealCluster, ended

EXAMPLE = re.compile(r"\$ cat compose\.yaml\n(.*?)\$ swarmtui up -d\n(.*?)```", re.DOTALL)


@pytest.mark.slow
@pytest.mark.cluster
def test_the_compose_file_starts_with_the_output_that_is_shown(tmp_path: Path) -> None:
    need(("redis-server",), ("flask",))
    ((file, shown),) = EXAMPLE.findall((ROOT / "README.md").read_text())
    directory = tmp_path / "shop"
    directory.mkdir()
    (directory / "compose.yaml").write_text(file)
    (directory / "app.py").write_text("import flask\napp = flask.Flask(__name__)\n")
    real = RealCluster(directory)
    try:
        done = real.run("up", "-d", "--free-ports")  # the machine may have a Redis of its own
    finally:
        ended(real)
    assert shown.splitlines()[-1] in done.stdout.splitlines()
    states = re.findall(r"✔ (\w+) +(\w+)", shown)
    assert len(states) == 2
    for service, state in states:  # without a terminal, each state has a line of its own
        assert f"{service}: {state}" in done.stderr
