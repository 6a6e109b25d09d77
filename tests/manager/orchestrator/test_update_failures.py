"""An update whose new version fails pauses, rolls back or continues, in the same way under every leader."""

from types import SimpleNamespace

import attrs
import pytest

from swarmtui.commands.local.apply.file_specs import with_file_digest
from swarmtui.commands.local.apply.records import needs_write, operation_for
from swarmtui.manager.orchestrator.update_status import pause_or_roll_back
from swarmtui.objects.operations import Create, Update
from swarmtui.objects.quantities import SECOND_NS
from swarmtui.objects.records import Service, Task, TaskStatus
from swarmtui.objects.specs import ReplicatedMode, RestartPolicy, UpdateConfig
from swarmtui.objects.states import FailureAction, RestartCondition, TaskCause, TaskState, UpdateOrder, UpdateState
from swarmtui.objects.updates import apply_rollback, brief_update_message, with_spec
from tests.commands.local.apply.planning import decide
from tests.manager.minicluster import MiniCluster, Program, make_spec
from tests.manager.orchestrator.update_helpers import (
    ROLL_BACK,
    deploy,
    start_old_version,
    status_of,
    versions,
    web,
)


@pytest.mark.slow
@pytest.mark.parametrize("replicas", [3, None])
def test_a_failed_update_pauses_and_the_other_slots_keep_running(cluster: MiniCluster, replicas: int | None) -> None:
    start_old_version(cluster, replicas)
    deploy(cluster, "bad", replicas)
    cluster.run(30.0)
    assert versions(cluster).count("old") == 2
    status = status_of(cluster)
    assert status.state is UpdateState.PAUSED
    name = "web.1" if replicas else "web on n1"
    assert status.message == (f"update paused due to failure or early termination of task {name}: exit status 1")


@pytest.mark.parametrize(
    ("action", "words"), [(FailureAction.PAUSE, "update paused"), (FailureAction.ROLLBACK, "update rolled back")]
)
def test_a_failed_update_has_the_whole_error_in_its_message_and_a_brief_one_in_its_field(
    cluster: MiniCluster, action: FailureAction, words: str
) -> None:
    start_old_version(cluster)
    deploy(cluster, "good")
    cluster.run_until(lambda: web(cluster).update_status is not None)
    error = "task: non-zero exit (3): boom"
    ended = TaskStatus(TaskState.FAILED, error=error, exit_code=3, cause=TaskCause.EXITED, detail="boom")
    failed = Task(id="t", service_id="s", service_name="web", slot=1, status=ended, monitor_s=5.0)
    slots = SimpleNamespace(service=web(cluster), moment=cluster.moment, node=lambda id: None)
    status = pause_or_roll_back(failed, slots, status_of(cluster), UpdateConfig(failure_action=action)).update_status
    assert status.message == f"{words} due to failure or early termination of task web.1: {error}"
    assert brief_update_message(status) == f"{words}: web.1: exit 3: boom"


@pytest.mark.slow
def test_a_paused_update_resumes_for_a_new_version_but_not_for_scaling(cluster: MiniCluster) -> None:
    start_old_version(cluster)
    deploy(cluster, "bad")
    cluster.run(5.0)
    cluster.scale("web", 4)
    cluster.run(20.0)
    assert versions(cluster).count("old") == 2
    assert status_of(cluster).state is UpdateState.PAUSED
    deploy(cluster, "good")
    cluster.run(20.0)
    assert versions(cluster) == ["good"] * 3
    assert status_of(cluster).state is UpdateState.COMPLETED


def test_a_paused_update_restarts_when_its_status_is_cleared(cluster: MiniCluster) -> None:
    start_old_version(cluster)
    deploy(cluster, "bad")
    cluster.run(5.0)
    cluster.programs["web bad"] = Program()
    cluster.run(5.0)
    assert versions(cluster).count("bad") == 1
    cluster.apply(Update(attrs.evolve(web(cluster), update_status=None), version=web(cluster).version))
    cluster.run(10.0)
    assert versions(cluster) == ["bad"] * 3
    assert status_of(cluster).state is UpdateState.COMPLETED


