"""Runs the files in `scenarios/`. Each has commands, then `----`, then all their effects, then an empty line.

Besides swarmtui's commands there are `wait SECONDS`, and `lead NODE`, which makes that node the leader. The effects are
a failed command's exit code, and what has changed in the leadership, in the nodes' records and among the tasks' actual
processes. They name no choice that depends on the seed, so every scenario holds for every seed.
"""

from __future__ import annotations

from collections import Counter
from pathlib import Path

import pytest
import trio

from swarmtui.objects.records import Node
from tests.virtual.world import World, simulate

pytestmark = pytest.mark.slow

SCENARIOS = sorted(Path(__file__).with_name("scenarios").glob("*.txt"))
SEEDS = [1, *(pytest.param(seed, marks=pytest.mark.soak) for seed in range(2, 11))]


class Effects:
    """Tells what has changed since it was last asked."""

    def __init__(self, world: World) -> None:
        self._world = world
        self._leader = ""
        self._records: dict[str, tuple[str, ...]] = {}
        self._running = []
        self._started = 0

    def take(self) -> list[str]:
        return [*self._on_leader(), *self._on_nodes(), *self._on_tasks()]

    def _on_leader(self) -> list[str]:
        before = self._leader
        self._leader = self._world.leader
        if self._leader == before:
            return []
        return ["new leader" if self._leader else "no leader"]

    def _on_nodes(self) -> list[str]:
        if not self._leader:
            return []
        lines = []
        for node in self._world.store.all(Node):
            record = (node.status.state, f"a {node.role}")
            before = self._records.get(node.name, record)
            lines += [f"{node.name} is {word}" for word in record if word not in before]
            self._records[node.name] = record
        return sorted(lines)

    def _on_tasks(self) -> list[str]:
        started = self._world.tasks[self._started :]
        ended = [task for task in [*self._running, *started] if not task.process.is_alive]
        self._started += len(started)
        self._running = self._world.running()
        lines = []
        for service in sorted({task.service for task in ended}):
            nodes = sorted(task.node for task in ended if task.service == service)
            lines.append(f"{service}: ended on {' '.join(nodes)}")
        counts = Counter(task.service for task in started)
        return lines + [f"{service}: {count} started" for service, count in sorted(counts.items())]


async def carry_out(world: World, line: str) -> list[str]:
    match line.split():
        case ["#", *_]:
            pass
        case ["wait", seconds]:
            await trio.sleep(float(seconds))
        case ["lead", node]:
            await world.lead(node)
        case _:
            if code := (await world.run(line)).code:
                return [f"exit {code}"]
    return []


@pytest.mark.parametrize("seed", SEEDS)
@pytest.mark.parametrize("path", SCENARIOS, ids=lambda path: path.stem)
def test_scenario(path, seed):
    async def scenario(world):
        world.write("cluster.toml", "[cluster]\n")
        effects = Effects(world)
        for block in path.read_text().split("\n\n"):
            commands, _, expected = block.partition("\n----")
            found = []
            for line in commands.splitlines():
                found += await carry_out(world, line)
            found += effects.take()
            actual = "\n".join([commands, "----", *found])
            assert found == expected.strip().splitlines(), f"{path.name} has other effects than these:\n{actual}"

    simulate(scenario, seed)
