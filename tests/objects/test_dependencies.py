"""Examples of `depends_on` conditions that are and are not met."""

import math
from typing import Any

import attrs
import pytest

from swarmtui.objects.dependencies import (
    RecordLookup,
    describe_waiting,
    find_cycle,
    make_lookup,
    seconds_until_met,
    topological_groups,
    unmet_dependencies,
    why_not_running,
)
from swarmtui.objects.records import NODE_WAS_RESTARTED, Node, NodeStatus, Service, Task, TaskStatus
from swarmtui.objects.run_state import RunState
from swarmtui.objects.specs import (
    ContainerSpec,
    Dependency,
    HealthConfig,
    NodeSpec,
    ReplicatedMode,
    ServiceSpec,
    TaskSpec,
)
from swarmtui.objects.states import DependencyCondition, NodeState, Runtime, TaskCause, TaskState

STARTED, HEALTHY, COMPLETED = DependencyCondition
CHECKED = TaskSpec(ContainerSpec(healthcheck=HealthConfig(("CMD", "true"))))
PLAIN = TaskSpec()
NOW = 1000.0


def db(replicas: int = 1, template: TaskSpec = PLAIN) -> Service:
    return Service(id="s1", spec=ServiceSpec("db", mode=ReplicatedMode(replicas), task_template=template))


def task(state: TaskState, age_s: float = 10.0, slot: int = 1, **more: Any) -> Task:
    status = TaskStatus(state, NOW - age_s, error=more.pop("error", ""))
    fields = {"id": f"t{slot}", "service_id": "s1", "service_name": "db", "node_id": "n1", **more}
    return Task(slot=slot, status=status, **fields)


def lookup(service: Service | None, *tasks: Task, node: NodeState = NodeState.READY) -> RecordLookup:
    there = Node(id="n1", spec=NodeSpec(), status=NodeStatus(node))
    return RecordLookup(lambda name: service, lambda id: tasks, lambda id: there, NOW)


@pytest.mark.parametrize(
    ("condition", "state", "expected"),
    [
        (STARTED, TaskState.READY, math.inf),
        (STARTED, TaskState.STARTING, 0),
        (STARTED, TaskState.FAILED, 0),
        (STARTED, TaskState.REJECTED, math.inf),
        (STARTED, TaskState.SHUTDOWN, math.inf),  # stopped by `down`, and to be started again
        (HEALTHY, TaskState.STARTING, math.inf),
        (HEALTHY, TaskState.RUNNING, 0),
        (HEALTHY, TaskState.COMPLETE, math.inf),
        (COMPLETED, TaskState.RUNNING, math.inf),
        (COMPLETED, TaskState.COMPLETE, 0),
        (COMPLETED, TaskState.FAILED, math.inf),
    ],
)
def test_each_condition_is_met_by_its_own_states(condition: Any, state: TaskState, expected: float) -> None:
    assert seconds_until_met(Dependency("db", condition), lookup(db(), task(state))) == expected


def test_without_a_health_check_a_task_is_healthy_once_it_has_run_for_a_second() -> None:
    healthy = Dependency("db", HEALTHY)
    assert seconds_until_met(healthy, lookup(db(), task(TaskState.RUNNING, 0.25))) == 0.75
    assert seconds_until_met(healthy, lookup(db(), task(TaskState.RUNNING, -3600.0))) == 0  # The clock was set back.
    checked = task(TaskState.RUNNING, 0.25, spec=CHECKED)
    assert seconds_until_met(healthy, lookup(db(template=CHECKED), checked)) == 0


def test_a_lost_or_stopping_task_meets_no_condition() -> None:
    healthy = Dependency("db", HEALTHY)
    assert seconds_until_met(healthy, lookup(db(), task(TaskState.RUNNING), node=NodeState.DOWN)) == math.inf
    assert (
        seconds_until_met(healthy, lookup(db(), task(TaskState.RUNNING, desired_state=TaskState.SHUTDOWN))) == math.inf
    )
    lost = task(TaskState.FAILED, error=NODE_WAS_RESTARTED)
    assert seconds_until_met(Dependency("db", STARTED), lookup(db(), lost)) == math.inf


