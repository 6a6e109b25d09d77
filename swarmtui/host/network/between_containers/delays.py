"""Keeps a helper beside each container that must delay its packets (`engine.delayed_peers`)."""

from collections import defaultdict
from collections.abc import Collection, Mapping, Sequence
from contextlib import aclosing

import trio
from msgspec import Struct

from swarmtui.engine.api import Engine
from swarmtui.engine.delayed_peers import DELAY_IMAGE, Address, DelayHelper, open_delay_helper
from swarmtui.host.network.between_containers.peers import Sender
from swarmtui.host.network.between_containers.seen import Count, SeenConnections
from swarmtui.objects.faults.traffic import Delay, TrafficRule


class _RunningHelper(Struct):
    sender: Sender
    helper: DelayHelper
    scope: trio.CancelScope
    delays: Mapping[str, Delay] = {}  # by address


class Delays:
    """Keeps track of each container's delay helper. The helpers run in `run`, and end with it."""

    NAME = "delay"
    IMAGE = DELAY_IMAGE

    def __init__(self, cluster_id: str) -> None:
        self._cluster_id = cluster_id
        self._running: dict[str, _RunningHelper] = {}  # by `Container.run`
        self._nursery: trio.Nursery | None = None
        self.connections = defaultdict[Delay | None, SeenConnections](SeenConnections)  # by the delay that applied

    @property
    def is_applied(self) -> bool:
        return bool(self._running)

    async def run(self, task_status: trio.TaskStatus[None] = trio.TASK_STATUS_IGNORED) -> None:
        async with trio.open_nursery() as self._nursery:
            task_status.started()
            await trio.sleep_forever()

    def count(self, rule: TrafficRule, since: float) -> Count:
        """Count the connections across the rule that got its delay, and not that of a later rule."""
        return self.connections[rule.delay].count(rule, since)

    def keep_only(self, running: Collection[str]) -> None:
        """End the helpers of the other containers, and forget those that have ended."""
        for run, entry in list(self._running.items()):
            if run not in running or entry.helper.failure:
                self._running.pop(run).scope.cancel()

    def needs_helper(self, sender: Sender, rules: Sequence[TrafficRule]) -> bool:
        """Whether a helper must be started, because the container has packets to delay but no helper yet."""
        return sender.container.run not in self._running and bool(sender.delayed(rules))

    async def update(self, sender: Sender, rules: Sequence[TrafficRule]) -> None:
        """Start, update or end the container's helper, as the rules demand. Raises EngineAway or EngineRefused."""
        run = sender.container.run
        delays = sender.delayed(rules)
        if self.needs_helper(sender, rules):
            assert self._nursery is not None
            self._running[run] = await self._nursery.start(self._run_helper, sender)
        if (running := self._running.get(run)) is None:
            return
        running.sender = sender
        running.delays = delays
        is_needed = False
        try:
            await running.helper.set_delays(delays)  # even if unchanged: it then reports its connections again
            is_needed = bool(delays)
        finally:
            if not is_needed:
                self._running.pop(run).scope.cancel()

    async def _run_helper(self, sender: Sender, task_status: trio.TaskStatus[_RunningHelper]) -> None:
        container = sender.container
        has_ipv6 = any(":" in address.ip for address in container.all_addresses)
        with trio.CancelScope() as scope:
            async with (
                aclosing(Engine(container.engine)) as engine,
                open_delay_helper(engine, container.id, self._cluster_id, has_ipv6=has_ipv6) as helper,
            ):
                running = _RunningHelper(sender, helper, scope)
                task_status.started(running)
                await helper.follow(lambda local, remote: self._record(running, local, remote))

    def _record(self, running: _RunningHelper, local: Address, remote: Address) -> None:
        if (delay := running.delays.get(remote[0])) is not None:
            self.connections[delay].add(running.sender, local, remote)