def test_a_paused_update_completes_when_all_slots_recover(cluster: MiniCluster) -> None:
    cluster.service("web", 1, args=("old",))
    cluster.run(1.0)
    cluster.programs["web new"] = Program(ends=0.5, code=1)
    deploy(cluster, "new", 1)
    cluster.run(10.0)
    assert status_of(cluster).state is UpdateState.PAUSED
    cluster.programs["web new"] = Program()
    cluster.run(4.0)
    assert status_of(cluster).state is UpdateState.PAUSED
    cluster.run(4.0)
    assert status_of(cluster).state is UpdateState.COMPLETED


@pytest.mark.parametrize("replicas", [3, None])
def test_a_failed_update_is_rolled_back(cluster: MiniCluster, replicas: int | None) -> None:
    start_old_version(cluster, replicas)
    deploy(cluster, "bad", replicas, update=ROLL_BACK)
    cluster.run(0.1)
    cluster.run_until(lambda: status_of(cluster).state is UpdateState.ROLLBACK_STARTED)
    assert "update rolled back due to failure or early termination of task web" in status_of(cluster).message
    assert web(cluster).previous_spec is None
    cluster.run(10.0)
    assert versions(cluster) == ["old"] * 3
    assert status_of(cluster).state is UpdateState.ROLLBACK_COMPLETED


@pytest.mark.slow
def test_a_failing_rollback_pauses_and_is_not_rolled_back(cluster: MiniCluster) -> None:
    start_old_version(cluster)
    deploy(cluster, "bad", update=ROLL_BACK)
    cluster.programs["web old"] = Program(ends=0.3, code=1)
    cluster.run(40.0)
    assert status_of(cluster).state is UpdateState.ROLLBACK_PAUSED
    assert status_of(cluster).message.startswith("rollback paused due to failure")
    assert web(cluster).spec.task_template.container_spec.args == ("old",)


def test_a_rollback_without_a_previous_spec_pauses_instead(cluster: MiniCluster) -> None:
    start_old_version(cluster)
    cluster.respec(replicas=3, args=("bad",), update=ROLL_BACK)
    cluster.run(5.0)
    assert status_of(cluster).state is UpdateState.PAUSED
    assert status_of(cluster).message.endswith("there is no previous spec to roll back to")


def test_failure_action_continue_replaces_every_task(cluster: MiniCluster) -> None:
    start_old_version(cluster)
    deploy(cluster, "bad", update=UpdateConfig(failure_action=FailureAction.CONTINUE))
    cluster.run(5.0)
    assert status_of(cluster).state is UpdateState.COMPLETED
    assert "old" not in versions(cluster)


@pytest.mark.slow
@pytest.mark.parametrize(("ratio", "taken"), [(0.0, 1), (0.2, 1), (0.25, 2), (0.5, 3)])
@pytest.mark.parametrize("leaders", [1, pytest.param(9, marks=pytest.mark.slow)])
def test_an_update_pauses_above_the_failure_ratio_across_leader_changes(ratio: float, taken: int, leaders: int) -> None:
    """Each slot counts once, even though the history limit is below the number of attempts."""
    cluster = MiniCluster(3, task_history_limit=1)
    config = UpdateConfig(max_failure_ratio=ratio, delay_ns=SECOND_NS)
    cluster.service("web", 4, args=("old",))
    cluster.run(1.0)
    cluster.programs["web bad"] = Program(ends=0.2, code=1)
    deploy(cluster, "bad", 4, update=config)
    for _ in range(leaders):
        cluster.run(1.1)
        if leaders > 1:
            cluster.lead()
    cluster.run(40.0)
    assert status_of(cluster).state is UpdateState.PAUSED
    assert versions(cluster).count("old") == 4 - taken


