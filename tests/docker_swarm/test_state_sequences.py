"""Applies random changes to services on a real swarm, and checks after each that their state agrees with Docker's.

`SEQUENCE_SEEDS="4 5 6" python -m pytest -m soak tests/docker_swarm/test_state_sequences.py` runs other seeds.
"""

import os
import random
import time
from urllib.parse import quote

import pytest
import trio

from swarmtui.docker_swarm.client import connect
from swarmtui.health.troubles import TroubleKind, diagnose_service
from swarmtui.health.verdict import judge_services
from swarmtui.objects.slots.crash_loops import EXITS_MIN
from tests.commands.docker_swarm.shell import Shell
from tests.docker_swarm.real_swarm import wait_until
from tests.support.real_engine.container_engine import why_unavailable

pytestmark = [pytest.mark.cluster, pytest.mark.skipif(bool(why_unavailable()), reason=why_unavailable())]

POLICIES = {
    "always": (),
    "limited": ("--restart-max-attempts=1",),
    "never": ("--restart-condition=none",),
}
QUICK = ("--restart-delay=50ms", "--update-monitor=1ms", "--rollback-monitor=1ms", "--update-parallelism=0")
REPLICAS_MAX = 3
ENDED = ("failed", "rejected", "complete", "shutdown")
RESTING = {("running", "running"), *(("shutdown", state) for state in ENDED)}
SEEDS = [int(seed) for seed in os.environ.get("SEQUENCE_SEEDS", "1 2 3").split()]


class Sequence:
    """Changes the service `web` with the docker command. `steps` lists the changes for failure messages."""

    def __init__(self, swarm, policy, monkeypatch):
        self.swarm, self.steps, self.shell = swarm, [], Shell(swarm.context, monkeypatch)
        swarm.create_service("web", f"--replicas={REPLICAS_MAX}", *QUICK, *POLICIES[policy])
        self.settle()

    def tasks(self):
        return self.swarm.get("/tasks?filters=" + quote('{"service":{"web":true}}'))

    def service(self):
        return self.swarm.get("/services?status=true")[0]

    def settle(self):
        """Wait until no task is changing state, no update is running, and the orchestrator has nothing left to do."""

        def is_settled():
            states = self._resting_states()
            if states is None:
                return False
            self.swarm.wait_for_orchestrator()
            return self._resting_states() == states

        wait_until(is_settled, f"Docker after {self.steps}")

    def _resting_states(self):
        """Return the desired and actual state of each task, or None while a task or an update is in progress."""
        if self.service().get("UpdateStatus", {}).get("State") in ("updating", "rollback_started"):
            return None
        states = {task["ID"]: (task["DesiredState"], task["Status"]["State"]) for task in self.tasks()}
        return states if all(state in RESTING for state in states.values()) else None

    def scale(self, replicas):
        self.swarm.docker("service", "scale", "--detach", f"web={replicas}")

    def crash(self, count):
        running = [task for task in self.tasks() if task["Status"]["State"] == "running"]
        victims = sorted(running, key=lambda task: -task["Slot"])[:count]
        for task in victims:
            self.swarm.docker("kill", task["Status"]["ContainerStatus"]["ContainerID"])
        ids = {task["ID"] for task in victims}
        wait_until(
            lambda: not ids & {one["ID"] for one in self.tasks() if one["DesiredState"] == "running"}, "the crash"
        )

    def update(self, number):
        self.swarm.docker("service", "update", "--detach", "--no-resolve-image", f"--env-add=VERSION={number}", "web")

    def rollback(self, _):
        if "PreviousSpec" in self.service():
            self.swarm.docker("service", "rollback", "--detach", "web")

    def step(self, action, number):
        self.steps.append((action, number))
        getattr(self, action)(number)
        self.settle()
        self.check()

    def check(self):
        counts = self.service()["ServiceStatus"]
        running, wanted = counts["RunningTasks"], counts["DesiredTasks"]
        (row,) = self.shell("service ls --format json").json
        assert row["Replicas"] == f"{running}/{wanted}", self.steps
        ((service, own, standing),) = trio.run(self._standings)
        trouble = diagnose_service(service, own, standing, time.time())
        assert (standing.serving_count, standing.wanted, len(standing.failures)) == (
            running,
            wanted,
            wanted - running,
        ), self.steps
        assert bool(standing.failures) <= bool(trouble), self.steps
        if running == wanted:
            assert trouble is None or trouble.kind in self._possible_troubles(), (trouble, self.steps)

    def _possible_troubles(self):
        """Yield the troubles that Docker's counts do not show: a paused update, or a crash loop in the remaining
        slots.
        """
        tasks = self.tasks()
        slots = {task["Slot"] for task in tasks if task["DesiredState"] == "running"}
        if sum(task["Status"]["State"] == "failed" and task["Slot"] in slots for task in tasks) >= EXITS_MIN:
            yield TroubleKind.CRASHING
        if self.service().get("UpdateStatus", {}).get("State", "").endswith("paused"):
            yield TroubleKind.PAUSED

    async def _standings(self):
        async with connect(self.swarm.context) as swarm:
            snapshot = await swarm.snapshot()
        verdicts = judge_services(snapshot.services, snapshot.tasks, snapshot.nodes)
        return [(verdict.service, verdict.tasks, verdict.convergence) for verdict in verdicts]

    def run(self, seed, length):
        choices = random.Random(seed)
        for _ in range(length):
            action = choices.choice(["scale", "scale", "crash", "crash", "update", "rollback"])
            self.step(action, choices.randint(int(action == "crash"), REPLICAS_MAX))


@pytest.mark.slow
def test_a_service_that_is_scaled_down_after_crashes_is_healthy(one_node_swarm, monkeypatch):
    sequence = Sequence(one_node_swarm, "always", monkeypatch)
    sequence.step("crash", 3)
    for replicas in (1, 2, 0):
        sequence.shell(f"--write service scale web={replicas}")
        sequence.settle()
        sequence.check()


@pytest.mark.release
@pytest.mark.slow
def test_our_state_agrees_with_docker_after_a_short_random_sequence(one_node_swarm, monkeypatch):
    Sequence(one_node_swarm, "limited", monkeypatch).run(seed=40, length=6)


@pytest.mark.parametrize("policy", POLICIES)
@pytest.mark.parametrize(
    "seed",  # `.ci/run` tries only one policy
    [pytest.param(seed, marks=pytest.mark.release if seed == 1 else pytest.mark.soak) for seed in SEEDS],
)
def test_our_state_agrees_with_docker_after_a_long_random_sequence(one_node_swarm, monkeypatch, policy, seed):
    Sequence(one_node_swarm, policy, monkeypatch).run(seed, length=20)


@pytest.mark.slow
def test_jobs_are_counted_as_docker_counts_them(one_node_swarm, monkeypatch):
    swarm = one_node_swarm
    swarm.create_service("all", "--mode=replicated-job", "--replicas=2", command="true")
    swarm.create_service("some", "--mode=replicated-job", "--replicas=2", "--max-concurrent=1", command="true")
    swarm.create_service("each", "--mode=global-job", command="true")

    def dockers():
        return swarm.docker("service", "ls", "--format={{.Replicas}}").splitlines()

    wait_until(
        lambda: [line.partition(" ")[2] for line in dockers()] == [f"({n}/{n} completed)" for n in (2, 1, 2)],
        "the jobs",
    )
    assert [row["Replicas"] for row in Shell(swarm.context, monkeypatch)("service ls --format json").json] == dockers()
