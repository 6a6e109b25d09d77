"""Converting Engine JSON to specs, records and the quorum."""

import copy
import time
from datetime import UTC, datetime, timedelta

import msgspec
import pytest

from swarmtui.docker_swarm.engine_info import read_engine_info
from swarmtui.docker_swarm.fields import JsonFields
from swarmtui.docker_swarm.snapshot import SnapshotBuilder
from swarmtui.docker_swarm.specs import read_service_spec
from swarmtui.objects.counting import down_nodes, recorded_replica_counts
from swarmtui.objects.jobs import run_progress
from swarmtui.objects.matching import matches_spec
from swarmtui.objects.records import Cluster
from swarmtui.objects.versions import version_of
from tests.docker_swarm.fake_state import FakeState


async def snapshot_of(state):
    nodes, services, tasks = (
        [msgspec.Raw(msgspec.json.encode(one)) for one in table.values()]
        for table in (state.nodes, state.services, state.tasks)
    )
    builder = SnapshotBuilder()
    builder.set_nodes(nodes)
    builder.set_services(services)
    await builder.set_tasks(tasks)
    return builder.build(Cluster(id="c", name="prod"), time.time())


def places(value):
    for key, item in list(value.items()):
        yield value, key, item
        if isinstance(item, dict):
            yield from places(item)


@pytest.mark.slow
async def test_any_field_may_be_missing_or_of_an_unknown_kind():
    state = FakeState()
    service = state.add_service("web", env=["A=b"])
    for one in (state.find("nodes", "n1"), service, *state.tasks.values()):
        for owner, key, original in places(one):
            for owner[key] in (None, "new", [1], {"New": 1}):
                snapshot = await snapshot_of(state)
                assert (len(snapshot.nodes), len(snapshot.services)) == (3, 1)
            owner[key] = original


@pytest.mark.parametrize(
    ("reported", "as_update"),
    [("rollback_started", "updating"), ("rollback_paused", "paused"), ("rollback_completed", "completed")],
)
async def test_a_rollback_to_the_same_spec_is_not_called_one(reported, as_update):
    state = FakeState()
    service = state.add_service("web", env=["PASSWORD=new"])
    service["UpdateStatus"] = {"State": reported}

    async def state_with_previous(**fields):
        service["PreviousSpec"] = copy.deepcopy(service["Spec"])
        service["PreviousSpec"]["TaskTemplate"]["ContainerSpec"].update(fields)
        return (await snapshot_of(state)).services[0].update_status.state

    assert await state_with_previous() == as_update
    assert await state_with_previous(Env=["PASSWORD=old"]) == reported
    assert await state_with_previous(FieldOfANewerEngine=1) == reported


async def test_plugin_tasks_are_shown_and_attachments_are_not():
    state = FakeState()
    state.add_service("plugin")
    state.tasks_of("plugin")[0]["Spec"] = {"Runtime": "plugin", "PluginSpec": {"Remote": "sshfs:1"}}
    state.tasks["a"] = {"ID": "a", "Spec": {"Runtime": "attachment", "NetworkAttachmentSpec": {"ContainerID": "c"}}}
    assert [task.spec.container_spec.image for task in (await snapshot_of(state)).tasks] == ["sshfs:1"]


async def test_repeated_host_names_become_unique():
    state = FakeState()
    twins = state.find("nodes", "n1"), state.add_node("n1")
    assert {node.name for node in (await snapshot_of(state)).nodes} == {
        "n2",
        "n3",
        *(f"n1-{one['ID'][:6]}" for one in twins),
    }


@pytest.mark.parametrize(("mode", "counts"), [("replicated", (4, 4)), ("global", (2, 2))])
async def test_tasks_of_a_dead_node_are_not_counted(mode, counts):
    state = FakeState()
    state.add_service("web", 4, mode=mode)
    state.kill_node("n3")
    snapshot = await snapshot_of(state)
    assert recorded_replica_counts(snapshot.services[0], snapshot.tasks, down_nodes(snapshot.nodes)) == counts


async def test_a_changed_value_makes_tasks_outdated():
    state = FakeState()
    service = state.add_service("web", env=["A=1"])
    for value, is_current in (("A=1", True), ("A=2", False)):
        service["Spec"]["TaskTemplate"]["ContainerSpec"]["Env"] = [value]
        snapshot = await snapshot_of(state)
        assert matches_spec(snapshot.tasks[0], snapshot.services[0]) is is_current


@pytest.mark.parametrize("placement", [{"MaxReplicas": 2}, {"Constraints": ["engine.labels.disk==ssd"]}])
async def test_a_task_that_docker_keeps_after_a_change_of_placement_is_current(placement):
    state = FakeState()
    state.add_service("web")["Spec"]["TaskTemplate"]["Placement"] = placement
    snapshot = await snapshot_of(state)
    assert matches_spec(snapshot.tasks[0], snapshot.services[0], snapshot.nodes[0])


