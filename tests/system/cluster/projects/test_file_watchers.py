"""A running cluster changes no file of the project, so it does not trigger programs that watch files."""

from pathlib import Path

import pytest

from swarmtui.datadir.output_link import find_output
from tests.support.live_files import stats_below
from tests.support.waiting import wait_for
from tests.system.cluster.real_cluster import RealCluster

pytestmark = [pytest.mark.cluster, pytest.mark.slow]

FILE = """
[cluster]
managers = 1
[services.web]
command = ["sh", "-c", "while :; do echo line; sleep 0.1; done"]
healthcheck = { test = ["CMD", "echo", "checked"], interval = "200ms" }
"""


def changed_at(directory: Path) -> dict[Path, int]:
    return {path: stat.st_mtime_ns for path, stat in stats_below(directory).items() if path.suffix != ".tmp"}


def test_output_health_checks_and_journals_change_no_file_of_the_project(cluster: RealCluster) -> None:
    cluster.up(FILE)
    output = find_output(cluster.data)
    assert output is not None
    written = [output / "n1/journal.jsonl", *output.rglob("output.jsonl")]
    assert len(written) == 2  # a health check's output is not stored

    def is_quiet_while_all_grow() -> bool:
        before = changed_at(cluster.data)
        for _ in range(2):
            sizes = {file: file.stat().st_size for file in written}
            wait_for(lambda sizes=sizes: all(file.stat().st_size > sizes[file] for file in written), "more output")
        return changed_at(cluster.data) == before

    wait_for(is_quiet_while_all_grow, "the writes of the start to end")
    assert "line" in cluster.run("logs", "web").stdout
    cluster.run("down", "--volumes", "--yes")
    assert not output.exists()


@pytest.mark.slow
def test_logs_says_that_the_output_was_deleted_until_the_task_is_restarted(cluster: RealCluster) -> None:
    cluster.up(FILE)
    output = find_output(cluster.data)
    assert output is not None
    for task in list(output.glob("[!.]*/*/")):
        task.rename(cluster.directory / task.name)  # unlike a deletion, this cannot race with the writers
    told = cluster.run("logs", "web").stderr
    assert "its output was deleted; restart the task" in told
    assert "no output since" not in told
    cluster.run("restart", "web")
    assert "line" in cluster.run("logs", "web").stdout