@pytest.mark.parametrize(("monitor_s", "state"), [(5, UpdateState.PAUSED), (2, UpdateState.COMPLETED)])
def test_only_failures_within_the_monitor_period_count(
    cluster: MiniCluster, monitor_s: int, state: UpdateState
) -> None:
    start_old_version(cluster)
    cluster.programs["web bad"] = Program(ends=3.0, code=1)
    deploy(cluster, "bad", update=UpdateConfig(parallelism=0, monitor_ns=monitor_s * SECOND_NS))
    cluster.run(2.9)
    if state is UpdateState.PAUSED:
        assert status_of(cluster).state is UpdateState.UPDATING
    cluster.run(5.0)
    assert status_of(cluster).state is state


@pytest.mark.parametrize("bad", [Program(starts_s=9.0, ends=2.0, code=1), Program(ends=0.5, code=1)])
def test_start_first_keeps_all_old_tasks_when_the_new_version_fails(cluster: MiniCluster, bad: Program) -> None:
    cluster.overlap_allowed = True
    start_old_version(cluster)
    cluster.programs["web bad"] = bad  # ends before it is healthy
    deploy(cluster, "bad", update=attrs.evolve(ROLL_BACK, order=UpdateOrder.START_FIRST))
    for _ in range(100):
        cluster.run(0.1)
        assert versions(cluster).count("old") == 3
    assert status_of(cluster).state is UpdateState.ROLLBACK_COMPLETED
    assert len([task for task in cluster.tasks() if task.desired_state <= TaskState.RUNNING]) == 3


def test_completing_is_no_failure_with_restart_on_failure(cluster: MiniCluster) -> None:
    start_old_version(cluster)
    cluster.programs["web job"] = Program(ends=0.5)
    deploy(cluster, "job", restart=RestartPolicy(RestartCondition.ON_FAILURE))
    cluster.run(10.0)
    assert status_of(cluster).state is UpdateState.COMPLETED


def test_scaling_during_an_update_survives_its_rollback(cluster: MiniCluster) -> None:
    start_old_version(cluster)
    cluster.programs["web bad"] = Program(ends=3.0, code=1)
    deploy(cluster, "bad", update=ROLL_BACK)
    cluster.run(1.0)
    service = web(cluster)
    scaled = attrs.evolve(service.spec, mode=ReplicatedMode(5))
    cluster.apply(Update(with_spec(service, scaled), spec_version=service.spec_version))
    cluster.run(20.0)
    assert versions(cluster) == ["old"] * 5


def test_an_update_is_rolled_back_by_hand_and_forward_again(cluster: MiniCluster) -> None:
    start_old_version(cluster)
    deploy(cluster, "good")
    for version in ("old", "good"):
        cluster.run(10.0)
        service = web(cluster)
        cluster.apply(Update(apply_rollback(service, 0.0), version=service.version))
        cluster.run(10.0)
        assert versions(cluster) == [version] * 3
        assert status_of(cluster).state is UpdateState.ROLLBACK_COMPLETED


def test_a_rollback_uses_the_rollback_config(cluster: MiniCluster) -> None:
    at_once = UpdateConfig(parallelism=0)
    spec = attrs.evolve(make_spec("web", 3, args=("old",)), rollback_config=at_once)
    cluster.apply(Create(Service(id="id-web", spec=spec)))
    cluster.run(1.0)
    deploy(cluster, "good")
    cluster.run(20.0)
    service = web(cluster)
    cluster.apply(Update(apply_rollback(service, 0.0), version=service.version))
    cluster.run(0.1)
    assert versions(cluster) == ["old"] * 3


