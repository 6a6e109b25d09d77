"""Simulates the operator in runs that test rolling updates.

It deploys good and bad versions under every restart policy, and interrupts the updates with other commands.
"""

from collections.abc import Callable, Mapping

import attrs

from swarmtui.manager.reconciler import get_cluster
from swarmtui.objects import updates
from swarmtui.objects.operations import Create, Operation, Update
from swarmtui.objects.quantities import SECOND_NS
from swarmtui.objects.records import Node, Service
from swarmtui.objects.specs import (
    ContainerSpec,
    GlobalMode,
    HealthConfig,
    ReplicatedMode,
    RestartPolicy,
    ServiceMode,
    ServiceSpec,
    UpdateConfig,
    with_forced_update,
)
from swarmtui.objects.states import Availability, FailureAction, RestartCondition, UpdateOrder
from swarmtui.objects.updates import apply_force, apply_restart, apply_resume, apply_rollback, apply_start, apply_stop
from swarmtui.sim.faults.node_faults import NodeFaults
from swarmtui.sim.scheduling.agents import SimulatedAgent
from swarmtui.sim.scheduling.programs import SimulatedProgram
from swarmtui.sim.scheduling.state import SchedulingState
from swarmtui.store import Store

MONITOR_S = 1.5
REPLICAS_MAX = 3
DOWN_TAKES_S = 0.2  # time between stopping the tasks and stopping the nodes in a shutdown
FORCED_LABEL = "forced"  # a label with the `force_update` counter, which tells a forced update from a restart
MODES: tuple[ServiceMode, ...] = (GlobalMode(), ReplicatedMode(1), ReplicatedMode(REPLICAS_MAX))
POLICIES = (
    RestartPolicy(RestartCondition.ANY),
    RestartPolicy(RestartCondition.NONE),
    RestartPolicy(RestartCondition.ON_FAILURE),
    RestartPolicy(RestartCondition.ON_FAILURE, max_attempts=1),
)


