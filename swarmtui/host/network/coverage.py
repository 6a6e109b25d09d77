"""Works out from the services' ports which traffic a fault can affect. Does no I/O.

A fault between services that could affect nothing is refused. Every other fault is applied, with a warning for each
kind of traffic that it misses.
"""

from collections.abc import Collection, Iterable, Iterator, Mapping
from itertools import permutations

from msgspec import Struct

from swarmtui.host.network.references import refers_to
from swarmtui.objects.addresses import slot_ports
from swarmtui.objects.faults.traffic import OUTSIDE, TaskPlace, TrafficRule
from swarmtui.objects.fixed_ports import is_forwarded
from swarmtui.objects.networks import CONTAINER_MODE, network_owner
from swarmtui.objects.records import Service
from swarmtui.objects.specs import ServiceSpec
from swarmtui.objects.stacks import prefix_of, stack_of
from swarmtui.util.prose import join_names

CONTAINERS_REMEDY = f"run the caller as a process, or in your test and name it as {OUTSIDE}"
PORTS_REMEDY = 'publish the port that is called as "PORT:auto" or "PORT:OTHER", and connect to PORT'
PROCFILE_REMEDY = (
    'put `services: {NAME: {ports: ["PORT:auto"]}}` in dev.yaml for the program that is called, '
    "and list both files in a test's swarmtui_files, or run: swarmtui up -f Procfile -f dev.yaml"
)
NAMES_MAX = 6  # the most names that one message lists
_OUTSIDE_SERVICE = Service(id=OUTSIDE, spec=ServiceSpec(OUTSIDE))  # outside callers, as a process without ports


class Coverage(Struct, frozen=True):
    """Tells which traffic a fault can affect, given the services by name and the stacks that use `ports.bridge`."""

    services: Mapping[str, Service]
    bridged: Collection[str]

    def why_refused(self, rule: TrafficRule) -> str:
        """Return why this fault between services cannot be applied, or "" if it can."""
        ends = [end for side in rule.sides for end in side if end.name != OUTSIDE]
        if missing := [end.name for end in ends if end.name not in self.services]:
            return f"no such service: {missing[0]}"
        places = self._possible_task_places(rule)
        pairs = self._separated_service_pairs(rule, places)
        if not pairs:
            return f"every task is on one side; list only the services of one side, or {_outside_remedy(rule)}"
        if warning := _container_link_warning(rule, pairs):
            return warning
        if self.affects_containers(rule) or any(self._goes_through_proxy(caller, target) for caller, target in pairs):
            return ""
        if missed := next(self._shared_network_warnings(rule, places), "") or self._unbridged_warning(pairs):
            return missed
        if targets := [target for caller, target in pairs if caller is _OUTSIDE_SERVICE]:
            names = _join_names(service.name for service in targets)
            advice = _forwarding_advice(targets[0])
            return f"swarmtui forwards no port of {names}, so this fault would have no effect; {advice}"
        names = _join_names(service.name for pair in pairs for service in pair)
        if all(_is_container(service) for service, _ in pairs):
            return f"{names} share no network across this fault, so it would have no effect"
        remedy = PROCFILE_REMEDY if all(slot_ports(service.spec) for service, _ in pairs) else PORTS_REMEDY
        return f"swarmtui forwards no port between {names}, so this fault would have no effect; {remedy}"

    def affects_containers(self, rule: TrafficRule, places: Iterable[TaskPlace] | None = None) -> bool:
        """Whether the rule cuts or delays containers that share a network, among the tasks in `places` if given."""
        if places is None:
            places = self._possible_task_places(rule)
        pairs = self._separated_service_pairs(rule, places)
        share_network = any(_service_networks(caller) & _service_networks(target) for caller, target in pairs)
        return share_network and (rule.is_cut or rule.has_delay)

    def gap_warnings(
        self, rule: TrafficRule, places: Collection[TaskPlace], listening: Collection[str]
    ) -> Iterator[str]:
        """Yield a warning for each kind of traffic that the rule misses. `listening` names services with open ports."""
        pairs = self._separated_service_pairs(rule, places)
        yield from filter(None, [_container_link_warning(rule, pairs), self._unbridged_warning(pairs)])
        if rule.is_cut or rule.has_delay:
            yield from self._shared_network_warnings(rule, places)
        called = {}
        for caller, target in pairs:
            # The pairs come in both orders. Skip the order that the services' settings show to be the wrong one.
            is_reverse_direction = refers_to(target, caller) and not refers_to(caller, target)
            if not _is_container(caller) and not is_reverse_direction:
                called[target.name] = target
        for name, target in called.items():
            ports = target.spec.endpoint_spec.ports
            if (ports or name in listening) and not any(map(is_forwarded, ports)):
                yield (
                    f"{name} has no port that swarmtui forwards, so this fault does not affect connections to it; "
                    f"{_forwarding_advice(target)}"
                )

    def outside_warning(self, rule: TrafficRule) -> str:
        """Return a warning if the rule isolates services that only callers outside the cluster seem to use, or ""."""
        # Only a partition that names a single side, as in `partition web`, gets this warning.
        if not rule.has_rest or len(rule.sides) > 2 or rule.sides[-1] or rule.names_outside:
            return ""
        pairs = self._separated_service_pairs(rule, self._possible_task_places(rule))
        if any(caller is target or refers_to(caller, target) for caller, target in pairs):
            return ""
        names = _join_names(end.name for end in rule.sides[0])
        return (
            f"no other service is known to call {names}, and callers outside the cluster are not affected; "
            f"{_outside_remedy(rule)}"
        )

    def _possible_task_places(self, rule: TrafficRule) -> list[TaskPlace]:
        """Return stand-ins for all possible tasks: one per slot that the rule names, per service, and for outsiders."""
        slots = [TaskPlace("", end.name, end.slot) for side in rule.sides for end in side if end.slot]
        return [*slots, *(TaskPlace("", name, "") for name in (*self.services, OUTSIDE))]

    def _separated_service_pairs(self, rule: TrafficRule, places: Iterable[TaskPlace]) -> list[tuple[Service, Service]]:
        """Return the pairs of services that have tasks on different sides, in both orders."""
        services = {**self.services, OUTSIDE: _OUTSIDE_SERVICE}
        sides: set[tuple[str, int]] = set()  # a service's name, and a side on which it has a task
        for place in places:
            if place.service in services:
                side = rule.side_index(place)
                if side is not None:
                    sides.add((place.service, side))
        names = {
            (caller, target)
            for (caller, caller_side), (target, target_side) in permutations(sides, 2)
            if caller_side != target_side
        }
        return [(services[caller], services[target]) for caller, target in sorted(names)]

    def _goes_through_proxy(self, caller: Service, target: Service) -> bool:
        """Whether the host forwards the caller's connections to the target, at a published port or a bridge."""
        ports = target.spec.endpoint_spec.ports
        if not _is_container(caller):
            return any(map(is_forwarded, ports))
        return bool(ports) and not _is_container(target) and self._is_bridged(caller)

    def _is_bridged(self, service: Service) -> bool:
        """Whether the service's containers can reach process services through `ports.bridge`."""
        spec = service.spec.task_template.container_spec
        return bool(spec.attachments or network_owner(spec.network_mode)) and stack_of(spec.labels) in self.bridged

    def _shared_network_warnings(self, rule: TrafficRule, places: Collection[TaskPlace]) -> Iterator[str]:
        """Yield a warning for each container service that the fault misses because it has no network of its own."""

        def service_sides(name: str) -> set[int | None]:
            return {rule.side_index(place) for place in places if place.service == name}

        pairs = self._separated_service_pairs(rule, places)
        for name in sorted(_container_callers(pairs)):
            spec = self.services[name].spec.task_template.container_spec
            if owner := network_owner(spec.network_mode):
                owner = prefix_of(stack_of(spec.labels)) + owner
                if service_sides(owner) != service_sides(name):
                    yield (
                        f"{name} shares the network of {owner}, "
                        "so this fault misses its traffic with other containers; "
                        f"a fault of {owner} affects both"
                    )
            elif spec.network_mode == "host" or spec.network_mode.startswith(CONTAINER_MODE):
                yield (
                    f"{name} has network_mode {spec.network_mode}, "
                    "so this fault misses its traffic with other containers; attach it to a network"
                )

    def _unbridged_warning(self, pairs: Iterable[tuple[Service, Service]]) -> str:
        """Return a warning about the containers that cannot reach processes through `ports.bridge`, or ""."""
        callers = []
        for caller, target in pairs:
            is_listening_process = not _is_container(target) and bool(target.spec.endpoint_spec.ports)
            if is_listening_process and _is_container(caller) and not self._is_bridged(caller):
                callers.append(caller.name)
        if not callers:
            return ""
        return (
            f"faults do not affect connections from {_join_names(callers)} to processes: "
            "that needs a container on a network of the project, and rootful Docker on Linux"
        )


