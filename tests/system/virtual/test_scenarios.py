"""Runs the files in `scenarios/`. Each has commands, then `----`, then all their effects, then an empty line.

The effects are a failed command's exit code, and what has changed in the leadership, in the nodes' records and among
the tasks' actual processes. They name no choice that depends on the seed, so every scenario holds for every seed.
Besides swarmtui's commands there are:

    wait SECONDS
    lead NODE           makes that node the leader
    crash SERVICE       ends its processes, as if they had failed by themselves
    where SERVICE       adds the node of each of its processes to the effects
    show COMMAND        adds the command's output, or its error, to the effects
    on NODE COMMAND     is like `show`, but runs the command as a task of that node, so that the node's faults apply

The programs are `sleep`, `true`, `false` and `sh stubborn.sh`, which only SIGKILL ends. `scenarios/swarmkit/` has the
behaviours that swarmkit's tests check, and no other test of ours.
"""

import re
import signal
from collections import Counter
from pathlib import Path

import pytest
import trio

from swarmtui.client.discovery import CLUSTER_VARIABLE
from swarmtui.interpreter.grammar import UsageProblem
from swarmtui.objects.records import Node
from tests.system.virtual.tasks import TaskProcess
from tests.system.virtual.world import World, simulate

SCENARIOS = sorted(Path(__file__).with_name("scenarios").rglob("*.txt"))
QUICK = ("dead_nodes", "lost_quorum", "leadership_transfer", "spread")  # the others are slow tests
CASES = [pytest.param(path, id=path.stem, marks=() if path.stem in QUICK else pytest.mark.slow) for path in SCENARIOS]
SEEDS = [1, *(pytest.param(seed, marks=pytest.mark.soak) for seed in range(2, 11))]
ID = re.compile(r"\b[a-z0-9]{25}\b")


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


async def ignore_signals(task: TaskProcess) -> None:
    task.ignores_signals = True
    await trio.sleep_forever()


async def show(world: World, line: str, **options) -> list[str]:
    try:
        result = await world.run(line, **options)
    except UsageProblem as error:
        return [f"usage: {str(error).partition('. See ')[0]}"]
    if result.code:
        problem = result.error.splitlines()[-1].removeprefix("swarmtui: ")
        return [f"exit {result.code}: {ID.sub('ID', problem)}"]
    return [line.rstrip() for line in result.out.splitlines()]


async def carry_out(world: World, line: str) -> list[str]:
    match line.split():
        case ["#", *_]:
            pass
        case ["wait", seconds]:
            await trio.sleep(float(seconds))
        case ["lead", node]:
            await world.lead(node)
        case ["crash", service]:
            for task in world.running(service):
                task.process.kill(signal.SIGSEGV)
        case ["where", service]:
            nodes = sorted(task.node for task in world.running(service))
            return [f"{service} runs on {' '.join(nodes) or 'no node'}"]
        case ["show", *_]:
            return await show(world, line.removeprefix("show "))
        case ["on", node, *_]:
            environment = {CLUSTER_VARIABLE: str(world.task_credentials(node))}
            return await show(world, line.removeprefix(f"on {node} "), environment=environment)
        case _:
            if code := (await world.run(line)).code:
                return [f"exit {code}"]
    return []


@pytest.mark.parametrize("seed", SEEDS)
@pytest.mark.parametrize("path", CASES)
def test_a_scenario_has_exactly_the_expected_effects(path, seed):
    async def scenario(world):
        world.write("cluster.toml", "[cluster]\n")
        world.programs["stubborn.sh"] = ignore_signals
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