class UpdateOperator:
    def __init__(
        self, scheduling: SchedulingState, agents: Mapping[str, SimulatedAgent], node_faults: NodeFaults
    ) -> None:
        self.scheduling = scheduling
        self.agents = agents
        self.node_faults = node_faults
        self.cluster = scheduling.cluster
        self.rng = scheduling.rng
        self._shutdown_versions: set[int] = (
            set()
        )  # shutdowns already carried out, identified by the cluster record's version

    def create_services(self) -> list[Create]:
        specs = [
            ServiceSpec(f"s{number}", mode=self.rng.choice(MODES)) for number in range(self.cluster.parameters.services)
        ]
        return [
            Create(Service(id=spec.name, spec=self._spec_with_program(spec, SimulatedProgram.GOOD))) for spec in specs
        ]

    def random_operations(self, store: Store) -> tuple[Operation, ...]:
        """Return the operations of a random command, or none to let the cluster work.

        If a shutdown is committed, this call carries it out, and the next one cancels it.
        """
        settings = get_cluster(store)
        chance = self.rng.random()
        if settings.shutting_down and settings.version not in self._shutdown_versions:
            self._shutdown_versions.add(settings.version)
            self._shut_down_cluster()
            return ()
        if settings.shutting_down or chance < 0.04:
            return (Update(attrs.evolve(settings, shutting_down=not settings.shutting_down), version=settings.version),)
        if chance < 0.3:
            node = self.rng.choice(store.all(Node))
            availability = self.rng.choice([Availability.ACTIVE, Availability.ACTIVE, Availability.DRAIN])
            spec = attrs.evolve(node.spec, availability=availability, drain_order=self.rng.choice(list(UpdateOrder)))
            return (Update(attrs.evolve(node, spec=spec), spec_version=node.spec_version),)
        service = self.rng.choice(store.all(Service))
        is_under_way = service.update_status is not None and service.update_status.state.is_under_way
        if not store.tasks(service_id=service.id) and not service.wants_none:
            return ()
        if service.wants_none and chance < 0.75:
            return (Update(self._start_or_rescale(service), version=service.version),)
        # Usually let an update proceed undisturbed, so that many updates reach their end.
        if (is_under_way or updates.awaits_update(service)) and chance < 0.8:
            return ()
        command = self._random_service_change if self.rng.random() < 0.55 else self._random_lifecycle_command
        return (Update(command(service), version=service.version),)

    def recovery_operations(self, store: Store) -> tuple[Update, ...]:
        """Start or scale up each service that wants no tasks. Its pending update can only finish once tasks run."""
        return tuple(
            Update(self._start_or_rescale(service), version=service.version)
            for service in store.all(Service)
            if service.wants_none
        )

    def _start_or_rescale(self, service: Service) -> Service:
        if service.stopped:
            return apply_start(service)
        return updates.with_spec(service, attrs.evolve(service.spec, mode=self._random_replicas()))

    def _random_lifecycle_command(self, service: Service) -> Service:
        commands: list[Callable[[Service], Service]]
        commands = [apply_restart, apply_restart, apply_start, apply_stop, apply_resume]
        command = self.rng.choice([*commands, _with_labeled_forced_update, _scaled_to_zero])
        self.cluster.counts[f"orders {command.__name__.lstrip('_')}"] += 1
        return command(service)

    def _shut_down_cluster(self) -> None:
        self.cluster.counts["downs"] += 1
        for agent in self.agents.values():
            agent.stop_tasks()
        self.cluster.after(DOWN_TAKES_S, self._power_off_nodes)

    def _power_off_nodes(self) -> None:
        if self.scheduling.in_fault_phase:
            self.node_faults.cut_power()

    def _random_service_change(self, service: Service) -> Service:
        chance = self.rng.random()
        if chance < 0.15 and service.previous_spec is not None:
            return apply_rollback(service, self.scheduling.wall_time)
        if chance < 0.3 and isinstance(service.mode, ReplicatedMode):
            return updates.with_spec(service, attrs.evolve(service.spec, mode=self._random_replicas()))
        program = self.rng.choice([SimulatedProgram.GOOD, SimulatedProgram.GOOD, *SimulatedProgram])
        return updates.with_spec(service, self._spec_with_program(service.spec, program))

    def _random_replicas(self) -> ReplicatedMode:
        return ReplicatedMode(self.rng.randint(1, REPLICAS_MAX))

    def _spec_with_program(self, spec: ServiceSpec, program: SimulatedProgram) -> ServiceSpec:
        health = HealthConfig(("TCP",)) if program.needs_health_check or self.rng.random() < 0.5 else None
        container = ContainerSpec("x:1", (program.value, self.scheduling.new_id()), healthcheck=health)
        return attrs.evolve(
            spec,
            task_template=attrs.evolve(
                spec.task_template, container_spec=container, restart_policy=self.rng.choice(POLICIES)
            ),
            update_config=self._random_update_config(self.rng.choice([FailureAction.PAUSE, FailureAction.ROLLBACK])),
            rollback_config=self._random_update_config(FailureAction.PAUSE),
        )

    def _random_update_config(self, action: FailureAction) -> UpdateConfig:
        parallelism = self.rng.randint(0, 2)
        order = self.rng.choice(list(UpdateOrder))
        return UpdateConfig(parallelism, failure_action=action, monitor_ns=int(MONITOR_S * SECOND_NS), order=order)


def _with_labeled_forced_update(service: Service) -> Service:
    spec = with_forced_update(service.spec)
    return apply_force(service, attrs.evolve(spec, labels={FORCED_LABEL: str(spec.task_template.force_update)}))


def _scaled_to_zero(service: Service) -> Service:
    if not isinstance(service.mode, ReplicatedMode):
        return apply_stop(service)
    return updates.with_spec(service, attrs.evolve(service.spec, mode=ReplicatedMode(0)))
