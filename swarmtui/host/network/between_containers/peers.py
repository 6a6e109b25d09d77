"""Decides which addresses a container must block or delay. Does no I/O."""

from collections.abc import Iterable, Mapping, Sequence

from msgspec import Struct

from swarmtui.host.network.containers import Container
from swarmtui.objects.faults.traffic import Delay, TaskPlace, TrafficRule


class Sender(Struct, frozen=True):
    """A running container. `place` is None if it belongs to no task. `peers` has the tasks on its networks, by IP."""

    container: Container
    place: TaskPlace | None
    peers: Mapping[str, TaskPlace]

    def blocked(self, rules: Iterable[TrafficRule]) -> frozenset[str]:
        """Return the addresses to which it may not send."""
        return frozenset(ip for rule in rules if rule.is_cut for ip in self._receivers(rule))

    def delayed(self, rules: Sequence[TrafficRule]) -> dict[str, Delay]:
        """Return the delay of what it sends to each address. Of several rules, given oldest first, the last applies."""
        delays = {ip: rule.delay for rule in rules if rule.delay is not None for ip in self._receivers(rule)}
        blocked = self.blocked(rules)  # the route of a delay would bypass an IPv6 cut
        return {ip: delay for ip, delay in delays.items() if ip not in blocked}

    def is_cut_off(self, rules: Iterable[TrafficRule]) -> bool:
        """Whether a cut lies between it and a peer, in either direction."""
        cuts = [rule for rule in rules if rule.is_cut]
        return any(self.place and rule.separates(self.place, peer) for rule in cuts for peer in self.peers.values())

    def is_across(self, rule: TrafficRule, other: Sender) -> bool:
        """Whether the two share a network, and the rule lies between them."""
        is_peer = any(address.ip in self.peers for address in other.container.all_addresses)
        return bool(is_peer and self.place and other.place and rule.separates(self.place, other.place))

    def _receivers(self, rule: TrafficRule) -> list[str]:
        """Return the addresses of the peers across the rule, if it affects what this container sends to them."""
        if self.place is None:
            return []
        across = (ip for ip, peer in self.peers.items() if rule.separates(self.place, peer))
        return [ip for ip in across if rule.covers_direction_to(self.peers[ip])]
