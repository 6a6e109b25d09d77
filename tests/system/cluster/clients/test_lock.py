"""`swarmtui lock` with real processes, when the holder is killed, the leader dies or the quorum is lost."""

import os
import re
import signal
import subprocess
import sys
from pathlib import Path

import psutil
import pytest

from tests.support.waiting import PATIENCE_S, wait_for
from tests.system.cluster.real_cluster import RealCluster

pytestmark = [pytest.mark.cluster, pytest.mark.slow]


class Holder:
    """`swarmtui lock deploy` in the background. Its command writes its pid and lock version to a file, then sleeps."""

    def __init__(self, cluster: RealCluster, name: str) -> None:
        self.said = Path(cluster.directory) / name
        script = f"echo $$ $SWARMTUI_LOCK_VERSION > {self.said}; exec sleep 300"
        self.process = subprocess.Popen(
            [sys.executable, "-m", "swarmtui", "lock", "deploy", "--", "sh", "-c", script],
            cwd=cluster.directory,
            env=cluster.environment,
            stdin=subprocess.DEVNULL,
            stderr=subprocess.PIPE,
            text=True,
        )

    @property
    def holds(self) -> bool:
        return self.said.exists() and self.said.read_text().endswith("\n")

    def wait_held(self) -> None:
        wait_for(lambda: self.holds, f"{self.said.name} to hold the lock")

    @property
    def pid(self) -> int:
        return int(self.said.read_text().split()[0])

    @property
    def version(self) -> int:
        return int(self.said.read_text().split()[1])

    @property
    def runs(self) -> bool:
        return self.holds and psutil.pid_exists(self.pid) and psutil.Process(self.pid).status() != psutil.STATUS_ZOMBIE

    def end(self) -> None:
        self.process.kill()
        self.process.communicate()


def test_a_lock_has_one_holder_when_the_leader_or_the_holder_dies(cluster: RealCluster):
    cluster.up(managers=3)
    assert cluster.run("lock", "once", "--", "sh", "-c", "exit 5", expect=5).stderr == ""
    holders: list[Holder] = []
    try:
        for name in ("first", "second"):
            holders.append(Holder(cluster, name))
            wait_for(lambda: len(lock_keys(cluster)) == len(holders), f"{name} in the queue")
        first, second = holders
        first.wait_held()
        refused = cluster.run("lock", "--no-wait", "deploy", "--", "true", expect=1)
        assert "lock deploy is held by" in refused.stderr

        leader = cluster.leader()
        os.kill(cluster.node(leader)["pid"], signal.SIGKILL)
        wait_for(lambda: cluster.status()["leader"] not in (leader, None), "another leader")
        cluster.run("start", leader)
        assert first.runs
        assert not second.holds

        first.process.kill()
        second.wait_held()
        assert not first.runs, "it ended with its holder"
        assert second.version > first.version

        third = Holder(cluster, "third")
        holders.append(third)
        wait_for(lambda: len(lock_keys(cluster)) == 2, "third in the queue")
        second.process.terminate()
        third.wait_held()
        assert second.process.wait(PATIENCE_S) == 128 + signal.SIGTERM, "its command's exit code"
        assert third.version > second.version
    finally:
        for holder in holders:
            holder.end()


def lock_keys(cluster: RealCluster) -> list[str]:
    return [row["key"] for row in cluster.run("kv", "ls", "locks/deploy", "--format", "json").json]


@pytest.mark.release
def test_a_holder_that_cannot_renew_its_lease_stops_its_command(cluster: RealCluster):
    cluster.up(managers=3)
    holder = Holder(cluster, "holder")
    try:
        holder.wait_held()
        paused = cluster.followers()
        cluster.run("pause", *paused)
        _, said = holder.process.communicate(timeout=30)
        assert not holder.runs
        assert holder.process.returncode == 3
        assert "lock deploy was lost: its lease could not be renewed for 4 s" in said
        cluster.run("resume", *paused)
        assert cluster.run("lock", "--timeout", "30s", "deploy", "--", "true").stderr == ""
        assert lock_keys(cluster) == []
    finally:
        holder.end()


def test_a_killed_holders_children_are_gone_before_the_next_holder_starts(cluster: RealCluster):
    cluster.up(managers=1)
    step = Path(cluster.directory) / "step"
    (cluster.directory / "deploy.sh").write_text(f"sh -c 'echo $$ > {step}; exec sleep 300'\necho never\n")
    holder = subprocess.Popen(
        [sys.executable, "-m", "swarmtui", "lock", "deploy", "--", "sh", "deploy.sh"],
        cwd=cluster.directory,
        env=cluster.environment,
        stdin=subprocess.DEVNULL,
    )
    wait_for(lambda: step.exists() and step.read_text().endswith("\n"), "the step to run")
    holder.kill()
    holder.wait()
    alive = f"kill -0 {step.read_text().strip()} 2>/dev/null && echo both; true"
    assert cluster.run("lock", "--timeout", "30s", "deploy", "--", "sh", "-c", alive).stdout == ""


@pytest.mark.any_user
def test_the_manuals_fenced_write_works_only_under_its_lock(cluster: RealCluster):
    manual = (Path(__file__).parents[4] / "docs/guides/python.md").read_text()
    write = re.search(r"^swarmtui kv write .*SWARMTUI_LOCK.*", manual, re.MULTILINE)[0]
    cluster.up(managers=1)
    script = f"{write} >&2 && echo $SWARMTUI_LOCK_VERSION && swarmtui kv get locks/deploy"
    version, holder = cluster.run("lock", "--holder", "a:80", "deploy", "--", "sh", "-c", script).stdout.split()
    assert holder == "a:80"
    assert cluster.run("kv", "get", "release").stdout.strip() == "2"
    late = cluster.run("lock", "deploy", "--", "sh", "-c", f"SWARMTUI_LOCK_VERSION={version}; {write}", expect=1)
    assert "key locks/deploy is at version" in late.stderr


def test_a_waiter_that_gets_a_signal_leaves_the_queue_and_dies_of_that_signal(cluster: RealCluster):
    cluster.up(managers=1)
    holders = [Holder(cluster, "first")]
    try:
        holders[0].wait_held()
        for number in (signal.SIGTERM, signal.SIGHUP):
            waiter = Holder(cluster, number.name)
            holders.append(waiter)
            wait_for(lambda: len(lock_keys(cluster)) == 2, "the waiter in the queue")
            waiter.process.send_signal(number)
            assert waiter.process.wait() == -number
            assert len(lock_keys(cluster)) == 1
    finally:
        for holder in holders:
            holder.end()
