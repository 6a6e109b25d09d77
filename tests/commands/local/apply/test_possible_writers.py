"""Which orphans and old tasks may be a second writer of a database."""

import attrs
import pytest

from swarmtui.commands.cluster.query.views import TableSnapshot
from swarmtui.commands.local.apply.possible_writers import may_write, newly_common, old_tasks_to_check, orphans_to_check
from swarmtui.objects.file_labels import DEPLOYED_LABEL, FILE_LABEL
from swarmtui.objects.records import Node, NodeStatus, Service
from swarmtui.objects.run_state import RunState
from swarmtui.objects.specs import NodeSpec, ReplicatedJobMode, ServiceSpec
from swarmtui.objects.states import NodeState, TaskState
from swarmtui.project.cluster_file import nodes_only_file
from tests.health.records import NODES, task

WEB = Service(id="w", spec=ServiceSpec("web", labels={FILE_LABEL: "digest"}))
BY_HAND = Service(id="w", spec=ServiceSpec("web"))
NIGHTLY = Service(id="w", spec=ServiceSpec("web", mode=ReplicatedJobMode(schedule="@daily")))
RENAMED = ServiceSpec("site")
FROM_OUTSIDE = ServiceSpec("site", labels={DEPLOYED_LABEL: "../other.yaml"})
DOWN_NODE = Node(id="down", spec=NodeSpec("n3"), status=NodeStatus(NodeState.DOWN))
RUNNING = task(1, TaskState.RUNNING)


def file_with(spec: ServiceSpec, inactive=()):
    return attrs.evolve(nodes_only_file("shop", 1, 0), services={spec.name: spec}, inactive_services=inactive)


def tables(services, tasks=()) -> TableSnapshot:
    return TableSnapshot(0, False, nodes=(*NODES, DOWN_NODE), services=tuple(services), tasks=tuple(tasks))


@pytest.mark.parametrize(
    ("stored", "file", "is_checked"),
    [
        (WEB, file_with(RENAMED), True),
        (WEB, file_with(FROM_OUTSIDE), True),
        (attrs.evolve(WEB, run_state=RunState.STOPPED), file_with(RENAMED), True),
        (attrs.evolve(WEB, run_state=RunState.LEFT_OUT), file_with(RENAMED), False),
        (WEB, file_with(WEB.spec), False),
        (WEB, file_with(RENAMED, inactive=("web",)), False),
        (BY_HAND, file_with(RENAMED), False),
    ],
)
def test_an_orphan_is_checked_unless_it_is_left_out(stored, file, is_checked):
    assert orphans_to_check(file, "", tables([stored])) == ([stored] if is_checked else [])


@pytest.mark.parametrize(
    ("services", "old", "spec", "stack", "is_checked"),
    [
        ([WEB], RUNNING, RENAMED, "", True),
        ([], RUNNING, RENAMED, "", True),
        ([], task(1, TaskState.RUNNING, node="down", desired=TaskState.REMOVE), RENAMED, "", True),
        ([], task(1, TaskState.SHUTDOWN), RENAMED, "", False),
        ([], task(1, TaskState.PENDING, node=""), RENAMED, "", False),
        ([], RUNNING, WEB.spec, "", False),
        ([], RUNNING, RENAMED, "shop", False),
        ([BY_HAND], RUNNING, RENAMED, "", False),
    ],
)
def test_a_task_of_an_orphan_or_a_removed_service_is_checked_until_it_ends(services, old, spec, stack, is_checked):
    assert old_tasks_to_check(file_with(spec), stack, tables(services, [old])) == ([old] if is_checked else [])


@pytest.mark.parametrize(
    ("service", "tasks", "writes"),
    [
        (WEB, [RUNNING], True),
        (WEB, [task(1, TaskState.RUNNING, desired=TaskState.SHUTDOWN)], True),
        (WEB, [task(1, TaskState.RUNNING, node="down")], True),
        (WEB, [task(1, TaskState.RUNNING, node="down", desired=TaskState.SHUTDOWN)], False),
        (WEB, [task(1, TaskState.FAILED)], False),
        (NIGHTLY, [], True),
        (attrs.evolve(NIGHTLY, run_state=RunState.STOPPED), [], False),
    ],
)
def test_a_service_may_write_if_it_has_a_task_or_a_schedule(service, tasks, writes):
    assert may_write(service, tables([service], tasks)) == writes


@pytest.mark.parametrize(
    ("old", "present", "allowed", "common"),
    [(["data"], [], [], ["data"]), (["logs"], [], [], []), (["data"], ["data"], [], []), (["data"], [], ["data"], [])],
)
def test_only_data_that_a_service_begins_to_share_unasked_counts(old, present, allowed, common):
    assert newly_common(old, ["cache", "data"], present, allowed) == common
