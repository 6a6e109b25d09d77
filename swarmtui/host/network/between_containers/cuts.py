"""Makes containers drop their packets to the tasks across a cut (`engine.blocked_peers`)."""

from collections.abc import Collection, Sequence
from contextlib import aclosing

from swarmtui.engine.api import Engine
from swarmtui.engine.blocked_peers import HELPER_IMAGE, set_blocked_peers
from swarmtui.host.network.between_containers.cut_connections import CutConnections
from swarmtui.host.network.between_containers.peers import Sender
from swarmtui.objects.faults.traffic import TrafficRule


class Cuts:
    """Keeps track of what each container blocks."""

    NAME = "cut"
    IMAGE = HELPER_IMAGE

    def __init__(self, cluster_id: str) -> None:
        self._cluster_id = cluster_id
        # The addresses that each container blocks, keyed by `Container.run`; None while unknown.
        self._blocked: dict[str, frozenset[str] | None] = {}
        self.connections = CutConnections()

    @property
    def is_applied(self) -> bool:
        """Whether some container blocks an address, or may do so because its last update did not finish."""
        return bool(self._blocked)

    def keep_only(self, running: Collection[str]) -> None:
        """Forget the containers whose `Container.run` is not in `running`."""
        self._blocked = {run: blocked for run, blocked in self._blocked.items() if run in running}

    def blocks(self, sender: Sender, receiver: Sender) -> bool:
        """Whether the sender already drops all that it could send to the receiver."""
        reachable = {address.ip for address in receiver.container.all_addresses} & sender.peers.keys()
        return reachable <= (self._blocked.get(sender.container.run) or frozenset())

    def needs_helper(self, sender: Sender, rules: Sequence[TrafficRule]) -> bool:
        """Whether the container's blocked addresses must change, which takes a helper container."""
        return self._blocked.get(sender.container.run, frozenset()) != sender.blocked(rules)

    async def update(self, sender: Sender, rules: Sequence[TrafficRule]) -> None:
        """Make the container block exactly the addresses that the rules demand. Raises EngineAway or EngineRefused."""
        if not self.needs_helper(sender, rules):
            return
        container = sender.container
        addresses = sender.blocked(rules)
        self._blocked[container.run] = None
        async with aclosing(Engine(container.engine)) as engine:
            await set_blocked_peers(engine, container.id, addresses, self._cluster_id)
        self._blocked[container.run] = addresses
        if not addresses:
            del self._blocked[container.run]