def _outside_remedy(rule: TrafficRule) -> str:
    return f"to cut off your test or shell, use: partition {' '.join(map(str, rule.sides[0]))} / {OUTSIDE}"


def _container_callers(pairs: Iterable[tuple[Service, Service]]) -> set[str]:
    """Return the names of the callers in the pairs of two container services."""
    return {caller.name for caller, target in pairs if _is_container(caller) and _is_container(target)}


def _container_link_warning(rule: TrafficRule, pairs: Iterable[tuple[Service, Service]]) -> str:
    """Return a warning if the rule would have to reset or refuse connections between containers, or ""."""
    names = _join_names(_container_callers(pairs))
    if not (names and (rule.resets or rule.refuses)):
        return ""
    effect = "refused" if rule.refuses else "reset"
    return f"connections between containers cannot be {effect}: {names}; {CONTAINERS_REMEDY}"


def _service_networks(service: Service) -> set[str]:
    """Return the networks on which the service's containers have their own addresses."""
    if not _is_container(service):
        return set()
    spec = service.spec.task_template.container_spec
    if spec.network_mode:
        is_network = spec.network_mode not in ("host", "none") and ":" not in spec.network_mode
        return {spec.network_mode} if is_network else set()
    return {
        attachment.network.name or f"{stack_of(spec.labels)}/{attachment.network.key}"
        for attachment in spec.attachments
    }


def _is_container(service: Service) -> bool:
    return service.spec.task_template.is_container


def _forwarding_advice(service: Service) -> str:
    if _is_container(service):
        return "publish a TCP port above 1023 without an address"
    return 'publish it as "PORT:auto" and have the program listen on $PORT'


def _join_names(names: Iterable[str]) -> str:
    """Join the names in sorted order, as "a, b and c". A long list ends with the number of the others."""
    ordered = sorted(set(names))
    if len(ordered) > NAMES_MAX:
        ordered[NAMES_MAX - 1 :] = [f"{len(ordered) - NAMES_MAX + 1} others"]
    return join_names(ordered)
