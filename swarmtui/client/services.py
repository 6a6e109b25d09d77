"""`cluster.services`: creates, inspects, updates and removes services."""

import builtins
import os
from collections.abc import Callable, Mapping, Sequence
from functools import partial

import attrs

from swarmtui.client.arguments import as_names, as_text
from swarmtui.client.changes import (
    change_service,
    change_spec,
    create_service,
    replace_record,
    resume_update,
    roll_back,
)
from swarmtui.client.errors import Refused
from swarmtui.client.given_specs import as_spec, as_variables
from swarmtui.client.replicated_state import ReplicatedState
from swarmtui.client.secrets import reference_binder
from swarmtui.client.targets import ServiceTarget, live_tasks
from swarmtui.client.tasks import wait_until_ended
from swarmtui.datadir.markers.moved_ports import read_port_table
from swarmtui.objects.addresses import slot_ports
from swarmtui.objects.fixed_ports import why_limited_to_one_task
from swarmtui.objects.image_label import with_image_label
from swarmtui.objects.notations import merge_env
from swarmtui.objects.operations import Remove, Transaction
from swarmtui.objects.records import Service, Task
from swarmtui.objects.secret_references import service_references
from swarmtui.objects.specs import (
    ContainerSpec,
    FileReference,
    ReplicatedJobMode,
    ReplicatedMode,
    ServiceSpec,
    TaskSpec,
)
from swarmtui.objects.updates import apply_stop, with_spec
from swarmtui.parsing.command_text import read_program
lazy from swarmtui.client.health import wait_healthy
lazy from swarmtui.client.power import start_service
lazy from swarmtui.client.power_plan import plan_start


