"""When `wait_healthy` considers a service healthy."""

from collections.abc import Collection

import attrs
import pytest

from swarmtui.health.convergence import compute_convergence
from swarmtui.health.readiness import CHANGE, UP, WORKING, has_exited_before_healthy, why_not_ready
from swarmtui.health.troubles import diagnose_service
from swarmtui.health.verdict import judge_service
from swarmtui.objects.records import Node, NodeStatus, Service, Task, TaskStatus
from swarmtui.objects.specs import (
    ContainerSpec,
    GlobalMode,
    HealthConfig,
    NodeSpec,
    ReplicatedMode,
    RestartPolicy,
    ServiceSpec,
    TaskSpec,
)
from swarmtui.objects.states import NodeState, RestartCondition, TaskState

NOW = 1000.0
WEB = Service(id="web", spec=ServiceSpec("web", mode=ReplicatedMode(2)), spec_version=5)


def task(slot: int, state: TaskState = TaskState.RUNNING, *, age_s: float = 5, error: str = "", **fields) -> Task:
    status = TaskStatus(state=state, timestamp=NOW - age_s, error=error)
    usual = Task(id=f"t{slot}", service_id="web", service_name="web", slot=slot, node_id=f"n{slot}", status=status)
    return attrs.evolve(usual, **{"service_spec_version": 5, **fields})


def why(*tasks: Task, service: Service = WEB, off: Collection[str] = ()) -> str:
    return why_not_ready(judge_service(service, tasks, [], off), WORKING, NOW)


@pytest.mark.parametrize(
    "second",
    [
        task(2),
        task(2, age_s=0, spec=TaskSpec(ContainerSpec(healthcheck=HealthConfig(("TCP",))))),
    ],
    ids=["runs", "has just passed its check"],
)
def test_a_service_is_healthy_when_every_replica_is(second: Task) -> None:
    assert why(task(1), second) == ""


@pytest.mark.parametrize(
    "second",
    [
        task(2, TaskState.STARTING),
        task(2, age_s=0.5),
        task(2, desired_state=TaskState.SHUTDOWN),
        task(2, service_spec_version=4, spec=TaskSpec(ContainerSpec(args=("old",)))),
    ],
    ids=["starts", "has just started without a check", "is stopping", "is outdated"],
)
def test_one_unhealthy_replica_makes_the_service_unhealthy(second: Task) -> None:
    assert why(task(1), second) == "web has 1 of 2 healthy tasks"


def test_a_replica_that_has_completed_counts_as_healthy() -> None:
    once = TaskSpec(restart_policy=RestartPolicy(RestartCondition.ON_FAILURE))
    service = attrs.evolve(WEB, spec=attrs.evolve(WEB.spec, task_template=once))
    assert why(task(1), task(2, TaskState.COMPLETE, desired_state=TaskState.SHUTDOWN, spec=once), service=service) == ""


def test_the_reason_includes_the_failed_checks_error() -> None:
    assert why(task(1), task(2, error="unhealthy: 503")) == "web has 1 of 2 healthy tasks: unhealthy: 503"


def test_a_task_on_a_stopped_node_is_ignored() -> None:
    assert why(task(1), task(2), off=["n2"]) == "web has 1 of 2 healthy tasks"
    surplus = task(3, desired_state=TaskState.SHUTDOWN)
    assert why(task(1), task(2), surplus) == "web has tasks that are still stopping"
    assert why(task(1), task(2), surplus, off=["n3"]) == ""


def test_the_reason_says_that_a_task_on_a_lost_node_will_not_be_replaced() -> None:
    never = TaskSpec(restart_policy=RestartPolicy(RestartCondition.NONE))
    service = attrs.evolve(WEB, spec=ServiceSpec("web", task_template=never))
    nodes = {"n1": Node(id="n1", spec=NodeSpec(name="n1"), status=NodeStatus(NodeState.DOWN))}
    lost = task(1, spec=never, desired_state=TaskState.SHUTDOWN)
    verdict = judge_service(service, [lost], list(nodes.values()), ["n1"])
    assert why_not_ready(verdict, WORKING, NOW).endswith("will not be restarted: n1 is down")


