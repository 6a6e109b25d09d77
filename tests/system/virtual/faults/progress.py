"""Runs a case, and checks the cluster's promises while its faults last and after `heal`.

- If some manager reaches a majority, there is a leader within a few election timeouts.
- A node is marked down or loses a task only if it was killed, or was paused or cut off while a leader had a majority.
  So tasks outlast a lost quorum and its return.
- The tasks of such a node run elsewhere within the restart delay and the node timeout, which a new leader doubles.
- A client that reaches the leader through some manager can write, read and watch, and keeps its lock.
- In the end all managers have the same state, with every acknowledged write.
"""

import random
from collections.abc import Callable
from typing import NamedTuple

import trio

from swarmtui.objects.events import Event
from swarmtui.objects.records import Node
from swarmtui.objects.states import NodeState
from swarmtui.project.timing_profiles import PROFILES
from tests.system.virtual.faults.cases import ONE_WAY, Case, followers_of, workers_of
from tests.system.virtual.faults.clients import BusyClient
from tests.system.virtual.faults.reach import Reach
from tests.system.virtual.world import World, simulate

ELECTION_TIMEOUTS = 5  # one for a leader to step down, and two rounds of up to two each
MARGIN_S = 0.5  # for the messages and writes that follow a timeout
PROJECT = "services: {web: {command: sleep infinity, restart: always, deploy: {replicas: %d}}}"


class Period(NamedTuple):
    """A time in which the faults and the leader stay the same. `leader` is "" if it has no majority."""

    since: float
    reach: Reach
    leader: str

    def serves(self, node: str) -> bool:
        """Whether a client on this node, or the administrator for "", can reach the leader."""
        return bool(self.leader) and node in {"", *self.reach.served_by(self.leader)}

    @property
    def failed_nodes(self) -> frozenset[str]:
        if not self.leader:
            return self.reach.dead
        return self.reach.nodes - self.reach.served_by(self.leader)


def check(case: Case, show: Callable[[World], None] = lambda world: None) -> None:
    """Raise an error that says how to repeat the case, if it breaks a promise."""

    async def scenario(world: World) -> None:
        try:
            await _Run(world, case).run()
        finally:
            show(world)

    try:
        simulate(scenario, case.seed)
    except Exception as error:
        error.add_note(f"repeat it with: python -m tests.system.virtual {case}")
        raise