@pytest.mark.parametrize("condition", [STARTED, HEALTHY])
def test_a_task_whose_node_is_stopping_meets_no_condition(condition: Any) -> None:
    running = task(TaskState.RUNNING)
    leaving = attrs.evolve(running, status=attrs.evolve(running.status, cause=TaskCause.NODE_STOPPING))
    assert seconds_until_met(Dependency("db", condition), lookup(db(), leaving)) == math.inf


def test_tasks_of_an_older_spec_do_not_count() -> None:
    old = task(TaskState.RUNNING, service_spec_version=1)
    assert seconds_until_met(Dependency("db", HEALTHY), lookup(db(template=CHECKED), old)) == math.inf


def test_a_job_of_several_tasks_is_complete_when_all_are() -> None:
    completed, first, second = Dependency("db", COMPLETED), task(TaskState.COMPLETE), task(TaskState.COMPLETE, slot=2)
    assert seconds_until_met(completed, lookup(db(2), first)) == math.inf
    assert seconds_until_met(completed, lookup(db(2), first, second)) == 0


def test_a_missing_or_scaled_to_0_dependency_counts_as_met() -> None:
    assert seconds_until_met(Dependency("db", HEALTHY), lookup(None)) == 0
    assert seconds_until_met(Dependency("db", HEALTHY), lookup(db(0))) == 0


@pytest.mark.parametrize(
    ("dependency", "run_state", "state", "expected"),
    [
        (Dependency("db", COMPLETED), RunState.STOPPED, TaskState.SHUTDOWN, math.inf),
        (Dependency("db", COMPLETED), RunState.STOPPED, TaskState.FAILED, math.inf),
        (Dependency("db", COMPLETED), RunState.STOPPED, TaskState.COMPLETE, 0),
        (Dependency("db", COMPLETED), RunState.LEFT_OUT, TaskState.SHUTDOWN, 0),
        (Dependency("db", COMPLETED, required=False), RunState.STOPPED, TaskState.SHUTDOWN, 0),
        (Dependency("db", HEALTHY), RunState.STOPPED, TaskState.SHUTDOWN, 0),  # the user may run it by hand
    ],
)
def test_a_stopped_dependency_counts_as_met_unless_it_must_complete(
    dependency: Dependency, run_state: RunState, state: TaskState, expected: float
) -> None:
    assert seconds_until_met(dependency, lookup(attrs.evolve(db(), run_state=run_state), task(state))) == expected


def test_an_optional_dependency_counts_as_met_once_it_fails() -> None:
    failed = task(TaskState.FAILED)
    assert seconds_until_met(Dependency("db", HEALTHY, required=False), lookup(db(), failed)) == 0
    assert (
        seconds_until_met(Dependency("db", HEALTHY, required=False), lookup(db(), task(TaskState.STARTING))) == math.inf
    )


@pytest.mark.parametrize(
    ("history", "expected"),
    [
        ((TaskState.SHUTDOWN, TaskState.FAILED), 0),
        ((TaskState.FAILED, TaskState.SHUTDOWN), math.inf),  # it recovered, and `down` stopped it
        ((TaskState.FAILED, TaskState.RUNNING), math.inf),  # it recovered, and was lost with its node
    ],
)
def test_only_the_last_attempt_of_an_optional_dependency_counts(history: Any, expected: float) -> None:
    over = [task(state, spec_version=age, desired_state=TaskState.SHUTDOWN) for age, state in enumerate(history)]
    known = lookup(db(), task(TaskState.STARTING, spec_version=9), *reversed(over))
    assert seconds_until_met(Dependency("db", HEALTHY, required=False), known) == expected