class Services:
    """`cluster.services`: manage services, by name or ID."""

    def __init__(self, state: ReplicatedState) -> None:
        self._state = state

    async def create(
        self,
        name: str,
        *,
        command: Sequence[str] = (),
        replicas: int = 1,
        environment: Mapping[str, str] | None = None,
        secrets: Sequence[str] = (),
        configs: Sequence[str] = (),
        spec: ServiceSpec | None = None,
    ) -> str:
        """Create a service and return its ID, without waiting for the tasks. A string command is split into arguments
        and runs without a shell. A `spec` overrides all other arguments, even `name`. Raises Refused if the tasks could
        never run."""
        if spec is None:
            container = ContainerSpec(
                args=read_program(command) if isinstance(command, str) else tuple(command),
                env=as_variables("environment", environment or {}),
                secrets=tuple(FileReference(secret, secret) for secret in as_names("secrets", secrets)),
                configs=tuple(FileReference(config, config) for config in as_names("configs", configs)),
            )
            template = with_image_label(TaskSpec(container))
            spec = ServiceSpec(name, task_template=template, mode=ReplicatedMode(replicas))
        spec = as_spec("spec", spec)
        if any(service_references(spec)):
            bind = await reference_binder(self._state)
            spec = bind(spec)
        return (await create_service(self._state, spec)).id

    async def list(self) -> builtins.list[Service]:
        """Return all services, sorted by name."""
        records = (await self._state.records(Service.TABLE)).records
        return sorted((record for record in records if isinstance(record, Service)), key=lambda service: service.name)

    async def inspect(self, service: str) -> Service:
        """Return one service. Raises Refused if it does not exist."""
        for record in await self.list():
            if service in (record.id, record.name):
                return record
        raise Refused("absent", f"no such service: {service}; see swarmtui service ls")

    async def address(self, service: str, port: int | None = None) -> str:
        """Return the service's published address, such as `127.0.0.1:8080`: the first, or the one for the `port`
        that the service listens on. TCP ports come before UDP ports. Raises Refused if there is none."""
        record = await self.inspect(service)
        connections = self._state.connections
        table = read_port_table(connections.directory, connections.manifest.id)
        if address := table.address_of(record.spec, port) or table.address_of(record.spec, port, "udp"):
            return address
        ports = [
            f"{config.published_port}:{config.target_port or 'auto'}" for config in record.spec.endpoint_spec.ports
        ]
        ports += [f"{number}:{number}" for number in slot_ports(record.spec)]
        if port is None or not ports:
            raise Refused("absent", f"{record.name} does not publish a port; add one to the service's `ports`")
        advice = "pass the port that it listens on, which follows the colon, or no port for the first"
        raise Refused(
            "absent", f"{record.name} has no address for port {port}; {advice}; its ports: {', '.join(ports)}"
        )

    async def wait_healthy(self, *services: str, timeout_s: float = 60.0) -> None:
        """Wait until these services work, by the verdict of `status --wait`; by default, all that are not stopped or
        scheduled. Raises NotHealthy after the timeout, or at once if one has failed for good. Raises Refused if a
        service does not exist."""
        await wait_healthy(self._state, [as_text("each service", name) for name in services], timeout_s)

    async def update(
        self,
        service: str,
        change: Callable[[ServiceSpec], ServiceSpec] | None = None,
        *,
        environment: Mapping[str, str] | None = None,
        against: Service | None = None,
    ) -> None:
        """Replace the service's spec with `change(spec)`, merge `environment` into its variables, and resume a paused
        update. A default image label follows the change. Raises Refused if the new tasks could never run.

        After a concurrent update, `change` is called again with the new spec; Conflict is raised if both set the same
        field. With `against`, a service read earlier, any concurrent change to the spec raises Conflict."""
        if change is None and environment is None:
            raise TypeError("update needs change, environment or both")
        variables = as_variables("environment", environment or {})
        if environment and None in environment.values():
            raise TypeError("a value of environment cannot be None; to remove a variable, pass change")
        record = against or await self.inspect(service)
        bind = await reference_binder(self._state)

        def changed_spec(spec: ServiceSpec) -> ServiceSpec:
            if change is not None:
                spec = as_spec("the result of change", change(spec))
            if variables:
                spec = _with_variables(spec, variables)
            return bind(spec)

        await self._change_spec(record, changed_spec, require_same_spec=against is not None)
        await resume_update(self._state, record)

    async def _change_spec(
        self, service: Service, change: Callable[[ServiceSpec], ServiceSpec], *, require_same_spec: bool = False
    ) -> None:
        def apply_change(spec: ServiceSpec) -> ServiceSpec:
            new_spec = change(spec)
            return attrs.evolve(
                new_spec, task_template=with_image_label(new_spec.task_template, before=spec.task_template)
            )

        if not require_same_spec:
            await change_spec(self._state, service, apply_change, with_spec)
            return
        updated = with_spec(service, apply_change(service.spec))
        await replace_record(self._state, service, updated)

    async def scale(self, service: str, replicas: int) -> None:
        """Set the number of replicas. Raises Refused for a global service, or if they would share a fixed port."""

        def with_replicas(spec: ServiceSpec) -> ServiceSpec:
            if not isinstance(spec.mode, ReplicatedMode | ReplicatedJobMode):
                raise Refused("invalid", f"{spec.name} is global: it runs one task per node and cannot be scaled")
            scaled = attrs.evolve(spec, mode=attrs.evolve(spec.mode, replicas=replicas))
            if reason := why_limited_to_one_task(scaled):
                raise Refused("invalid", f"{spec.name}: {reason}")
            return scaled

        await self._change_spec(await self.inspect(service), with_replicas)

    async def rollback(self, service: str) -> None:
        """Restore the previous spec, replacing tasks according to `rollback_config`. A second rollback undoes the
        first. Raises Refused if there is no previous spec, or if its tasks could never run, as without their image."""
        await roll_back(self._state, await self.inspect(service), self._state.connections.directory, os.environ)

    async def stop(self, service: str) -> None:
        """Stop the service's tasks until `start` is called, and wait until they have ended. The service is kept."""
        record = await self.inspect(service)
        stopped = await change_service(self._state, record, partial(apply_stop, by_name=True))
        names = await self._state.names()
        await wait_until_ended(self._state, live_tasks(names, ServiceTarget(stopped)), with_grace=True)

    async def start(self, service: str) -> None:
        """Start a stopped service and its stopped dependencies, or the replicas that will not be restarted. Running
        tasks are left alone. Does not wait for the new tasks."""
        record = await self.inspect(service)
        names = await self._state.names()
        await start_service(self._state, self._state.connections, names, plan_start(names, record))

    async def remove(self, service: str) -> None:
        """Remove the service immediately. Its tasks are removed once they have stopped."""
        record = await self.inspect(service)
        await self._state.transact(Transaction((Remove(Service.TABLE, record.id),)))

    async def tasks(self, service: str) -> Sequence[Task]:
        """Return the service's tasks, including past ones."""
        service_record = await self.inspect(service)
        records = (await self._state.records(Task.TABLE, service_id=service_record.id)).records
        return [record for record in records if isinstance(record, Task)]


def _with_variables(spec: ServiceSpec, variables: Sequence[str]) -> ServiceSpec:
    task = spec.task_template
    program = attrs.evolve(task.container_spec, env=merge_env(task.container_spec.env, variables))
    return attrs.evolve(spec, task_template=attrs.evolve(task, container_spec=program))
