"""Enforces cuts and delays between containers.

Each container is made to drop or delay its packets to the tasks across a fault. The addresses are recomputed whenever
faults or tasks change, and every second, because the engine may restart a container on its own.

A new container blocks nothing at first, so its peers must do the blocking. They keep blocking a stopped container's
address, because the replacement usually gets the same one. A replacement with a new address can exchange traffic until
the next poll; the fault gets a warning.

Podman lets no helper join a paused container. Its peers block it at once, and it is updated when it has resumed.
"""

import math
import os
from collections.abc import Awaitable, Callable, Collection, Iterable, Sequence
from contextlib import aclosing

import trio

from swarmtui.agent.containers.images import ensure_images
from swarmtui.agent.task.executor import TaskRejected, ignore_progress
from swarmtui.engine.api import Engine, EngineAway, EngineRefused
from swarmtui.host.faults import InvalidFault
from swarmtui.host.network.between_containers.cuts import Cuts
from swarmtui.host.network.between_containers.delays import Delays
from swarmtui.host.network.between_containers.peers import Sender
from swarmtui.host.network.between_containers.seen import Count
from swarmtui.host.network.containers import Address, Container, ContainersUnknown
from swarmtui.objects.faults.traffic import TaskPlace, TrafficRule
from swarmtui.objects.records import Task
from swarmtui.objects.specs import ContainerSpec

POLL_INTERVAL_S = 1.0
RETRY_S = 5.0  # the delay before a failed update is retried
PULL_TIMEOUT_S = 20.0  # short, because the fault command waits for the pull
HELPER_TIMEOUT_S = 20.0
HELPERS_MAX = 8  # the limit on concurrent helper containers
NOT_HEALED = "cannot restore the traffic between containers yet"


class _UpdateFailed(Exception):
    """A fault could not be applied or lifted. The message gives the cause, and advice if there is any."""


