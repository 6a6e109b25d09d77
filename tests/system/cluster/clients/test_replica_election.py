"""The guide's leader election, on three real replicas: no acknowledged increment is lost."""

import random
import re
import shlex
import sys
import time

import pytest

from tests.support.waiting import wait_for
from tests.system.cluster.real_cluster import ROOT

pytestmark = [pytest.mark.cluster, pytest.mark.slow]
LONG_RUN_S = 300


class Counter:
    """The example as a service. Its replicas print each acknowledged increment to one file."""

    def __init__(self, cluster):
        self._cluster = cluster
        self._output = cluster.directory / "printed"
        self._output.touch()
        section = (ROOT / "docs/guides/python.md").read_text().split("### Electing a leader among replicas")[1]
        (cluster.directory / "counter.py").write_text(re.search(r"```python\n(.*?)```", section, re.DOTALL)[1])
        cluster.up(managers=3)
        command = f"exec {shlex.quote(sys.executable)} counter.py >> printed"
        options = ["--name", "counter", "--replicas", "3", "--replicas-max-per-node", "1"]
        cluster.run("service", "create", *options, "--", "sh", "-c", command)

    def _increments(self):
        return re.findall(r"(n\d) (\d+)\n", self._output.read_text())

    def next_leader(self, other_than=""):
        """Wait for the next increment, and return its replica's node."""
        earlier_count = len(self._increments())

        def new_nodes():
            return [node for node, _ in self._increments()[earlier_count:] if node != other_than]

        return wait_for(new_nodes, "an increment")[-1]

    def take_over_after(self, fault):
        node = self.next_leader()
        target = node
        if fault == "pause the task":
            tasks = self._cluster.running("counter")
            fault = "pause"
            target = next(name for name, task in tasks.items() if task.node == node)
        self._cluster.run(fault, "--yes", target)
        self.next_leader(other_than=node)
        if fault == "pause":
            self._cluster.run("resume", target)
        else:
            self._cluster.run("heal")

    def check(self):
        for _ in range(3):  # a former leader's late write would repeat a number by now
            self.next_leader()
        counts = [int(count) for _, count in self._increments()]
        assert sorted(counts) == sorted(set(counts))
        assert int(self._cluster.run("kv", "get", "count").stdout) >= max(counts)
        print(f"{len(counts)} acknowledged increments")


@pytest.mark.release
def test_another_replica_takes_over_from_one_that_is_cut_off(cluster):
    counter = Counter(cluster)
    counter.take_over_after("partition")
    counter.check()


@pytest.mark.release
@pytest.mark.timeout(2 * LONG_RUN_S)
def test_five_minutes_of_pauses_and_partitions_lose_no_increment(cluster):
    counter = Counter(cluster)
    deadline = time.monotonic() + LONG_RUN_S
    while time.monotonic() < deadline:
        counter.take_over_after(random.choice(["partition", "pause", "pause the task"]))
        cluster.wait_running("counter", 3)
    counter.check()
