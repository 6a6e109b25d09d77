"""After random faults and changes and then a quiet period, every service has its desired tasks and a bounded history.

Throughout, no slot has two runnable tasks, or two processes on reachable nodes.
"""

import os
from collections.abc import Callable

import attrs
import pytest
from hypothesis import HealthCheck, example, given, settings
from hypothesis import strategies as st

from swarmtui.objects.operations import Update
from swarmtui.objects.records import Cluster, Node, Service
from swarmtui.objects.specs import Dependency, GlobalMode, UpdateConfig
from swarmtui.objects.states import Availability, DependencyCondition, FailureAction, NodeState, TaskState, UpdateOrder
from swarmtui.objects.updates import apply_rollback, with_spec
from tests.manager.minicluster import MiniCluster, Program

NODES = ("n1", "n2", "n3", "n4")
SERVICES = ("web", "api", "agent")
PROGRAMS = (
    Program(),
    Program(ends=1.7, code=1),
    Program(ends=2.3, code=0),
    Program(rejected=True),
    Program(stop_s=2.0),
    Program(starts_s=1.5),
)

node = st.sampled_from(NODES)
service = st.sampled_from(SERVICES)
step = st.one_of(
    st.tuples(st.just("wait"), st.sampled_from((0.0, 0.05, 0.6, 1.1, 4.0))),
    st.tuples(st.just("create"), service, st.integers(0, 6)),
    st.tuples(st.just("scale"), service, st.integers(0, 8)),
    st.tuples(st.just("update"), service, st.integers(0, 3), st.booleans()),
    st.tuples(st.just("constrain"), service, st.sampled_from(("", "node.labels.zone == a", "node.labels.zone != a"))),
    st.tuples(st.just("depend"), st.sampled_from(("web", "agent")), st.sampled_from((None, *DependencyCondition))),
    st.tuples(st.just("policy"), service, st.sampled_from(list(FailureAction))),
    st.tuples(st.just("roll_back"), service),
    st.tuples(st.just("remove"), service),
    st.tuples(st.just("program"), service, st.sampled_from(PROGRAMS)),
    st.tuples(st.just("kill"), node),
    st.tuples(st.just("start"), node),
    st.tuples(st.just("break"), node),
    st.tuples(st.just("availability"), node, st.sampled_from(list(Availability))),
    st.tuples(st.just("drain_start_first"), node),
    st.tuples(st.just("rebalance"), st.sampled_from(("web", "api"))),
    st.tuples(st.just("pause"), node),
    st.tuples(st.just("resume"), node),
    st.tuples(st.just("lead")),
    st.tuples(st.just("history"), st.sampled_from((0, 1, 3, 5))),
    st.tuples(st.just("lag"), st.sampled_from((0.0, 0.5, 0.9))),
)