def test_an_update_is_not_judged_by_the_tasks_of_the_one_before(cluster: MiniCluster) -> None:
    """The failed tasks of the completed update are still in the history."""
    start_old_version(cluster)
    deploy(cluster, "bad", update=UpdateConfig(failure_action=FailureAction.CONTINUE))
    cluster.run(5.0)
    cluster.programs["web bad"] = Program()
    cluster.run(5.0)
    service = web(cluster)
    config = UpdateConfig(delay_ns=60 * SECOND_NS)
    template = attrs.evolve(service.spec.task_template, force_update=1)
    spec = attrs.evolve(service.spec, update_config=config, task_template=template)
    cluster.apply(Update(with_spec(service, spec), spec_version=service.spec_version))
    cluster.run(1.0)
    renewed = [task for task in cluster.running() if task.spec.force_update]
    assert len(renewed) == 1


def test_tasks_of_versions_that_never_start_do_not_accumulate_beside_the_old_task(cluster: MiniCluster) -> None:
    cluster.overlap_allowed = True
    start_old_version(cluster)
    for version in ("stuck1", "stuck2", "stuck3"):
        cluster.programs[f"web {version}"] = Program(starts_s=999.0)
        deploy(cluster, version, update=UpdateConfig(order=UpdateOrder.START_FIRST))
        cluster.run(2.0)
        wanted = [task for task in cluster.tasks() if task.desired_state <= TaskState.RUNNING]
        assert sorted(task.spec.container_spec.args[0] for task in wanted) == ["old", "old", "old", version]


@pytest.mark.parametrize("second", ["bad", "worse"])
def test_two_quick_changes_still_roll_back_to_the_running_version(cluster: MiniCluster, second: str) -> None:
    start_old_version(cluster)
    cluster.programs["web worse"] = cluster.programs["web bad"]
    deploy(cluster, "bad", update=ROLL_BACK)
    assert web(cluster).update_status is None
    deploy(cluster, second, 4, update=ROLL_BACK)
    cluster.run(20.0)
    assert versions(cluster) == ["old"] * 4


@pytest.mark.parametrize("by_file", [True, False])
def test_a_rolled_back_spec_does_not_count_as_a_manual_change(cluster: MiniCluster, by_file: bool) -> None:
    """Otherwise the next `up` would keep the old command."""
    old, bad = (make_spec("web", 3, args=(version,), update=ROLL_BACK) for version in ("old", "bad"))
    cluster.apply(operation_for(decide(old)))
    cluster.run(1.0)
    cluster.programs["web bad"] = Program(ends=0.5, code=1)
    (service,) = cluster.store.all(Service)
    by_hand = Update(with_spec(service, with_file_digest(bad, bad)), version=service.version)
    cluster.apply(operation_for(decide(bad, service)) if by_file else by_hand)
    cluster.run(20.0)
    (service,) = cluster.store.all(Service)
    assert service.update_status.state is UpdateState.ROLLBACK_COMPLETED
    assert decide(bad, service).spec.task_template == bad.task_template
    assert not needs_write(decide(old, service))


@pytest.mark.parametrize("order", list(UpdateOrder))
@pytest.mark.parametrize("every_s", [0.3, 1.1])
def test_a_rollback_respects_its_delay_across_leader_changes(
    cluster: MiniCluster, order: UpdateOrder, every_s: float
) -> None:
    cluster.overlap_allowed = order is UpdateOrder.START_FIRST
    slowly = UpdateConfig(delay_ns=4 * SECOND_NS, order=order)
    spec = attrs.evolve(make_spec("web", 3, args=("old",), update=UpdateConfig(order=order)), rollback_config=slowly)
    cluster.apply(Create(Service(id="id-web", spec=spec)))
    cluster.run(1.0)
    deploy(cluster, "good")
    cluster.run(20.0)
    cluster.apply(Update(apply_rollback(web(cluster), 0.0), version=web(cluster).version))
    for step in range(1, int(18 / every_s)):
        cluster.run(every_s)
        cluster.lead()
        assert versions(cluster).count("old") <= 1 + step * every_s // 4
    assert versions(cluster) == ["old"] * 3
    assert status_of(cluster).state is UpdateState.ROLLBACK_COMPLETED
