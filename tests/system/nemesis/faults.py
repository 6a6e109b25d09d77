"""The nemesis: injects random faults into a real cluster, and heals each after a while."""

import random
from collections import Counter
from collections.abc import Awaitable, Callable, Sequence
from itertools import combinations

import trio

import swarmtui
from swarmtui.client.errors import ClientError, Refused
from swarmtui.objects.states import NodeRole
from tests.system.nemesis.machine import Machine

FAULT_S = (1.0, 4.0)  # how long a fault lasts
PAUSE_S = (0.5, 2.5)  # the pause between faults
SECOND_FAULT_SHARE = 0.25  # the share of faults that a second one overlaps
ROLE_S = 6.0  # how long to wait for a role change, which then continues in the background
JOINED_MAX = 2  # additional managers at any one time
SLOW_MS = (20.0, 150.0)
LOSS = (0.05, 0.3)

Log = Callable[[str], None]


class Nemesis:
    """Injects faults through the host, as a user would, and through the `Machine`. `done` counts them by name."""

    def __init__(
        self, cluster: swarmtui.Cluster, machine: Machine, rng: random.Random, log: Log, only: Sequence[str] = ()
    ) -> None:
        self.cluster = cluster
        self.machine = machine
        self.host = cluster.host
        self.rng = rng
        self.log = log
        self.names = sorted(node.name for node in cluster.manifest.managers)
        self.done: Counter[str] = Counter()
        self.demoted: set[str] = set()  # managers that must be promoted again
        self.joined: list[str] = []  # additional managers, which may be removed permanently
        self.leaving: set[str] = set()  # additional managers that are being removed
        self.newcomers = 0  # how many managers have joined so far
        kinds: tuple[tuple[int, str, Callable[[], Awaitable[None]]], ...] = (
            (4, "kill the leader", self._kill_leader),
            (2, "kill a minority", self._kill_minority),
            (1, "kill a majority", self._kill_majority),
            (1, "kill all", self._kill_all),
            (1, "restart one", self._restart_one),
            (3, "pause the leader", self._pause_leader),
            (2, "pause some", self._pause_some),
            (3, "halves", self._halves),
            (2, "ring", self._ring),
            (3, "one way", self._one_way),
            (3, "leader alone", self._leader_alone),
            (2, "slow links", self._slow),
            (2, "lossy links", self._lossy),
            (3, "demote one", self._demote),
            (4, "join one", self._join),
            (3, "remove one", self._remove),
            *(kind for kind in self._machine_kinds() if kind[1] in machine.available_faults),
        )
        self.kinds = [kind for kind in kinds if not only or kind[1] in only]

    def _machine_kinds(self) -> tuple[tuple[int, str, Callable[[], Awaitable[None]]], ...]:
        return (
            (5, "clock", self._set_clock),
            (3, "processes", self._refuse_processes),
            (4, "open files", self._limit_open_files),
            (4, "disk", self._fill_disk),
        )

    async def run(self, until: trio.Event) -> None:
        """Inject faults until `until` is set, then heal the cluster."""
        try:
            while not until.is_set():
                await self._round()
                await trio.sleep(self.rng.uniform(*PAUSE_S))
        finally:
            with trio.CancelScope(shield=True):
                await self._heal()

    async def _heal(self) -> None:
        """Repair the machine first, because restarting nodes depends on it."""
        await trio.to_thread.run_sync(self.machine.repair)
        await self._try_command("heal", self.host.heal())

    async def _round(self) -> None:
        await self._inject_fault()
        await trio.sleep(self.rng.uniform(*FAULT_S))
        if self.rng.random() < SECOND_FAULT_SHARE:
            await self._inject_fault()
            await trio.sleep(self.rng.uniform(*FAULT_S))
        await self._heal()
        for name in sorted(self.demoted):
            await self.promote(name)

    async def _inject_fault(self) -> None:
        weights = [weight for weight, _, _ in self.kinds]
        _, name, inject = self.rng.choices(self.kinds, weights)[0]
        self.done[name] += 1
        self.log(name)
        await inject()

    async def _try_command(self, what: str, order: Awaitable[object]) -> None:
        """Await a command, and only log its failure, because the host may be slow on a busy machine."""
        try:
            await order
        except ClientError as error:
            self.log(f"{what}: {error}")

    async def leader(self) -> str:
        """Return the leader's name, or a random manager's if there is no leader."""
        with trio.move_on_after(2.0):
            try:
                status = await self.cluster.status()
            except ClientError:
                status = None
            if status is not None and status.leader:
                return status.leader
        return self.rng.choice(self.names)

    def _sample_managers(self, least: int, most: int) -> list[str]:
        return self.rng.sample(self.names, self.rng.randint(least, most))

    # ---- power ----

    async def _power(self, action: str, names: Sequence[str]) -> None:
        async with trio.open_nursery() as nursery:
            for name in names:
                nursery.start_soon(self._try_command, f"{action} {name}", self.host.power(name, action))

    async def _kill_leader(self) -> None:
        await self._power("kill", [await self.leader()])

    async def _kill_minority(self) -> None:
        await self._power("kill", self._sample_managers(1, (len(self.names) - 1) // 2))

    async def _kill_majority(self) -> None:
        await self._power("kill", self._sample_managers(len(self.names) // 2 + 1, len(self.names) - 1))

    async def _kill_all(self) -> None:
        await self._power("kill", self.names)

    async def _restart_one(self) -> None:
        await self._power("restart", self._sample_managers(1, 1))

    async def _pause_leader(self) -> None:
        await self._power("pause", [await self.leader()])

    async def _pause_some(self) -> None:
        await self._power("pause", self._sample_managers(1, 3))

    # ---- the machine ----

    async def _set_clock(self) -> None:
        self.log(f"  by {self.machine.set_clock(self.rng)}")

    async def _refuse_processes(self) -> None:
        self.machine.refuse_processes()

    async def _limit_open_files(self) -> None:
        """Exhaust the descriptors of some managers and, half of the time, of the host."""
        names, host_too = self._sample_managers(1, len(self.names)), self.rng.random() < 0.5
        try:
            report = await self.host.report()
        except ClientError as error:
            self.log(f"open files: {error}")
            return
        pids = [node.pid for node in report.nodes if node.pid and node.name in names]
        self.machine.limit_open_files([*pids, *([report.pid] if host_too else [])])

    async def _fill_disk(self) -> None:
        await trio.to_thread.run_sync(self.machine.fill_disk)

    # ---- members ----

    async def _demote(self) -> None:
        """Demote a manager. The request may be refused for lack of a quorum."""
        name = await self.leader() if self.rng.random() < 0.5 else self.rng.choice(self.names)
        self.demoted.add(name)
        await self._try_command(f"demote {name}", self.cluster.nodes.demote(name, timeout_s=ROLE_S))

    async def promote(self, name: str) -> bool:
        """Promote a node, and return whether it is a voter again."""
        try:
            await self.cluster.nodes.promote(name, timeout_s=ROLE_S)
        except ClientError as error:
            self.log(f"promote {name}: {error}")
            return False
        self.demoted.discard(name)
        return True

    async def _join(self) -> None:
        """Add a manager, which keeps catching up in the background after the timeout."""
        if len(self.joined) >= JOINED_MAX:
            await self._remove()
            return
        self.newcomers += 1
        name = f"late{self.newcomers}"
        self.joined.append(name)
        await self._try_command(
            f"join {name}", self.cluster.nodes.join(name=name, role=NodeRole.MANAGER, timeout_s=ROLE_S)
        )
        if self.cluster.manifest.node(name) is not None:
            self.names.append(name)

    async def _remove(self) -> None:
        """Remove an additional manager: gracefully, or by force after killing it."""
        if not self.joined:
            await self._join()
            return
        name = self.rng.choice(self.joined)
        self.leaving.add(name)
        by_force = self.rng.random() < 0.5
        if by_force:
            await self._power("kill", [name])
        await self.remove(name, by_force=by_force)

    async def remove(self, name: str, *, by_force: bool = False) -> None:
        """Demote, stop and remove a node, continuing an earlier attempt if there was one."""
        nodes = self.cluster.nodes
        try:
            if not by_force and name in {node.name for node in await nodes.list()}:
                await nodes.demote(name, timeout_s=ROLE_S)
                await self.host.power(name, "stop")
            await nodes.remove(name, force=True, timeout_s=ROLE_S)
        except ClientError as error:
            if not (isinstance(error, Refused) and error.rule == "absent"):
                self.log(f"rm {name}: {error}")
                return
        self.leaving.discard(name)
        for names in (self.joined, self.names):
            if name in names:
                names.remove(name)

    async def restore(self) -> object:
        """Finish the pending promotions and removals. Return True, or the names of the nodes that are still pending."""
        for name in sorted(self.demoted):
            await self.promote(name)
        for name in sorted(self.leaving):
            await self.remove(name)
        missing = sorted(self.demoted | self.leaving)
        return missing if missing else True

    # ---- links ----

    async def _halves(self) -> None:
        some = self._sample_managers(1, len(self.names) - 1)
        rest = [name for name in self.names if name not in some]
        await self._try_command("partition", self.host.partition([some, rest]))

    async def _leader_alone(self) -> None:
        leader = await self.leader()
        rest = [name for name in self.names if name != leader]
        await self._try_command("partition", self.host.partition([[leader], rest]))

    async def _ring(self) -> None:
        """Cut links so that each manager reaches a different majority."""
        ring = self._sample_managers(len(self.names), len(self.names))
        reach = len(ring) // 2 // 2  # neighbours on each side
        for (at, one), (other_at, other) in combinations(enumerate(ring), 2):
            apart = min(other_at - at, len(ring) - (other_at - at))
            if apart > reach:
                await self._try_command("cut", self.host.link(one, other, cut=True))

    async def _one_way(self) -> None:
        """Cut one node's links in one direction. The worst case is a leader that can send but not receive."""
        one = await self.leader() if self.rng.random() < 0.6 else self.rng.choice(self.names)
        outward = self.rng.random() < 0.4
        for other in self.names:
            if other != one:
                source, target = (one, other) if outward else (other, one)
                await self._try_command("cut", self.host.link(source, target, one_way=True, cut=True))

    async def _slow(self) -> None:
        delay_ms = self.rng.uniform(*SLOW_MS)
        for one, other in self._pairs():
            await self._try_command("link", self.host.link(one, other, delay_ms=delay_ms, jitter_ms=delay_ms / 2))

    async def _lossy(self) -> None:
        loss = self.rng.uniform(*LOSS)
        for one, other in self._pairs():
            await self._try_command("link", self.host.link(one, other, loss=loss))

    def _pairs(self) -> list[tuple[str, str]]:
        """Return the links of one random node, or all links."""
        one = self.rng.choice(self.names)
        everybody = self.rng.random() < 0.5
        return [pair for pair in combinations(self.names, 2) if everybody or one in pair]
