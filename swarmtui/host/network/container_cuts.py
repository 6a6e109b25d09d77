"""Enforces network cuts between containers, whose traffic does not pass through the proxy.

Each container is made to drop its packets to the tasks across a cut (`engine.blocked_peers`). The addresses are
recomputed whenever faults or tasks change, and every second, because the engine may restart a container on its own.

A new container blocks nothing at first, so its peers must do the blocking. They keep blocking a stopped container's
address, because the replacement usually gets the same one. A replacement with a new address can exchange traffic until
the next poll; an event reports this.

Podman lets no helper join a paused container. Its peers block it at once, and it is updated when it has resumed.
"""

from __future__ import annotations

import math
import os
from collections.abc import Awaitable, Callable, Iterable, Mapping, Sequence
from contextlib import aclosing

import trio

from swarmtui.agent.containers.executor import ensure_images
from swarmtui.agent.task.executor import TaskRejected, ignore_progress
from swarmtui.engine.api import Engine, EngineAway, EngineRefused
from swarmtui.engine.blocked_peers import HELPER_IMAGE, set_blocked_peers
from swarmtui.host.faults import InvalidFault
from swarmtui.host.network.container_connections import ContainerConnections
from swarmtui.host.network.containers import Address, Container, ContainersUnknown
from swarmtui.objects.records import Task
from swarmtui.objects.specs import ContainerSpec
from swarmtui.objects.traffic import Place, TrafficRule

POLL_INTERVAL_S = 1.0
RETRY_S = 5.0  # the delay before a failed cut is retried
PULL_TIMEOUT_S = 20.0  # short, because the fault command waits for the pull
HELPER_TIMEOUT_S = 20.0
HELPERS_MAX = 8  # the limit on concurrent helper containers
NOT_CUT = "cannot cut the traffic between containers"
NOT_HEALED = "cannot restore the traffic between containers yet"


class _CutFailed(Exception):
    """A cut could not be applied or lifted. The message gives the cause, and advice if there is any."""


def blocked_addresses(
    rules: Iterable[TrafficRule], place: Place, networks: Iterable[str], owners: Mapping[Address, Place]
) -> frozenset[str]:
    """Return the addresses on these networks to which the task at `place` may not send."""
    sending = [rule for rule in rules if (side := rule.side_index(place)) is not None and not (rule.one_way and side)]
    own = set(networks)
    on_own_networks = ((address.ip, owner) for address, owner in owners.items() if address.network in own)
    return frozenset(ip for ip, owner in on_own_networks if any(rule.separates(place, owner) for rule in sending))


