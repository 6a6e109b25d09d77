"""The faults that strike the cluster and the programs. Each ends before the next begins."""

import random

import trio

from tests.system.virtual.coordination.observations import Observations
from tests.system.virtual.coordination.programs import Program
from tests.system.virtual.processes import Process
from tests.system.virtual.world import World

MANAGERS = ("n1", "n2", "n3")
WORKERS = ("n4", "n5")
DURATIONS_S = (0.5, 3, 5, 8, 12)  # on both sides of a lock's grace period, its lease and a write's timeout


class Faults:
    def __init__(self, world: World, programs: dict[Program, Process], chance: random.Random) -> None:
        self._world = world
        self._programs = programs
        self._chance = chance

    async def inject_one(self) -> None:
        faults = {self._fail_managers: 3, self._partition: 3, self._cut: 2, self._pause_program: 2, self._restart: 1}
        (fault,) = self._chance.choices(list(faults), list(faults.values()))
        await fault(self._chance.choice(DURATIONS_S))

    async def _heal_after(self, duration_s: float) -> None:
        await trio.sleep(duration_s)
        await self._world.must("heal")

    def _some(self, nodes: tuple[str, ...]) -> str:
        return " ".join(self._chance.sample(nodes, self._chance.randint(1, 2)))

    async def _fail_managers(self, duration_s: float) -> None:
        verb = self._chance.choice(["kill", "pause"])
        await self._world.must(f"{verb} --yes {self._some(MANAGERS)}")
        await self._heal_after(duration_s)

    async def _partition(self, duration_s: float) -> None:
        await self._world.must(f"partition --yes {self._some(MANAGERS + WORKERS)}")
        await self._heal_after(duration_s)

    async def _cut(self, duration_s: float) -> None:
        """Let a worker's requests arrive, but drop the answers."""
        worker = self._chance.choice(WORKERS)
        for manager in MANAGERS:
            await self._world.must(f"cut --yes --one-way {manager} {worker}")
        await self._heal_after(duration_s)

    async def _pause_program(self, duration_s: float) -> None:
        program, process = self._chance.choice(list(self._programs.items()))
        self._world.history.append((trio.current_time(), f"# {program.name} is paused for {duration_s} s"))
        process.pause()
        await trio.sleep(duration_s)
        program.paused_s += duration_s
        process.resume()

    async def _restart(self, duration_s: float) -> None:
        await self._world.must("down")
        await trio.sleep(duration_s)
        await self._world.must("up -d")

    async def force_recovery(self, seen: Observations) -> None:
        """Recover the cluster from a manager that has missed the latest writes."""
        world = self._world
        survivor, *others = self._chance.sample(MANAGERS, len(MANAGERS))
        await world.must(f"partition --yes {survivor}")
        await trio.sleep(self._chance.choice(DURATIONS_S))
        first_lost = world.nodes[survivor].store.index + 1
        stores = [world.nodes[name].store for name in others]
        await world.must(f"kill --yes {' '.join(others)}")
        seen.forgotten = range(first_lost, max(store.index for store in stores) + 1)
        await world.must("swarm init --force-new-cluster --force --yes")
        await world.must_fail("heal")  # it ends the partition, but cannot start the excluded managers