def test_a_global_service_needs_all_its_tasks_and_at_least_one() -> None:
    service = attrs.evolve(WEB, spec=ServiceSpec("web", mode=GlobalMode()))
    assert why(service=service) == "web has 0 of 1 healthy tasks"
    assert why(task(1), task(2, TaskState.STARTING), service=service) == "web has 1 of 2 healthy tasks"
    assert why(task(1), task(2), service=service) == ""


def with_status(task: Task, **fields) -> Task:
    return attrs.evolve(task, status=attrs.evolve(task.status, **fields))


def crashes(*, last_s: float, healthy_s: float, state: TaskState = TaskState.FAILED, **fields) -> list[Task]:
    """Return three tasks of slot 2 that each exited after `healthy_s`, the last one `last_s` ago."""
    tasks = []
    for number in range(3):
        age_s = last_s + (2 - number) * (healthy_s + 1)
        ended = task(2, state, age_s=age_s, error="boom", id=f"old{number}", desired_state=TaskState.SHUTDOWN)
        tasks.append(with_status(ended, healthy_s=healthy_s, **fields))
    return tasks


def test_a_paused_task_is_not_healthy() -> None:
    assert why(task(1), with_status(task(2), paused_at=NOW)) == "web has 1 of 2 healthy tasks: 1 of 2 paused"


@pytest.mark.parametrize(
    ("healthy_s", "runs_s", "is_over"),
    [(2, 2, False), (2, 9, False), (2, 10, True), (12, 13, False), (12, 24, True), (15, 30, True)],
)
def test_a_crash_loop_lasts_until_a_task_has_run_clearly_longer_than_those_that_crashed(healthy_s, runs_s, is_over):
    tasks = [task(1, age_s=99), task(2, age_s=runs_s), *crashes(last_s=runs_s + 5, healthy_s=healthy_s)]
    trouble = diagnose_service(WEB, tasks, compute_convergence(WEB, tasks, ()), NOW)
    assert (trouble is None) == is_over
    assert why(*tasks) == ("" if trouble is None else trouble.text)


def test_a_program_that_keeps_exiting_with_0_is_not_healthy() -> None:
    ended = crashes(last_s=6, healthy_s=5, state=TaskState.COMPLETE)
    assert why(task(1), task(2), *ended).startswith("web is exiting repeatedly")


def test_tasks_that_the_user_killed_make_no_crash_loop() -> None:
    assert why(task(1), task(2), *crashes(last_s=6, healthy_s=2, ended_by_user=True)) == ""


@pytest.mark.parametrize(("has_check", "healthy_s"), [(False, 0), (True, 0), (True, 3)])
def test_an_exit_with_0_before_the_check_has_passed_is_noticed(has_check, healthy_s) -> None:
    container = ContainerSpec(healthcheck=HealthConfig(("TCP",)) if has_check else None)
    spec = TaskSpec(container, restart_policy=RestartPolicy(RestartCondition.NONE))
    service = attrs.evolve(WEB, spec=ServiceSpec("web", task_template=spec))
    ended = task(1, TaskState.COMPLETE, desired_state=TaskState.SHUTDOWN, spec=spec)
    verdict = judge_service(service, [with_status(ended, healthy_s=healthy_s)], [])
    assert has_exited_before_healthy(verdict) == (has_check and not healthy_s)


@pytest.mark.parametrize(
    ("tasks", "facts", "ready_for"),
    [
        ([task(2)], {}, [UP, CHANGE, WORKING]),
        ([task(2)], {"frozen": ["t2"]}, [UP, CHANGE]),
        ([task(2)], {"off": ["n2"]}, []),
        ([task(2, TaskState.STARTING)], {}, []),
        ([task(2), task(3, desired_state=TaskState.SHUTDOWN)], {}, [UP]),
        ([task(2, TaskState.PENDING, error="no suitable node")], {}, [UP]),
    ],
    ids=["runs", "frozen", "on a dead node", "starts", "an old task stops", "fits no node"],
)
def test_each_policy_has_its_own_condition_for_readiness(tasks, facts, ready_for) -> None:
    verdict = judge_service(WEB, [task(1), *tasks], [], **facts)
    assert [policy for policy in (UP, CHANGE, WORKING) if not why_not_ready(verdict, policy, NOW)] == ready_for
