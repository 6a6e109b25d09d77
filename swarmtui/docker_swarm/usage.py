"""Measures the tasks of a swarm. Only a task's own node knows its usage, so each context is asked for its node's tasks.

A sample has the CPU time since the container started, so a percentage takes two. The engine could take both in one
call, but then answers after 1 to 2 s. Each engine is asked by itself, so a silent one delays no other.
"""

import math
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from http import HTTPStatus

import trio
from msgspec import Struct

from swarmtui.docker_swarm.client import DockerSwarm
from swarmtui.docker_swarm.engine import STATS_CONNECTIONS_MAX, SwarmEngine
from swarmtui.docker_swarm.errors import NoSwarmLeader, NotAManager, SwarmError, SwarmRefused, SwarmUnreachable
from swarmtui.docker_swarm.fields import JsonFields
from swarmtui.docker_swarm.usage_gap import UsageGap
from swarmtui.inspection.container_usage import read_usage
from swarmtui.inspection.usage import Usage
from swarmtui.objects.records import Node, Task
from swarmtui.objects.states import NodeState, TaskState
from swarmtui.util.exception_groups import open_unwrapping_nursery
from swarmtui.util.natural_order import natural_sort_key

FIRST_INTERVAL_S = 1.0  # between a task's first two samples
ANSWER_LIMIT_S = 5.0  # Engine 20.10 answers the waiting calls only once a second
RETRY_S = 10.0


class SamplingPace(Struct, frozen=True):
    """How often an engine is asked. A *round* samples its node's tasks, with at most `calls_max` calls.

    After a failure, an attempt that would log in to an ssh server waits for `login_pause_s`.
    """

    interval_s: float
    login_pause_s: float
    calls_max: float = math.inf


class Measurement(Struct, frozen=True):
    """A task's latest sample, and its CPU usage since the sample before, where 100 is one core."""

    usage: Usage
    cpu_percent: float


def has_container(task: Task) -> bool:
    return task.status.state in (TaskState.STARTING, TaskState.RUNNING) and bool(task.status.container_id)


def choose_round(tasks: Iterable[Task], asked_in: Mapping[str, int], calls_max: float) -> list[Task]:
    """Return the tasks that have waited longest. `asked_in` has each task's last round; a new task takes two calls."""
    chosen = []
    calls = 0
    for task in sorted(tasks, key=lambda task: asked_in.get(task.id, 0)):
        calls += 1 if task.id in asked_in else 2
        if calls > calls_max:
            break
        chosen.append(task)
    return chosen


class UsageSampler:
    """Keeps the `measurements` of the tasks that were given to `watch`. It raises no SwarmError."""

    def __init__(self, swarm: DockerSwarm, pace: SamplingPace) -> None:
        self._swarm = swarm
        self._samplers = [_EngineSampler(engine, pace) for engine in swarm.engines]
        self._tasks: Sequence[Task] = ()
        self._tasks_changed = trio.Event()

    @property
    def measurements(self) -> dict[str, Measurement]:
        """The latest figures, by task ID. A task that could not be measured is left out."""
        return {id: found for sampler in self._samplers for id, found in sampler.measurements.items()}

    def watch(self, tasks: Iterable[Task]) -> None:
        """Measure these tasks from the next round on."""
        watched = list(filter(has_container, tasks))
        if watched != self._tasks:
            self._tasks = watched
            self._tasks_changed.set()
            self._tasks_changed = trio.Event()

    async def measure_once(self) -> None:
        async with open_unwrapping_nursery() as nursery:
            for sampler in self._samplers:
                if self._has_work(sampler):
                    nursery.start_soon(sampler.run_round, self._tasks)

    async def run(self, on_round: Callable[[], object] = lambda: None) -> None:
        """Measure until cancelled, and call `on_round` whenever one engine's round has ended."""

        async def follow(sampler: _EngineSampler) -> None:
            while True:
                await sampler.wait_until_due()
                while not self._has_work(sampler):
                    await self._tasks_changed.wait()
                await sampler.run_round(self._tasks)
                on_round()

        async with open_unwrapping_nursery() as nursery:
            for sampler in self._samplers:
                nursery.start_soon(follow, sampler)

    def find_gaps(self, nodes: Iterable[Node]) -> Iterator[UsageGap]:
        """Say why the watched tasks on some of the nodes cannot be measured."""
        node_ids = {task.node_id for task in self._tasks}
        failures = {sampler.node_id: sampler.failure for sampler in self._samplers}
        unnamed = []
        for node in sorted(nodes, key=lambda node: natural_sort_key(node.name)):
            if node.id not in node_ids or failures.get(node.id) == "":
                continue
            if node.status.state is NodeState.DOWN:
                yield UsageGap((node.name,), f"no figures for {node.name}, which is down")
            elif node.id in failures:
                yield UsageGap((node.name,), f"no figures for {node.name}: {failures[node.id]}")
            else:
                unnamed.append(node.name)
        if unnamed:
            yield UsageGap(tuple(unnamed), f"some tasks have no figures; {self._swarm.advise_contexts(unnamed)}")

    def _has_work(self, sampler: _EngineSampler) -> bool:
        node_ids = {task.node_id for task in self._tasks}
        if sampler.node_id:
            return sampler.node_id in node_ids or bool(sampler.measurements)
        return bool(node_ids - {other.node_id for other in self._samplers})  # it may lead to one of those