class ContainerCuts:
    """Enforces network cuts in containers. `containers` lists the running ones, and `report` emits an event."""

    def __init__(
        self,
        cluster_id: str,
        containers: Callable[[], Awaitable[Sequence[Container]]],
        get_place: Callable[[Task], Place],
        report: Callable[[str], object],
    ) -> None:
        self._cluster_id, self._containers, self._get_place, self._report = cluster_id, containers, get_place, report
        self._rules: Sequence[TrafficRule] = ()  # the active network cuts; other faults are left out
        self._owners: dict[Address, Place] = {}
        # The addresses that each container blocks, keyed by `Container.run`; None while unknown.
        self._blocked: dict[str, frozenset[str] | None] = {}
        self._seen: set[str] | None = None  # the `Container.run` values at the last poll; None if no cut is active
        self._awaiting_resume: set[str] = set()  # the `Container.run` values of paused ones that could not be updated
        self._may_pull = False  # the helper image is pulled at most once per change of the faults
        self._lock = trio.StrictFIFOLock()
        self._changed = trio.Event()
        self._settled = trio.Event()
        self._settled.set()
        self.failure = ""  # the error of the last poll, or ""
        self.connections = ContainerConnections()

    async def prepare(self, rule: TrafficRule) -> None:
        """Apply a network cut before it enters the fault table. Raises InvalidFault if that fails.

        Call `set_rules` right afterwards, or the next poll removes the cut.
        """
        try:
            async with self._lock:
                self._may_pull = True
                await self._apply_cuts([*self._rules, rule])
        except _CutFailed as error:
            self._wake()
            await self.wait_settled()
            raise InvalidFault(f"{NOT_CUT}: {error}") from None
        finally:
            self._wake()

    def set_rules(self, rules: Iterable[TrafficRule]) -> None:
        if (cuts := [rule for rule in rules if rule.is_cut]) != self._rules:
            self._rules, self._may_pull = cuts, True
            self._wake()

    def on_change(self) -> None:
        """Schedule a poll, because the tasks have changed."""
        if self._rules and not self.failure:
            self._changed.set()

    async def wait_settled(self) -> None:
        """Wait until the latest rules are applied to the containers, or the attempt has failed and set `failure`."""
        await self._settled.wait()

    def _wake(self) -> None:
        if self._settled.is_set():
            self._settled = trio.Event()
        self._changed.set()

    async def run(self) -> None:
        """Apply the cuts until cancelled. Can be restarted after an error."""
        while True:
            async with self._lock:
                self._changed, rules = trio.Event(), self._rules
                await self._poll(rules)
                if rules is self._rules:
                    self._settled.set()
            must_poll = rules or self._awaiting_resume
            with trio.move_on_after(RETRY_S if self.failure else POLL_INTERVAL_S if must_poll else math.inf):
                await self._changed.wait()

    async def _poll(self, rules: Sequence[TrafficRule]) -> None:
        failure = ""
        try:
            if rules or self._blocked:
                await self._apply_cuts(rules)
        except _CutFailed as error:
            failure = f"{NOT_CUT if rules else NOT_HEALED}: {error}"
            if failure != self.failure:
                self._report(f"warning: {failure}")
        self.failure = failure
        if not rules:
            self._owners, self._seen = {}, None
            self.connections.forget()

    async def _apply_cuts(self, rules: Sequence[TrafficRule]) -> None:
        """Update every container that needs it. Raises _CutFailed after updating as many as possible."""
        containers = await self._list_containers()
        wanted = self._addresses_to_block(rules, containers)
        running = {container.run for container in containers}
        self._blocked = {run: blocked for run, blocked in self._blocked.items() if run in running}
        self._awaiting_resume &= {container.run for container in containers if container.is_paused}
        ready = (container for container in containers if container.run not in self._awaiting_resume)
        due = [one for one in ready if self._blocked.get(one.run, frozenset()) != wanted[one.run]]
        new = [one for one in due if self._seen is not None and one.run not in self._seen]
        self._seen = running
        for address in {container.engine for container in due}:
            await self._ensure_helper_image(address)
        blocking = [(one, self._get_place(one.task)) for one in containers if one.task and wanted[one.run]]
        await self._block_all(due, wanted)
        await self.connections.watch(blocking, self._owners)
        for task in filter(None, (container.task for container in new)):
            self._report(f"the cut now applies to {self._get_place(task)}; packets may have passed while it started")

    def _addresses_to_block(
        self, rules: Sequence[TrafficRule], containers: Sequence[Container]
    ) -> dict[str, frozenset[str]]:
        """Return the addresses to block, by `Container.run`."""
        places = {one.run: self._get_place(one.task) for one in containers if one.task is not None}
        for container in containers:
            for address in container.all_addresses:
                self._owners.pop(address, None)
                if container.run in places:
                    self._owners[address] = places[container.run]
        return {
            one.run: blocked_addresses(rules, places[one.run], (own.network for own in one.all_addresses), self._owners)
            if one.run in places
            else frozenset()
            for one in containers
        }

    async def _block_all(self, containers: Iterable[Container], wanted: Mapping[str, frozenset[str]]) -> None:
        failures: dict[str, str] = {}
        helpers = trio.CapacityLimiter(HELPERS_MAX)

        async def block(container: Container) -> None:
            self._blocked[container.run] = None
            try:
                async with helpers, aclosing(Engine(container.engine)) as engine:
                    with trio.fail_after(HELPER_TIMEOUT_S):
                        await set_blocked_peers(engine, container.id, wanted[container.run], self._cluster_id)
            except (EngineAway, EngineRefused, trio.TooSlowError) as error:
                failures[container.run] = str(error) or "the engine timed out"
                return
            self._blocked[container.run] = wanted[container.run]
            if not wanted[container.run]:
                del self._blocked[container.run]

        async with trio.open_nursery() as nursery:
            for container in containers:
                nursery.start_soon(block, container)
        # Ignore containers that have stopped meanwhile.
        failed = [one for one in await self._list_containers() if one.run in failures] if failures else []
        self._awaiting_resume |= {container.run for container in failed if container.is_paused}
        for container in failed:
            if not container.is_paused:
                raise _CutFailed(failures[container.run])

    async def _list_containers(self) -> Sequence[Container]:
        try:
            return await self._containers()
        except ContainersUnknown as error:
            raise _CutFailed(str(error)) from None

    async def _ensure_helper_image(self, address: str) -> None:
        spec = ContainerSpec(HELPER_IMAGE, pull_policy="" if self._may_pull else "never")
        self._may_pull = False
        try:
            with trio.fail_after(PULL_TIMEOUT_S):
                async with aclosing(Engine(address)) as engine:
                    await ensure_images(engine, spec, os.environ, ignore_progress)
        except EngineAway as error:
            raise _CutFailed(str(error)) from None
        except (TaskRejected, trio.TooSlowError):
            problem = f"the helper image {HELPER_IMAGE} is missing and could not be pulled"
            raise _CutFailed(f"{problem}; get it with: docker pull {HELPER_IMAGE}") from None
