"""Which services the reset starts, and when the next test needs a new cluster."""

import attrs
import pytest

from swarmtui.objects.records import Service, Task, TaskStatus
from swarmtui.objects.specs import EndpointSpec, PortConfig, ReplicatedMode, RestartPolicy
from swarmtui.objects.states import TaskState
from swarmtui.objects.updates import apply_start, apply_stop
from swarmtui.pytest_plugin.reset import ClusterBaseline, newly_completed, services_to_restart, services_to_start
from tests.health.records import NODES, WEB, task

RUNNING = task(1, TaskState.RUNNING)
STOPPED = apply_stop(WEB)
PORTS = (PortConfig(published_port=80),)
SERVER = attrs.evolve(WEB, spec=attrs.evolve(WEB.spec, endpoint_spec=EndpointSpec(PORTS)))


def ended(state: TaskState, *, by_user: bool = False) -> Task:
    return task(2, state, desired=TaskState.SHUTDOWN, status=TaskStatus(state, ended_by_user=by_user))


@pytest.mark.parametrize(
    ("first", "now", "tasks", "is_started"),
    [
        pytest.param(WEB, WEB, [task(2, TaskState.RUNNING)], False, id="running"),
        pytest.param(WEB, STOPPED, [], True, id="stopped by the test"),
        pytest.param(STOPPED, STOPPED, [], False, id="stopped from the start"),
        pytest.param(WEB, WEB, [ended(TaskState.FAILED)], True, id="crashed"),
        pytest.param(WEB, WEB, [ended(TaskState.FAILED), task(2, TaskState.NEW)], False, id="being restarted"),
        pytest.param(WEB, WEB, [ended(TaskState.COMPLETE)], False, id="a script that completed"),
        pytest.param(WEB, WEB, [ended(TaskState.COMPLETE, by_user=True)], True, id="exited with 0 on a signal"),
        pytest.param(
            SERVER,
            SERVER,
            [attrs.evolve(ended(TaskState.COMPLETE), ports=PORTS)],
            True,
            id="a server that exited with 0",
        ),
    ],
)
def test_a_service_is_started_only_if_it_should_run_and_will_not_recover_by_itself(
    first: Service, now: Service, tasks: list[Task], is_started: bool
) -> None:
    assert (
        services_to_start(ClusterBaseline([first]), ClusterBaseline([now], [RUNNING, *tasks], NODES))
        == ["web"] * is_started
    )


@pytest.mark.parametrize(
    ("by_user", "max_attempts", "is_restarted"), [(False, 0, True), (True, 0, False), (True, 2, True)]
)
def test_a_service_is_restarted_if_its_crashes_would_count_in_the_next_test(
    by_user: bool, max_attempts: int, is_restarted: bool
) -> None:
    template = attrs.evolve(WEB.spec.task_template, restart_policy=RestartPolicy(max_attempts=max_attempts))
    web = attrs.evolve(WEB, spec=attrs.evolve(WEB.spec, task_template=template))
    crashed = attrs.evolve(ended(TaskState.FAILED, by_user=by_user), spec=template)
    assert services_to_restart(ClusterBaseline([web], [RUNNING, crashed], NODES)) == ["web"] * is_restarted
    assert services_to_restart(ClusterBaseline([web], [RUNNING], NODES)) == []


def test_a_script_that_completed_after_a_failure_is_not_restarted() -> None:
    failed = attrs.evolve(ended(TaskState.FAILED), id="failed", spec_version=1)
    completed = attrs.evolve(ended(TaskState.COMPLETE), spec_version=2)
    assert services_to_restart(ClusterBaseline([WEB], [RUNNING, failed, completed], NODES)) == []


def test_a_script_that_had_completed_at_first_is_not_repeated_although_it_has_a_port() -> None:
    state = ClusterBaseline([SERVER], [RUNNING, attrs.evolve(ended(TaskState.COMPLETE), ports=PORTS)], NODES)
    assert services_to_start(state, state) == []


def test_a_task_that_exits_with_0_is_noticed_once_and_only_if_it_is_not_replaced() -> None:
    complete = ended(TaskState.COMPLETE)
    before, now = (
        ClusterBaseline([WEB], [attrs.evolve(complete, status=RUNNING.status)]),
        ClusterBaseline([WEB], [complete]),
    )
    assert newly_completed(before, now) == {complete.id}
    assert newly_completed(now, now) == set()
    successor = attrs.evolve(before.tasks[0], id="next", spec_version=complete.spec_version + 1)
    assert newly_completed(before, ClusterBaseline([WEB], [complete, successor])) == set()


FIRST = ClusterBaseline([WEB], [RUNNING], NODES, node_pids=frozenset({10, 11}))


@pytest.mark.parametrize(
    ("change", "is_usable"),
    [
        ({"tasks": []}, True),
        ({"services": [apply_start(STOPPED)]}, True),
        ({"services": [STOPPED]}, False),
        ({"services": []}, False),
        ({"services": [attrs.evolve(WEB, spec=attrs.evolve(WEB.spec, mode=ReplicatedMode(3)))]}, False),
        ({"nodes": NODES[:1]}, False),
        ({"node_pids": frozenset({10, 12})}, False),
    ],
)
def test_a_cluster_is_reused_only_if_nothing_but_its_tasks_has_changed(
    change: dict[str, object], is_usable: bool
) -> None:
    assert attrs.evolve(FIRST, **change).can_replace(FIRST) is is_usable