class _EngineSampler:
    """Measures the tasks of one engine's node. `failure` says why the last round has failed, or is ""."""

    def __init__(self, engine: SwarmEngine, pace: SamplingPace) -> None:
        self.measurements: dict[str, Measurement] = {}
        self.failure = ""
        self._engine = engine
        self._pace = pace
        self._samples: dict[str, Usage] = {}
        self._round = 0
        self._asked_in: dict[str, int] = {}
        self._ended_at = -math.inf  # of the last round

    @property
    def node_id(self) -> str:
        return self._engine.info.node_id

    async def wait_until_due(self) -> None:
        await trio.sleep_until(self._ended_at + self._pace.interval_s)
        if not self.failure:
            return
        await trio.sleep_until(self._ended_at + RETRY_S)
        login_at = self._ended_at + self._pace.login_pause_s
        while self._engine.dialer.needs_login and trio.current_time() < login_at:  # noqa: ASYNC110  (ssh gives no signal)
            await trio.sleep(RETRY_S)
        if self._engine.dialer.shared_logins:
            with suppress(SwarmError):
                await self._engine.ping(skips_queue=True)  # this ends a login that has died unnoticed

    async def run_round(self, tasks: Sequence[Task]) -> None:
        try:
            if not self.node_id:
                await self._identify()
            await self._measure([task for task in tasks if task.node_id == self.node_id])
            self.failure = ""
        except SwarmError as error:
            self.failure = str(error)
            self._keep_only(())
        self._ended_at = trio.current_time()

    async def _identify(self) -> None:
        with trio.move_on_after(ANSWER_LIMIT_S), suppress(NotAManager, NoSwarmLeader):
            await self._engine.fetch_cluster(skips_queue=True)
        if not self.node_id:
            raise SwarmUnreachable(f"{self._engine.context} has not said which node it is")

    async def _measure(self, tasks: Sequence[Task]) -> None:
        self._keep_only(tasks)
        chosen = choose_round(tasks, self._asked_in, self._pace.calls_max)
        new_tasks = [task for task in chosen if task.id not in self._asked_in]
        self._round += 1
        self._asked_in |= {task.id: self._round for task in chosen}
        await self._sample_each(chosen)
        if new_tasks:
            await trio.sleep(FIRST_INTERVAL_S)
            await self._sample_each(new_tasks)

    def _keep_only(self, tasks: Iterable[Task]) -> None:
        for id in self._asked_in.keys() - {task.id for task in tasks}:
            del self._asked_in[id]
            self._forget(id)

    def _forget(self, task_id: str) -> None:
        self._samples.pop(task_id, None)
        self.measurements.pop(task_id, None)

    async def _sample_each(self, tasks: Sequence[Task]) -> None:
        waiting = iter(tasks)

        async def sample_waiting() -> None:
            for task in waiting:
                await self._sample(task)

        # Without a shared login, each connection would be a login of its own.
        connections = 1 if self._engine.dialer.needs_login else STATS_CONNECTIONS_MAX
        async with open_unwrapping_nursery() as nursery:
            for _ in range(connections):
                nursery.start_soon(sample_waiting)

    async def _sample(self, task: Task) -> None:
        sample = await self._fetch_sample(task.status.container_id)
        if sample is None:
            self._forget(task.id)
            return
        if earlier := self._samples.get(task.id):
            self.measurements[task.id] = Measurement(sample, sample.cpu_percent(earlier))
        self._samples[task.id] = sample

    async def _fetch_sample(self, container_id: str) -> Usage | None:
        """Return None if the container has ended, or the engine cannot measure it. Docker then reports zeros."""
        with trio.move_on_after(ANSWER_LIMIT_S):
            try:
                stats = JsonFields(await self._engine.container_stats(container_id))
            except SwarmRefused as error:
                if error.status in (HTTPStatus.NOT_FOUND, HTTPStatus.CONFLICT):
                    return None
                raise
            usage = read_usage(stats.json, stats.time("read"))  # by the node's clock, which a slow link does not affect
            return usage if usage.cpu_s or usage.memory_bytes else None  # a kernel may account no memory
        raise SwarmUnreachable(f"{self._engine.context} does not respond")