@pytest.mark.parametrize("earlier", [TaskState.FAILED, TaskState.COMPLETE])
@pytest.mark.parametrize("last", [TaskState.SHUTDOWN, TaskState.RUNNING])  # stopped by `down`, or lost with its node
def test_an_exit_before_the_last_attempt_does_not_count_as_a_start(earlier: TaskState, last: TaskState) -> None:
    first, second = (
        task(one, spec_version=age, desired_state=TaskState.SHUTDOWN) for age, one in enumerate((earlier, last))
    )
    waiting = task(TaskState.READY, spec_version=9, desired_state=TaskState.READY)
    assert seconds_until_met(Dependency("db", STARTED), lookup(db(), waiting, first)) == 0
    assert seconds_until_met(Dependency("db", STARTED), lookup(db(), waiting, second, first)) == math.inf


def test_a_waiting_task_gets_a_readable_reason() -> None:
    missing = unmet_dependencies(
        (Dependency("db", HEALTHY), Dependency("migrate", COMPLETED)), lookup(db(), task(TaskState.READY))
    )
    assert describe_waiting(missing) == "waits for db to be healthy and migrate to complete"
    web = Service(id="s2", spec=ServiceSpec("web", depends_on=(Dependency("db", HEALTHY),)))
    held = task(TaskState.READY, desired_state=TaskState.READY, service_id="s2", service_name="web")
    nodes = [Node(id="n1", spec=NodeSpec(), status=NodeStatus(NodeState.READY))]
    begun, runs = task(TaskState.STARTING, spec=CHECKED), task(TaskState.RUNNING)
    begun = attrs.evolve(
        begun, status=attrs.evolve(begun.status, message="not healthy yet: nothing listens on port 5432")
    )
    assert why_not_running(held, make_lookup([db(), web], [begun, held], nodes, NOW)) == "waits for db to be healthy"
    assert why_not_running(held, make_lookup([db(), web], [runs, held], nodes, NOW)) == ""
    assert why_not_running(begun, make_lookup([db(), web], [begun], nodes, NOW)) == begun.status.message


def test_cycles_are_found_and_services_are_sorted_topologically() -> None:
    graph = {"a": ["b", "c"], "b": ["c"], "c": [], "x": ["y"], "y": ["z"], "z": ["y"], "own": ["own"]}
    assert find_cycle("a", graph) == []
    assert find_cycle("x", graph) == []  # x only leads into a cycle.
    assert find_cycle("y", graph) == ["y", "z", "y"]
    assert find_cycle("own", graph) == ["own", "own"]
    assert topological_groups("abc", graph) == [["c"], ["b"], ["a"]]
    assert topological_groups(["own", "y", "z"], graph) == [["own"], ["y", "z"]]


@pytest.mark.parametrize(("container_id", "expected"), [("", math.inf), ("c1", 0)])
def test_a_container_has_started_only_once_it_exists(container_id: str, expected: float) -> None:
    template = TaskSpec(ContainerSpec("box"), runtime=Runtime.CONTAINER)
    starting = task(TaskState.STARTING, spec=template)
    starting = attrs.evolve(starting, status=attrs.evolve(starting.status, container_id=container_id))
    assert seconds_until_met(Dependency("db", STARTED), lookup(db(template=template), starting)) == expected


@pytest.mark.parametrize(("condition", "state"), [(STARTED, TaskState.FAILED), (COMPLETED, TaskState.COMPLETE)])
@pytest.mark.parametrize(("ended_at", "expected"), [(10, math.inf), (30, 0)], ids=["replaced", "ended last"])
def test_a_replaced_task_does_not_count_after_the_service_returns_to_its_spec(condition, state, ended_at, expected):
    first = task(state, spec_version=1, version=ended_at)
    other = task(TaskState.SHUTDOWN, id="other", spec=CHECKED, spec_version=2, version=20)
    service = attrs.evolve(db(), spec_version=3)
    assert seconds_until_met(Dependency("db", condition), lookup(service, first, other)) == expected
