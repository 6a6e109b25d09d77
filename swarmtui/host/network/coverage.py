"""Works out from the services' ports which traffic a fault can reach. Pure.

A fault between services that could reach nothing is refused. Every other fault is applied, with a warning for each gap.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable, Iterator, Mapping
from itertools import permutations

import attrs

from swarmtui.host.port_targets import is_forwarded
from swarmtui.objects.networks import shared_service
from swarmtui.objects.records import Service
from swarmtui.objects.stacks import stack_of
from swarmtui.objects.traffic import Place, TrafficRule

CONTAINERS_NOT_CUT = "traffic between containers cannot be cut"
CONTAINERS_NOT_DELAYED = "traffic between containers cannot be delayed"
NAMES_MAX = 6  # in one sentence


@attrs.frozen
class Coverage:
    """`services` are by name. `bridged` are the stacks whose containers reach processes through the host (`host.bridge`)."""

    services: Mapping[str, Service]
    bridged: Collection[str]

    def refusal(self, rule: TrafficRule) -> str:
        """Why this fault between services cannot be applied; "" if it can."""
        ends = [end for side in rule.sides for end in side]
        if missing := [end.name for end in ends if end.name not in self.services]:
            return f"no such service: {missing[0]}"
        slots = [Place("", end.name, end.slot) for end in ends if end.slot]
        pairs = self._pairs(rule, [*slots, *(Place("", name, "") for name in self.services)])
        if not pairs:
            return "every task is on one side; list only the services of one side"
        if between_containers := self._between_containers(rule, pairs):
            return between_containers
        if any(self._passes_proxy(caller, target) for caller, target in pairs):
            return ""
        if unbridged := self._unbridged(pairs):
            return unbridged
        names = _listed(service.name for pair in pairs for service in pair)
        return (
            f"swarmtui forwards no port between {names}, so this fault would have no effect; "
            'publish the port that is called as "PORT:auto" or "PORT:OTHER", and connect to PORT'
        )

    def gaps(self, rule: TrafficRule, places: Iterable[Place], listening: Collection[str]) -> Iterator[str]:
        """What this fault misses among these tasks. `listening` are the services that were seen to listen on any port."""
        pairs = self._pairs(rule, places)
        yield from filter(None, [self._between_containers(rule, pairs), self._unbridged(pairs)])
        called = {target.name: target for caller, target in pairs if not _is_container(caller)}
        for name, target in called.items():
            ports = target.spec.endpoint_spec.ports
            if (ports or name in listening) and not any(map(is_forwarded, ports)):
                yield (
                    f"{name} has no port that swarmtui forwards, so this fault does not affect connections to it; "
                    f"{_way_to_forward(target)}"
                )

    def _pairs(self, rule: TrafficRule, places: Iterable[Place]) -> list[tuple[Service, Service]]:
        """The services that have tasks on different sides, in both orders."""
        sides = {
            (place.service, side)
            for place in places
            if (side := rule.side_of(place)) is not None and place.service in self.services
        }
        names = {(one, other) for (one, side), (other, other_side) in permutations(sides, 2) if side != other_side}
        return [(self.services[one], self.services[other]) for one, other in sorted(names)]

    def _passes_proxy(self, caller: Service, target: Service) -> bool:
        ports = target.spec.endpoint_spec.ports
        if not _is_container(caller):
            return any(map(is_forwarded, ports))
        return bool(ports) and not _is_container(target) and self._is_bridged(caller)

    def _is_bridged(self, service: Service) -> bool:
        spec = service.spec.task_template.container_spec
        return bool(spec.attachments or shared_service(spec.network_mode)) and stack_of(spec.labels) in self.bridged

    def _between_containers(self, rule: TrafficRule, pairs: Iterable[tuple[Service, Service]]) -> str:
        names = _listed(one.name for one, other in pairs if _is_container(one) and _is_container(other))
        return names and f"{CONTAINERS_NOT_CUT if rule.delay is None else CONTAINERS_NOT_DELAYED}: {names}"

    def _unbridged(self, pairs: Iterable[tuple[Service, Service]]) -> str:
        names = _listed(
            caller.name
            for caller, target in pairs
            if _is_container(caller) and not self._is_bridged(caller)
            if not _is_container(target) and target.spec.endpoint_spec.ports
        )
        return names and (
            f"faults do not affect connections from {names} to processes: "
            "that needs a container on a network of the project, and rootful Docker on Linux"
        )


def _is_container(service: Service) -> bool:
    return service.spec.task_template.is_container


def _way_to_forward(service: Service) -> str:
    if _is_container(service):
        return "publish a TCP port above 1023 without an address"
    return 'publish it as "PORT:auto" and have the program listen on $PORT'


def _listed(names: Iterable[str]) -> str:
    ordered = sorted(set(names))
    if len(ordered) > NAMES_MAX:
        ordered[NAMES_MAX - 1 :] = [f"{len(ordered) - NAMES_MAX + 1} others"]
    return " and ".join(filter(None, [", ".join(ordered[:-1]), *ordered[-1:]]))