class Chaos:
    """Performs the random steps. A step that does not apply at the moment does nothing."""

    def __init__(self, seed: int, start_first: bool) -> None:
        self.cluster = MiniCluster(4, seed=seed, zones="ab", restart_delay_max_s=8.0)
        self.order = UpdateOrder.START_FIRST if start_first else UpdateOrder.STOP_FIRST
        self.cluster.overlap_allowed = start_first
        self.cluster.run(0.5)

    def do(self, step: tuple) -> None:  # type: ignore[type-arg]
        name, *arguments = step
        action: Callable[..., None] = getattr(self, f"do_{name}")
        action(*arguments)
        self.cluster.round()

    def exists(self, name: str) -> bool:
        return self.cluster.store.get(Service, f"id-{name}") is not None

    def do_wait(self, seconds: float) -> None:
        self.cluster.run(seconds)

    def do_create(self, name: str, replicas: int) -> None:
        if not self.exists(name) and not self.cluster.tasks(name):
            count = None if name == "agent" else replicas
            self.cluster.service(name, count, update=UpdateConfig(order=self.order))

    def do_scale(self, name: str, replicas: int) -> None:
        if self.exists(name) and name != "agent":
            self.cluster.scale(name, replicas)

    def edit(self, name: str, change: Callable[[Service], Service]) -> None:
        if self.exists(name):
            found = self.cluster.store.get(Service, f"id-{name}")
            assert found is not None
            changed = with_spec(found, change(found).spec)
            self.cluster.apply(Update(changed, spec_version=found.spec_version))

    def do_policy(self, name: str, action: FailureAction) -> None:
        def change(found: Service) -> Service:
            config = attrs.evolve(found.spec.update_config, failure_action=action)
            return attrs.evolve(found, spec=attrs.evolve(found.spec, update_config=config))

        self.edit(name, change)

    def do_roll_back(self, name: str) -> None:
        found = self.cluster.store.get(Service, f"id-{name}")
        if found is not None and found.previous_spec is not None:
            self.cluster.apply(Update(apply_rollback(found, self.cluster.moment.wall), version=found.version))

    def order_again(self, name: str) -> None:
        """Resume the service's update if it is paused."""
        found = self.cluster.store.get(Service, f"id-{name}")
        if found is not None and found.update_status is not None and found.update_status.state.is_paused:
            self.cluster.apply(Update(attrs.evolve(found, update_status=None), version=found.version))

    def do_update(self, name: str, version: int, wait: bool) -> None:
        def change(found: Service) -> Service:
            template = attrs.evolve(found.spec.task_template, force_update=version)
            return attrs.evolve(found, spec=attrs.evolve(found.spec, task_template=template))

        self.edit(name, change)

    def do_constrain(self, name: str, constraint: str) -> None:
        def change(found: Service) -> Service:
            template = found.spec.task_template
            placement = attrs.evolve(template.placement, constraints=(constraint,) if constraint else ())
            return attrs.evolve(
                found, spec=attrs.evolve(found.spec, task_template=attrs.evolve(template, placement=placement))
            )

        self.edit(name, change)

    def do_depend(self, name: str, condition: DependencyCondition | None) -> None:
        """Make the service depend on `api`, which has no dependencies itself."""
        restart = condition is DependencyCondition.STARTED
        depends_on = (Dependency("api", condition, restart=restart),) if condition is not None else ()
        self.edit(name, lambda found: attrs.evolve(found, spec=attrs.evolve(found.spec, depends_on=depends_on)))

    def do_remove(self, name: str) -> None:
        if self.exists(name):
            self.cluster.remove_service(name)

    def do_program(self, name: str, program: Program) -> None:
        self.cluster.programs[name] = program

    def do_kill(self, name: str) -> None:
        if self.cluster.agents[name].alive:
            self.cluster.resume(name)
            self.cluster.kill(name)

    def do_start(self, name: str) -> None:
        if not self.cluster.agents[name].alive:
            self.cluster.start(name)

    def do_break(self, name: str) -> None:
        self.cluster.break_session(name)

    def do_availability(self, name: str, availability: Availability) -> None:
        self.cluster.edit_node(name, availability=availability)

    def do_drain_start_first(self, name: str) -> None:
        self.cluster.drain(name, UpdateOrder.START_FIRST)

    def do_rebalance(self, name: str) -> None:
        if self.exists(name):
            self.cluster.rebalance(name)

    def do_pause(self, name: str) -> None:
        self.cluster.overlap_allowed = True
        self.cluster.pause(name)

    def do_resume(self, name: str) -> None:
        self.cluster.resume(name)

    def do_lead(self) -> None:
        self.cluster.lead()

    def do_history(self, limit: int) -> None:
        self.cluster.edit_cluster(task_history_limit=limit)

    def do_lag(self, lag: float) -> None:
        self.cluster.lag = lag

    def quiet(self) -> None:
        """Remove all faults and let the cluster settle."""
        cluster = self.cluster
        cluster.lag = 0.0
        for name in NODES:
            self.do_resume(name)
            self.do_start(name)
            self.do_availability(name, Availability.ACTIVE)
        for name in SERVICES:
            cluster.programs[name] = Program()
            self.do_constrain(name, "")
            found = cluster.store.get(Service, f"id-{name}")
            if found is not None and any(
                one.condition is DependencyCondition.COMPLETED for one in found.spec.depends_on
            ):
                self.do_depend(name, DependencyCondition.HEALTHY)  # a program that keeps running never completes
        for agent in cluster.agents.values():
            for process in agent.tasks.values():
                if process.ends_at is not None and process.task.desired_state <= TaskState.RUNNING:
                    process.ends_at = None
        cluster.run(50.0)
        for name in SERVICES:
            self.order_again(name)
        cluster.run(100.0)

    def count(self) -> None:
        cluster = self.cluster
        limit = cluster.store.all(Cluster)[0].task_history_limit
        assert [found.status.state for found in cluster.store.all(Node)] == [NodeState.READY] * 4
        for name in SERVICES:
            self.count_service(name, limit)
        for agent in cluster.agents.values():
            for task in agent.running():
                stored = cluster.store.get(type(task), task.id)
                assert stored is not None
                assert stored.desired_state is TaskState.RUNNING

    def count_service(self, name: str, limit: int) -> None:
        cluster = self.cluster
        tasks = cluster.tasks(name)
        found = cluster.store.get(Service, f"id-{name}")
        if found is None:
            assert tasks == []
            return
        assert found.moves == ()
        running = cluster.running(name)
        slots = [task.slot or task.node_id for task in running]
        wanted = 4 if isinstance(found.mode, GlobalMode) else found.mode.replicas
        assert len(set(slots)) == len(slots) == wanted
        assert all(
            task.spec == found.spec.task_template or task.spec.placement != found.spec.task_template.placement
            for task in running
        )
        meant = [task for task in tasks if task.desired_state <= TaskState.RUNNING]
        assert len(meant) == wanted
        for slot in {(task.slot, task.slot or task.node_id) for task in tasks}:
            held = [task for task in tasks if (task.slot, task.slot or task.node_id) == slot]
            assert len(held) <= max(limit, 1)


