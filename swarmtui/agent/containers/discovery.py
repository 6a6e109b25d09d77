"""Adds a task to its service's names while it is healthy, and takes it out before it is stopped.

The names are aliases in the engine's DNS, which can be set only when a container is connected to a network. So the
container is disconnected, and connected again with other aliases. It asks for the addresses that it had, so its open
connections survive. An engine grants that only on a network with a configured subnet (`engine.networks`). On any other
network the task has the names for as long as it runs.
"""

from collections.abc import Mapping, Sequence
from contextlib import suppress

import trio
from msgspec import Struct

from swarmtui.agent.containers.cluster_lock import AddressUse, address_lock
from swarmtui.agent.containers.request import ContainerPlan
from swarmtui.agent.task.environment import TaskEnvironment
from swarmtui.engine.api import Engine, EngineAway, EngineRefused
from swarmtui.engine.labels import CLUSTER, SERVICE
from swarmtui.engine.networks import without_empty_values
from swarmtui.engine.responses import Json
from swarmtui.objects.fixed_ports import is_bound_directly
from swarmtui.objects.stacks import TASKS_PREFIX
from swarmtui.wire.host_calls import LEAVE_LIMIT_S

RECONNECT_LIMIT_S = 20.0
CALLERS_WAIT_S = 2.0  # as in Docker; enough for a caller to repeat a packet that the reconnection lost


class NamedEndpoint(Struct, frozen=True):
    """A container's settings on one network, and the names of its service that it has there only while healthy."""

    settings: Json
    names: tuple[str, ...]

    def with_names(self) -> Json:
        """Return the settings with the service's names among the aliases, so that all peers can resolve them."""
        return {**self.settings, "Aliases": [*self.settings.get("Aliases", ()), *self.names]}

    def without_names(self, container_name: str) -> Json:
        """Return the settings with links by which the container, and no other, finds itself under those names."""
        own_links = [f"{container_name}:{name}" for name in self.names if not name.startswith(TASKS_PREFIX)]
        return {**self.settings, "Links": [*self.settings.get("Links", ()), *own_links]}

    def has_names(self, inspected: Json) -> bool:
        """Whether the endpoint, as the engine has described it in `inspected`, has the service's names."""
        # The last name starts with `tasks.`, so it is not the host name, which an engine adds to the aliases.
        return self.names[-1] in (inspected.get("Aliases") or ())


def with_same_addresses(settings: Json, inspected: Json) -> Json:
    """Return an endpoint's settings with the addresses that it has now. Peers have cached its MAC address too."""
    addresses = {"IPv4Address": inspected.get("IPAddress"), "IPv6Address": inspected.get("GlobalIPv6Address")}
    ipam_config = {**settings.get("IPAMConfig", {}), **without_empty_values(addresses)}
    return {**settings, **without_empty_values({"IPAMConfig": ipam_config, "MacAddress": inspected.get("MacAddress")})}


def starts_with_names(plan: ContainerPlan) -> bool:
    """Whether the container has its service's names from the start, because it has no health check to pass first."""
    return plan.check is None


class Discovery:
    """Gives a task's container its service's names, and takes them away. `endpoints` is keyed by network name."""

    def __init__(
        self, engine: Engine, env: TaskEnvironment, plan: ContainerPlan, endpoints: Mapping[str, NamedEndpoint]
    ) -> None:
        self._engine = engine
        self._env = env
        self._plan = plan
        self._endpoints = endpoints
        self._should_have_names = starts_with_names(plan)
        self._is_settled = True  # whether the engine is known to agree with `_should_have_names`
        self._was_reconnected = False  # whether the container has asked for fixed addresses since it last started
        self._has_left_service = False  # whether `leave` has removed the names for good
        self._lock = trio.StrictFIFOLock()

    async def start(self, container: str) -> None:
        """Start the container while no other is being reconnected. Raises EngineAway, EngineRefused and OSError."""
        async with self._lock:
            if self._was_reconnected:
                # The container has run before, so the engine has restarted. Other containers may now have the
                # addresses that this one asked for, so let the engine choose new ones.
                connected = await self._inspect_networks(container)
                await self._reconnect(container, list(self._endpoints), connected, keeps_addresses=False)
                self._was_reconnected = False
                self._is_settled = True
        async with address_lock(self._env, AddressUse.TAKE):
            await self._engine.start(container)

    async def set_healthy(self, container: str, is_healthy: bool) -> str:
        """Add or remove the names, unless the task has left. Return why that failed, or ""."""
        try:
            async with self._lock:
                if not self._has_left_service:
                    await self._set_names(container, is_healthy)
        except (EngineAway, EngineRefused, OSError) as error:
            if is_healthy:
                return f"cannot join the names of {self._plan.task.service_name}: {error}"
            return f"cannot leave the names of {self._plan.task.service_name}: {error}"
        return ""

    async def leave(self, container: str) -> None:
        """Remove the names for good. If another task can take over, give callers time to finish their requests."""
        task = self._plan.task
        if not self._endpoints or any(map(is_bound_directly, task.ports)):
            return  # Reconnecting would close the connections to a port that the engine publishes.
        with trio.move_on_after(LEAVE_LIMIT_S), suppress(EngineAway, EngineRefused, OSError):  # It stops in any case.
            async with self._lock:
                had_names = self._should_have_names
                self._has_left_service = True
                await self._set_names(container, False)
            labels = {CLUSTER: self._env.manifest.id, SERVICE: task.service_name}
            # The count includes this container, so a second one is a task that can take over.
            if had_names and len(await self._engine.list_containers(labels, status=["running"])) > 1:
                await trio.sleep(CALLERS_WAIT_S)

    async def _set_names(self, container: str, should_have_names: bool) -> None:
        """Reconnect the container to each network on which it should gain or lose the service's names."""
        if not self._endpoints or (self._is_settled and should_have_names == self._should_have_names):
            return
        self._should_have_names = should_have_names
        self._is_settled = False
        async with address_lock(self._env, AddressUse.KEEP):
            connected = await self._inspect_networks(container)
            outdated_networks = [
                network
                for network, endpoint in self._endpoints.items()
                if network not in connected or endpoint.has_names(connected[network]) != should_have_names
            ]
            self._was_reconnected = True
            await self._reconnect(container, outdated_networks, connected, keeps_addresses=True)
        self._is_settled = True

    async def _inspect_networks(self, container: str) -> Json:
        return (await self._engine.inspect(container))["NetworkSettings"]["Networks"] or {}

    async def _reconnect(
        self, container: str, networks: Sequence[str], connected: Json, *, keeps_addresses: bool
    ) -> None:
        """Connect the container to `networks` again, with or without the names as `_should_have_names` says.

        `connected` has its current endpoints, keyed by network name. With `keeps_addresses`, it asks for the addresses
        that it has there.
        """
        for network in networks:
            endpoint = self._endpoints[network]
            settings = endpoint.with_names() if self._should_have_names else endpoint.without_names(self._plan.name)
            requested_settings = settings
            if keeps_addresses:
                requested_settings = with_same_addresses(settings, connected.get(network, {}))
            # A cancellation between the two requests would leave the container without this network.
            with trio.move_on_after(RECONNECT_LIMIT_S) as limit:
                limit.shield = True
                if network in connected:
                    await self._engine.disconnect_network(network, container)
                try:
                    await self._engine.connect_network(network, container, requested_settings)
                except EngineRefused:  # A container that no node started has just taken the address.
                    await self._engine.connect_network(network, container, settings)
            if limit.cancelled_caught:
                raise EngineAway(f"network {network} was not connected after {RECONNECT_LIMIT_S:g} s")