class ContainerFaults:
    """Enforces cuts and delays in containers. `containers` lists the running ones, and `report` emits an event."""

    def __init__(
        self,
        cluster_id: str,
        containers: Callable[[], Awaitable[Sequence[Container]]],
        get_place: Callable[[Task], TaskPlace],
        report: Callable[[str], object],
    ) -> None:
        self._containers = containers
        self._get_place = get_place
        self._report = report
        self._rules: Sequence[TrafficRule] = ()  # the active cuts and delays, oldest first
        self._owners: dict[Address, TaskPlace] = {}  # the task that has, or last had, each address
        self._cuts = Cuts(cluster_id)
        self._delays = Delays(cluster_id)
        # The `Container.run` values at the last poll; None if no rule is active.
        self._polled_runs: set[str] | None = None
        self._polled_rules: set[TrafficRule] = set()
        # For each rule, the last container that could exchange packets across it while starting.
        self._late_starts: dict[TrafficRule, TaskPlace | None] = {}
        self._awaiting_resume: set[str] = set()  # the `Container.run` values of paused ones that could not be updated
        self._pulled_images: set[str] = set()  # a helper image is pulled at most once per change of the faults
        self._lock = trio.StrictFIFOLock()
        self._changed = trio.Event()
        self._settled = trio.Event()  # set once a poll has handled the latest rules
        self._settled.set()
        self.failure = ""  # the error of the last poll, or ""

    async def prepare(self, rule: TrafficRule) -> None:
        """Apply a rule before it enters the fault table. Raises InvalidFault if that fails.

        Call `set_rules` right afterwards, or the next poll removes it.
        """
        try:
            async with self._lock:
                self._pulled_images.clear()
                await self._apply_rules([*self._rules, rule])
        except _UpdateFailed as error:
            self._wake()
            await self.wait_settled()
            raise InvalidFault(f"{_problem([rule])}: {error}") from None
        finally:
            self._wake()

    def set_rules(self, rules: Iterable[TrafficRule]) -> None:
        new_rules = [rule for rule in rules if rule.is_cut or rule.has_delay]
        if new_rules != self._rules:
            self._rules = new_rules
            self._pulled_images = set()
            self._wake()

    def count_affected(self, rule: TrafficRule, since: float) -> Count | None:
        """Count the connections that the rule has affected since this time on trio's clock. None means unknown."""
        if rule.is_cut:
            return self._cuts.connections.count(rule, since)
        return self._delays.count(rule, since) if rule.has_delay else Count()

    def gaps(self, rule: TrafficRule) -> list[str]:
        """Describe the traffic between containers that the rule has missed."""
        gaps = []
        if place := self._late_starts.get(rule):
            gaps.append(
                f"{place} started during this fault, which missed its first packets; "
                "to test a start, stop the other service instead"
            )
        if self.failure:
            gaps.append(self.failure)
        return gaps

    async def update_counts(self) -> None:
        await self._cuts.connections.record_all()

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
        """Apply the rules until cancelled. Can be restarted after an error."""
        async with trio.open_nursery() as nursery:
            await nursery.start(self._delays.run)
            nursery.start_soon(self._cuts.connections.run)
            await self._follow_rules()

    async def _follow_rules(self) -> None:
        while True:
            async with self._lock:
                self._changed = trio.Event()
                rules = self._rules
                await self._poll(rules)
                if rules is self._rules:
                    self._settled.set()
            if self.failure:
                pause_s = RETRY_S
            elif rules or self._awaiting_resume:
                pause_s = POLL_INTERVAL_S
            else:
                pause_s = math.inf
            with trio.move_on_after(pause_s):
                await self._changed.wait()

    async def _poll(self, rules: Sequence[TrafficRule]) -> None:
        """Apply the rules once, and record a failure in `failure`. Without rules, also forget all counts."""
        failure = ""
        try:
            if rules or self._cuts.is_applied or self._delays.is_applied:
                await self._apply_rules(rules)
        except _UpdateFailed as error:
            problem = _problem(rules) if rules else NOT_HEALED
            failure = f"{problem}: {error}"
            if failure != self.failure:
                self._report(f"warning: {failure}")
        self.failure = failure
        if not rules:
            self._owners = {}
            self._polled_runs = None
            self._late_starts = {}
            self._cuts.connections.forget()
            self._delays.connections.clear()

    async def _apply_rules(self, rules: Sequence[TrafficRule]) -> None:
        """Update every container that needs it. Raises _UpdateFailed after updating as many as possible."""
        containers = await self._list_containers()
        senders = self._find_senders(containers)
        running = {container.run for container in containers}
        self._awaiting_resume &= {container.run for container in containers if container.is_paused}
        ready = [sender for sender in senders if sender.container.run not in self._awaiting_resume]
        self._note_late_starts(senders, rules)
        updates: list[tuple[Cuts | Delays, Sender]] = []
        new_updates = []
        image_problem = ""
        for effect in (self._cuts, self._delays):
            effect.keep_only(running)
            needing_helper = [sender for sender in ready if effect.needs_helper(sender, rules)]
            new_updates += [(effect, sender) for sender in needing_helper if self._is_new(sender)]
            problem = await self._ensure_image({sender.container.engine for sender in needing_helper}, effect.IMAGE)
            # Without the helper image, update only the containers that need no new helper.
            updates += [(effect, sender) for sender in ready if not (problem and sender in needing_helper)]
            image_problem = image_problem or problem
        self._polled_runs = running
        await self._update_all(updates, rules)
        await self._cuts.connections.watch(sender for sender in senders if sender.is_cut_off(rules))
        if image_problem:
            raise _UpdateFailed(image_problem)
        for effect, sender in new_updates:
            self._report(f"the {effect.NAME} now applies to {sender.place}; packets may have passed while it started")

    def _is_new(self, sender: Sender) -> bool:
        """Whether the container has started since the last poll. At the first poll, none counts as new."""
        return self._polled_runs is not None and sender.container.run not in self._polled_runs

    def _note_late_starts(self, senders: Sequence[Sender], rules: Sequence[TrafficRule]) -> None:
        """Record the new containers that could exchange packets across a rule, before anything is updated."""
        self._late_starts = {rule: self._late_starts.get(rule) for rule in rules}
        new_senders = [sender for sender in senders if self._is_new(sender)]
        for rule in self._polled_rules.intersection(rules):
            for sender in new_senders:
                peers_across = [peer for peer in senders if sender.is_across(rule, peer)]
                if not all(rule.is_cut and self._cuts.blocks(peer, sender) for peer in peers_across):
                    self._late_starts[rule] = sender.place
        self._polled_rules = set(rules)

    def _find_senders(self, containers: Sequence[Container]) -> list[Sender]:
        """Record which task owns each address, and return the containers with their peers."""
        places = {
            container.run: self._get_place(container.task) for container in containers if container.task is not None
        }
        for container in containers:
            for address in container.all_addresses:
                self._owners.pop(address, None)
                if container.run in places:
                    self._owners[address] = places[container.run]

        def peers(container: Container) -> dict[str, TaskPlace]:
            networks = {address.network for address in container.all_addresses}
            return {address.ip: owner for address, owner in self._owners.items() if address.network in networks}

        return [Sender(container, places.get(container.run), peers(container)) for container in containers]

    async def _update_all(self, updates: Iterable[tuple[Cuts | Delays, Sender]], rules: Sequence[TrafficRule]) -> None:
        """Run the updates concurrently. Raises _UpdateFailed if one fails for a container that still runs unpaused."""
        failures: dict[str, str] = {}
        helpers = trio.CapacityLimiter(HELPERS_MAX)

        async def update(effect: Cuts | Delays, sender: Sender) -> None:
            try:
                async with helpers:
                    with trio.fail_after(HELPER_TIMEOUT_S):
                        await effect.update(sender, rules)
            except (EngineAway, EngineRefused, trio.TooSlowError) as error:
                failures[sender.container.run] = str(error) or "the engine timed out"

        async with trio.open_nursery() as nursery:
            for effect, sender in updates:
                nursery.start_soon(update, effect, sender)
        if not failures:
            return
        containers = await self._list_containers()  # again, to ignore those that have stopped meanwhile
        failed = [container for container in containers if container.run in failures]
        self._awaiting_resume |= {container.run for container in failed if container.is_paused}
        for container in failed:
            if not container.is_paused:
                raise _UpdateFailed(failures[container.run])

    async def _list_containers(self) -> Sequence[Container]:
        try:
            return await self._containers()
        except ContainersUnknown as error:
            raise _UpdateFailed(str(error)) from None

    async def _ensure_image(self, engines: Collection[str], image: str) -> str:
        """Return why one of the engines does not have this image, or ""."""
        spec = ContainerSpec(image, pull_policy="never" if image in self._pulled_images else "")
        try:
            for address in engines:
                self._pulled_images.add(image)
                with trio.fail_after(PULL_TIMEOUT_S):
                    async with aclosing(Engine(address)) as engine:
                        await ensure_images(engine, spec, os.environ, ignore_progress)
        except EngineAway as error:
            return str(error)
        except TaskRejected, trio.TooSlowError:
            return f"the helper image {image} is missing and could not be pulled; get it with: docker pull {image}"
        return ""


def _problem(rules: Iterable[TrafficRule]) -> str:
    verbs = sorted({"cut" if rule.is_cut else "delay" for rule in rules})
    return f"cannot {' or '.join(verbs)} the traffic between containers"