@pytest.mark.slow
@settings(
    max_examples=int(os.environ.get("SWARMTUI_EXAMPLES", "60")),
    deadline=None,
    suppress_health_check=[HealthCheck.too_slow, HealthCheck.data_too_large],
)
@given(seed=st.integers(0, 2**16), start_first=st.booleans(), steps=st.lists(step, min_size=5, max_size=40))
@example(  # the update must not complete while a slot's new task is being restarted
    seed=0,
    start_first=True,
    steps=[("kill", "n4"), ("update", "web", 1, False), ("kill", "n3"), ("wait", 0.0), ("kill", "n1")],
)
@example(  # the update completes although its new task is given up, because the constraint is removed again
    seed=0,
    start_first=True,
    steps=[("wait", 0.0), ("wait", 0.0), ("wait", 0.05), ("constrain", "web", "node.labels.zone == a"), ("history", 0)],
)
@example(  # a removed constraint that only adds tasks is reported once they run
    seed=0, start_first=False, steps=[*[("wait", 0.0)] * 4, ("constrain", "agent", "node.labels.zone == a")]
)
def test_every_service_converges_to_its_spec_after_random_changes_and_faults(
    seed: int, start_first: bool, steps: list
) -> None:  # type: ignore[type-arg]
    chaos = Chaos(seed, start_first)
    for name in SERVICES:
        chaos.do_create(name, 3)
    for each in steps:
        chaos.do(each)
    chaos.quiet()
    chaos.count()
    cluster = chaos.cluster
    for reconciler in cluster.manager.control_loops:
        reconciler.rescan(cluster.moment)
    assert cluster.manager.reconcile(cluster.moment) == []
