"""Simulates an operator who scales, updates and rolls back services and drains nodes at random."""

from collections.abc import Mapping

import attrs

from swarmtui.manager.reconciler import get_cluster
from swarmtui.objects.operations import Create, Operation, Remove, Transaction, Update
from swarmtui.objects.quantities import SECOND_NS
from swarmtui.objects.records import Cluster, Node, NodeStatus, Service
from swarmtui.objects.specs import (
    ContainerSpec,
    Dependency,
    GlobalMode,
    HealthConfig,
    NodeSpec,
    Placement,
    ReplicatedMode,
    ServiceMode,
    ServiceSpec,
    TaskSpec,
    UpdateConfig,
    with_forced_update,
)
from swarmtui.objects.states import Availability, DependencyCondition, FailureAction, NodeRole, NodeState, UpdateOrder
from swarmtui.objects.updates import apply_force, apply_resume, apply_rollback, with_spec
from swarmtui.sim.faults.node_faults import NodeFaults
from swarmtui.sim.nodes.machine import StoreMachine
from swarmtui.sim.scheduling.agents import SimulatedAgent
from swarmtui.sim.scheduling.jobs import JOB_MODES, Jobs
from swarmtui.sim.scheduling.state import SchedulingState
from swarmtui.sim.scheduling.update_operator import UpdateOperator
from swarmtui.store import Store

REPLICAS_MAX = 4
COMMAND_INTERVAL_S = 1.0  # mean time between the operator's commands
VARIED_INTERVAL_S = 0.4
SERVICES_MAX = 4
MODES: tuple[ServiceMode, ...] = (ReplicatedMode(3), GlobalMode()) * 2 + JOB_MODES