class _Run:
    def __init__(self, world: World, case: Case) -> None:
        self._world = world
        self._case = case
        self._profile = PROFILES[case.timing]
        self._replicas = case.managers + case.workers
        self._periods: list[Period] = []
        self._marked_down: dict[str, str] = {}  # the first reason, by node

    async def run(self) -> None:
        await self._start_cluster()
        await self._start_clients()
        for step in self._case.steps:
            await self._take(step)
        await self._wait_out_timeouts()
        self._check_untouched_nodes()
        had_leader = bool(self._now.leader)
        if had_leader:
            self._check_replacements()
            await self._check_clients()
        await self._take("heal")
        if not had_leader:
            await self._wait_out_timeouts()
        await self._wait_until_whole()
        self._check_untouched_nodes()
        await self._check_stores()

    # ---- acting ----

    async def _start_cluster(self) -> None:
        world, case = self._world, self._case
        world.write("compose.yaml", PROJECT % self._replicas)
        await world.must(f"up -d --managers {case.managers} --workers {case.workers} --timing {case.timing}")
        if case.first:
            await world.must(case.first)
            await self._wait_until_whole()
        followers = [name for name, node in sorted(world.nodes.items()) if node.store and name != world.leader]
        workers = [name for name, node in sorted(world.nodes.items()) if not node.store]
        random.shuffle(followers)
        roles = ["L", *followers_of(case.managers), *workers_of(case.workers)]
        self._names = dict(zip(roles, [world.leader, *followers, *workers], strict=True))
        self._tasks_before = world.running()
        self._begin_period(Reach(frozenset([world.leader, *followers]), frozenset(workers)))
        world.listeners.append(self._on_event)

    async def _start_clients(self) -> None:
        world = self._world
        interval_s = self._profile.agent_heartbeat_s
        self._clients = [BusyClient("", world.cluster_directory, interval_s)]
        for worker in sorted(self._now.reach.workers)[:2]:
            self._clients.append(BusyClient(worker, world.task_credentials(worker), interval_s))
        self._client_processes = [world.start_process(client.name, client.run) for client in self._clients]
        await world.until(lambda: all(client.acknowledged for client in self._clients), 5, "the first writes")
        await trio.sleep(random.uniform(0, interval_s))  # so that a fault strikes at any phase of the heartbeats

    async def _take(self, step: str) -> None:
        verb, *words = [self._names.get(word, word) for word in step.split()]
        if verb == "wait":
            await trio.sleep(float(words[0]))
            return
        if verb in ("kill", "pause"):
            words = [name for name in words if self._world.nodes[name].process.is_alive]
            if not words:
                return
        line = " ".join([verb, *words])
        reach = self._now.reach.after(line)
        if verb != "heal":
            self._begin_period(reach)
        await self._world.must(line if verb == "heal" else f"{line} --yes")
        self._begin_period(reach)

    # ---- observing ----

    @property
    def _now(self) -> Period:
        return self._periods[-1]

    def _leader_under(self, reach: Reach) -> str:
        leader = self._world.leader
        return leader if reach.can_lead(leader) else ""

    def _begin_period(self, reach: Reach) -> None:
        self._periods.append(Period(trio.current_time(), reach, self._leader_under(reach)))

    def _on_event(self, event: Event) -> None:
        if self._leader_under(self._now.reach) != self._now.leader:
            self._begin_period(self._now.reach)
        if event.kind == Node.TABLE and (store := self._world.nodes[event.node].store):
            for node in store.all(Node):
                if node.status.state is NodeState.DOWN:
                    self._marked_down.setdefault(node.name, node.status.message)

    def _periods_between(self, began: float, ended: float) -> list[Period]:
        earlier = [period for period in self._periods if period.since <= began]
        return [earlier[-1], *(period for period in self._periods if began < period.since <= ended)]

    # ---- waiting ----

    @property
    def _election_s(self) -> float:
        return ELECTION_TIMEOUTS * self._profile.raft.election_timeout_s + MARGIN_S

    async def _wait_out_timeouts(self) -> None:
        """Wait for a leader, if there can be one, and then for as long as it may take to replace a node's tasks."""
        if self._now.reach.has_quorum:
            await self._world.until(lambda: self._now.leader, self._election_s, "a leader")
        settled = self._now
        timeouts = 1 if all(period.leader == settled.leader for period in self._periods) else 2
        if any(step.startswith(ONE_WAY) for step in self._case.steps):
            timeouts += 1  # the leader may still hear a node that no longer hears it, until the node gives up
        await trio.sleep(timeouts * self._profile.node_timeout_s + self._profile.restart_delay_after_death_s + MARGIN_S)
        if self._now is not settled:  # an election had begun before the last step
            assert self._now.since < settled.since + self._election_s, "the leader changed without a new fault"
            await self._wait_out_timeouts()

    async def _wait_until_whole(self) -> None:
        world = self._world

        def is_whole() -> bool:
            if not world.leader or len(world.running()) != self._replicas:
                return False
            return all(node.status.state is NodeState.READY for node in world.store.all(Node))

        await world.until(is_whole, self._election_s + self._profile.node_timeout_s, "all nodes and tasks")

    # ---- checking ----

    def _check_untouched_nodes(self) -> None:
        touched = {name for period in self._periods for name in period.failed_nodes}
        for name, reason in self._marked_down.items():
            assert name in touched, f"{name} was marked down although it had not failed: {reason}"
        for task in self._tasks_before:
            assert task.process.is_alive or task.node in touched, f"{task} ended although its node had not failed"
        if not touched:
            assert self._world.tasks[-1] in self._tasks_before, f"{self._world.tasks[-1]} started without a need"

    def _check_replacements(self) -> None:
        failed = self._now.failed_nodes
        for node in self._world.store.all(Node):
            expected = NodeState.DOWN if node.name in failed else NodeState.READY
            assert node.status.state is expected, f"{node.name} is {node.status.state} instead of {expected}"
        working = [task for task in self._world.running() if task.node not in failed]
        assert len(working) == self._replicas, f"{len(working)} of {self._replicas} tasks run on working nodes"

    async def _check_clients(self) -> None:
        for client in self._clients:
            if self._now.serves(client.node):
                await self._check_served_client(client)
            for failure in client.failures:
                periods = self._periods_between(failure.began, failure.ended)
                assert not all(period.serves(client.node) for period in periods), failure.text
            if self._must_keep_lock(client):
                assert not client.lock_error, f"{client.name} lost its lock: {client.lock_error}"

    async def _check_served_client(self, client: BusyClient) -> None:
        assert max(client.acknowledged.values()) > self._now.since, f"{client.name} has not written since the faults"
        await client.write_once_over_new_connections()
        keys = set(client.acknowledged)
        await self._world.until(lambda: keys <= client.watched, MARGIN_S, f"the watch of {client.name}")

    def _must_keep_lock(self, client: BusyClient) -> bool:
        """A lock outlasts one election, unless the quorum is lost or its holder is cut off."""
        if len({period.leader for period in self._periods} - {""}) > 2:
            return False
        if not all(period.reach.has_quorum for period in self._periods):
            return False
        return not any(client.node in period.failed_nodes for period in self._periods)

    async def _check_stores(self) -> None:
        for process in self._client_processes:
            process.kill()
        stores = [self._world.nodes[name].store for name in self._now.reach.managers]
        await self._world.until(lambda: len({store.index for store in stores}) == 1, self._election_s, "equal logs")
        assert len({store.digest() for store in stores}) == 1, "the managers' states differ"
        stored = {row.id for row in stores[0].keys()}  # noqa: SIM118  (it is no dict)
        lost = {key for client in self._clients for key in client.acknowledged} - stored
        assert not lost, f"acknowledged writes are lost: {sorted(lost)}"