@pytest.mark.parametrize("mode", ["replicated-job", "global-job"])
async def test_job_progress_counts_completed_tasks(mode):
    state = FakeState()
    state.add_service("job", 3, mode=mode)
    for done, task in enumerate(state.tasks_of("job"), 1):
        state.set_task(task, "complete")
        snapshot = await snapshot_of(state)
        run = run_progress(snapshot.services[0], snapshot.tasks)
        assert (str(run), run.is_complete) == (f"{done}/3 completed", done == 3)


async def test_the_quorum_counts_only_reachable_managers():
    state = FakeState()
    state.add_node("w1")
    assert (await snapshot_of(state)).quorum.reachable == 3
    state.kill_node("n1")
    quorum = (await snapshot_of(state)).quorum
    assert (quorum.total, quorum.reachable, quorum.majority) == (3, 2, 2)
    assert quorum.leader.name == "n2"
    assert quorum.is_held


def test_strict_reading_ignores_case_and_names_an_invalid_field():
    assert read_service_spec({"mode": {"replicated": {"replicas": 0}}}, strict=True).mode.replicas == 0
    with pytest.raises(ValueError, match=r"invalid Mode\.Replicated\.Replicas: expected an integer"):
        read_service_spec({"Mode": {"Replicated": {"Replicas": True}}}, strict=True)
    with pytest.raises(ValueError, match="Order: expected one of stop-first, start-first"):
        read_service_spec({"UpdateConfig": {"Order": "random"}}, strict=True)


@pytest.mark.parametrize(
    ("mode", "age_s", "task_state", "is_over"),
    [
        ("global", 60, "running", True),
        ("global", 1, "running", False),  # Docker may still be monitoring the task
        ("global", 60, "starting", False),
        ("global", 60, "outdated", False),
        ("replicated", 60, "running", False),  # Docker ends this one itself
        ("replicated-job", 1, "running", True),
        ("global-job", 1, "complete", True),
    ],
)
async def test_a_rollback_that_docker_never_ends_is_over_when_all_tasks_match(mode, age_s, task_state, is_over):
    state = FakeState()
    service = state.add_service("web", mode=mode)
    service["UpdateStatus"] = {"State": "rollback_started", "Message": "manually requested rollback"}
    service["UpdatedAt"] = (datetime.now(UTC) - timedelta(seconds=age_s)).isoformat().replace("+00:00", "Z")
    for task in state.tasks.values():
        task["Status"]["Timestamp"] = service["UpdatedAt"]
    if task_state == "outdated":
        task["Spec"] = task["Spec"] | {"ForceUpdate": 1}
    else:
        task["Status"]["State"] = task_state
    status = (await snapshot_of(state)).services[0].update_status
    assert status.state == ("rollback_completed" if is_over else "rollback_started")


async def test_the_label_of_a_version_does_not_depend_on_hidden_values_or_their_tags():
    state = FakeState()
    for name, variable in {"a": "MODE=one", "b": "MODE=two", "c": "OTHER=one"}.items():
        state.add_service(name, env=[variable])
    services = (await snapshot_of(state)).services
    first, other_value, other_name = (version_of(service.spec.task_template) for service in services)
    assert first.label == other_value.label != other_name.label
    assert first != other_value


@pytest.mark.parametrize(
    ("previous_state", "changes", "healthy_s"),
    [
        ("failed", {}, 2),
        ("complete", {}, 2),
        ("shutdown", {}, 7),
        ("failed", {"Slot": 2}, 7),
        ("failed", {"Spec": {"ForceUpdate": 1}}, 7),
    ],
)
async def test_only_a_restart_has_waited_for_the_restart_delay(previous_state, changes, healthy_s):
    state = FakeState()
    state.add_service("web")
    (previous,) = state.tasks_of("web")
    state.set_task(previous, previous_state)
    status = previous["Status"] | {"State": "failed", "Timestamp": "2100-01-01T00:00:07Z"}
    state.tasks["next"] = previous | {"ID": "next", "CreatedAt": "2100-01-01T00:00:00Z", "Status": status} | changes
    assert (await snapshot_of(state)).tasks[-1].status.healthy_s == healthy_s


@pytest.mark.parametrize(
    ("asked_at", "answered_at", "assumed_s", "ahead_s"),
    [(999, 1020, 0, 0), (699, 700, 0, 300), (1300, 1301, 0, -300), (699, 720, 300, 300), (999, 1000, 300, 1)],
)
def test_a_slow_response_is_not_taken_for_a_difference_of_the_clocks(asked_at, answered_at, assumed_s, ahead_s):
    info = JsonFields({"SystemTime": datetime.fromtimestamp(1000, UTC).isoformat()})
    assert read_engine_info(info, asked_at, answered_at, assumed_s).clock_ahead_s == ahead_s