class Operator:
    """The operator of a run. In runs with `Parameters.updates`, the commands come from `updates` instead."""

    def __init__(
        self, scheduling: SchedulingState, agents: Mapping[str, SimulatedAgent], jobs: Jobs, node_faults: NodeFaults
    ) -> None:
        self.scheduling = scheduling
        self.agents = agents
        self.jobs = jobs
        self.cluster = scheduling.cluster
        self.rng = scheduling.rng
        self.is_varied = self.cluster.parameters.varied
        self.updates = UpdateOperator(scheduling, agents, node_faults) if self.cluster.parameters.updates else None
        self.start_first_service_ids: set[str] = set()  # services that have ever had a start-first update

    def submit_command(self) -> None:
        """Submit a random command to the leader, or a repair during recovery, and schedule the next command."""
        if not self.scheduling.is_active:
            return
        interval_s = VARIED_INTERVAL_S if self.is_varied or self.updates else COMMAND_INTERVAL_S
        self.cluster.after(self.rng.expovariate(1 / interval_s), self.submit_command)
        leader = self.cluster.leader
        if not leader or not isinstance(leader.machine, StoreMachine) or not leader.is_running or leader.core is None:
            return
        store = leader.machine.store
        if self.scheduling.in_fault_phase:
            operations = self._random_operations(store)
        else:
            operations = self._recovery_operations(store)
        if operations:
            self.cluster.counts["orders"] += 1
            leader.requests.write(Transaction(operations), lambda outcome: None)

    def _random_operations(self, store: Store) -> tuple[Operation, ...]:
        if not store.count(Cluster):
            return self._initial_operations()
        if self.updates:
            return self.updates.random_operations(store)
        if self.is_varied and self.rng.random() < 0.5:
            return (self._random_service_or_node_operation(store),)
        if self.rng.random() < 0.7:
            return (self._random_service_change(self.rng.choice(store.all(Service))),)
        node = self.rng.choice(store.all(Node))
        availability = self.rng.choice([Availability.ACTIVE, Availability.ACTIVE, Availability.DRAIN])
        spec_of_node = attrs.evolve(node.spec, availability=availability)
        return (Update(attrs.evolve(node, spec=spec_of_node), spec_version=node.spec_version),)

    def _random_service_change(self, service: Service) -> Update:
        """Return an operation that scales, updates or rolls back the service."""
        if service.is_job:
            return Update(self.jobs.random_change(service), version=service.version)
        chance = self.rng.random()
        if chance < 0.1 and service.previous_spec is not None:
            return Update(apply_rollback(service, self.scheduling.wall_time), version=service.version)
        if chance < 0.6 and isinstance(service.mode, ReplicatedMode):
            spec = attrs.evolve(service.spec, mode=ReplicatedMode(self.rng.randint(0, REPLICAS_MAX)))
        else:
            action = self.rng.choice(list(FailureAction))
            config = UpdateConfig(self.rng.randint(0, 2), failure_action=action, monitor_ns=SECOND_NS)
            if self.is_varied and self.rng.random() < 0.5:
                config = attrs.evolve(config, order=UpdateOrder.START_FIRST)
                self.start_first_service_ids.add(service.id)
            spec = attrs.evolve(with_forced_update(service.spec), update_config=config)
            self.cluster.counts["updates"] += 1
            if self.rng.random() < 0.7:
                return Update(apply_force(service, spec), version=service.version)
            return Update(with_spec(service, spec), version=service.version)
        return Update(with_spec(service, spec), spec_version=service.spec_version)

    def _initial_operations(self) -> tuple[Operation, ...]:
        """Return the operations that create the cluster record, the nodes and the first services."""
        nodes = [
            Create(
                Node(
                    id=id,
                    spec=NodeSpec(name=id, role=NodeRole.MANAGER),
                    role=NodeRole.MANAGER,
                    status=NodeStatus(NodeState.UNKNOWN, "", f"sim:{id}"),
                )
            )
            for id in self.agents
        ]
        # These are drawn even if they are not used, because the regression seeds depend on the draws.
        services = [self._create_service(number) for number in range(1, self.cluster.parameters.services + 1)]
        record = Cluster(id="sim", name="sim", restart_delay_s=0.5, node_timeout_s=1.5, agent_heartbeat_s=0.4)
        if self.updates:
            services = self.updates.create_services()
        return (Create(record), *nodes, *services)

    def _create_service(self, number: int) -> Create:
        """Return the operation that creates an initial service. Every second one depends on the previous one."""
        health = None
        depends_on: tuple[Dependency, ...] = ()
        if number % 2 == 0:
            health = HealthConfig(("TCP",))
            depends_on = (Dependency(f"s{number - 1}", DependencyCondition.HEALTHY),)
        spec = ServiceSpec(
            name=f"s{number}",
            mode=ReplicatedMode(self.rng.randint(1, REPLICAS_MAX)),
            task_template=TaskSpec(container_spec=ContainerSpec("x:1", ("run",), healthcheck=health)),
            depends_on=depends_on,
        )
        return Create(Service(id=f"service-{number}", spec=spec))

    def _random_service_or_node_operation(self, store: Store) -> Operation:
        """Return an operation that creates or removes a service of any mode, or pauses or relabels a node."""
        chance = self.rng.random()
        if chance < 0.5:
            node = self.rng.choice(store.all(Node))
            availability = self.rng.choice([Availability.ACTIVE, Availability.ACTIVE, Availability.PAUSE])
            spec = attrs.evolve(node.spec, availability=availability, labels={"zone": self.rng.choice("ab")})
            return Update(attrs.evolve(node, spec=spec), spec_version=node.spec_version)
        # Only the services that this method has created are removed. They are named after their IDs.
        added_services = [service for service in store.all(Service) if service.name == service.id]
        if added_services and (chance < 0.6 or store.count(Service) >= SERVICES_MAX):
            return Remove(Service.TABLE, self.rng.choice(added_services).id)
        template = TaskSpec(ContainerSpec("x:1", ("run",)), placement=Placement(("node.labels.zone != b",)))
        id = self.scheduling.new_id()
        return Create(Service(id=id, spec=ServiceSpec(id, task_template=template, mode=self.rng.choice(MODES))))

    def _recovery_operations(self, store: Store) -> tuple[Operation, ...]:
        """Return the operations that undo the operator's disruptions, so that the cluster can settle.

        They cancel a shutdown and, depending on the run's `Parameters`, resume paused updates and reactivate nodes.
        """
        updates: list[Update] = []
        if self.updates:
            updates += self.updates.recovery_operations(store)
        else:
            for service in store.all(Service):
                repaired = self.jobs.prepare_for_recovery(apply_resume(service))
                if repaired != service:
                    updates.append(Update(repaired, version=service.version))
        settings = get_cluster(store)
        if settings.shutting_down:
            updates.append(Update(attrs.evolve(settings, shutting_down=False), version=settings.version))
        if self.is_varied or self.updates:
            for node in store.all(Node):
                spec = attrs.evolve(node.spec, availability=Availability.ACTIVE, labels={})
                if spec != node.spec:
                    updates.append(Update(attrs.evolve(node, spec=spec), spec_version=node.spec_version))
        return tuple(updates)
