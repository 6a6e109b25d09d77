"""Explanations of services and tasks match what the real manager does in a `MiniCluster`."""

import attrs
import pytest

from swarmtui.explain.services import explain_service
from swarmtui.explain.tasks import explain_task, why_not_replaced
from swarmtui.objects.records import UpdateStatus
from swarmtui.objects.states import TaskState, UpdateOrder, UpdateState
from swarmtui.placement import filters
from tests.explain.facts import facts_of, started
from tests.manager.minicluster import MiniCluster, Program


def reasons(cluster: MiniCluster) -> dict[str, str]:
    facts = facts_of(cluster)
    return {row[0]: row[-1] for row in explain_service(facts.services["id-web"], facts).rows}


def test_each_nodes_row_says_why_it_gets_no_task_with_the_numbers():
    cluster = started(3, 2, cpus=3, constraints=("node.labels.zone != c",))
    cluster.drain("n2")
    cluster.run(1)
    assert reasons(cluster) == {
        "n1": "chosen for web.1; no more: a task reserves 3 CPUs, and 1 of 4 are free",
        "n2": "not eligible: it is drained",
        "n3": "not eligible: needs node.labels.zone != c, and it has c",
    }
    pending = explain_task(cluster.tasks()[-1], facts_of(cluster))
    assert pending.answer[0].startswith("web.2 is not running yet: no suitable node")
    assert len(pending.rows) == 3


def test_a_new_filter_is_explained_in_its_own_words(monkeypatch):
    not_on_n2 = filters.Filter(
        passes=lambda usage, task: usage.node.name != "n2",
        why_fails=lambda usage, task: f"{task.service_name} avoids {usage.node.name}",
        requirement="is not n2",
        singular="1 node is n2",
        plural="{} nodes are n2",
    )
    monkeypatch.setattr(filters, "FILTERS", (*filters.FILTERS, not_on_n2))
    cluster = started(2, 2, cpus=3)
    assert reasons(cluster)["n2"] == "not eligible: web avoids n2"
    errors = {task.status.error for task in cluster.tasks()}
    assert errors == {"", "no suitable node (1 node has insufficient CPU or memory; 1 node is n2)"}
    assert filters.describe_requirements().endswith("is below its maximum per node and is not n2.")


def test_a_global_tasks_own_reservation_does_not_make_its_node_ineligible():
    assert set(reasons(started(3, None, cpus=3)).values()) == {"chosen: eligible"}


@pytest.mark.parametrize("spread", [(), ("node.labels.zone",)])
def test_the_next_task_goes_to_a_node_that_was_called_first_choice(spread):
    cluster = started(4, 1, spread=spread)
    assert (
        reasons(cluster)["n4"]
        == f"eligible; {'after n2: 1 in zone a versus 0' if spread else 'first choice for the next task'}"
    )
    for replicas in range(2, 9):
        said = reasons(cluster)
        cluster.scale("web", replicas)
        cluster.run(0.1)
        assert said[cluster.placed[-1][1]].endswith("first choice for the next task")


def test_a_task_on_a_silent_node_waits_for_the_timeout_whatever_an_earlier_drain_left_in_its_slot():
    cluster = started(3, 1, constraints=("node.id == n1",))
    (task,) = cluster.running()
    cluster.drain("n1", UpdateOrder.START_FIRST)
    cluster.run(1)
    assert why_not_replaced(task, facts_of(cluster)).startswith("no suitable node")
    cluster.activate("n1")
    cluster.pause("n1")
    cluster.run(1)
    assert why_not_replaced(task, facts_of(cluster)) == "n1 is marked down after 3 s of silence"
    assert why_not_replaced(task, attrs.evolve(facts_of(cluster), leader="")) == "there is no leader"


def test_a_successor_waits_for_the_old_task_to_stop():
    cluster = started(3, 1)
    cluster.programs["web"] = Program(stop_s=2)
    (task,) = cluster.running()
    cluster.drain("n1")
    cluster.run(1)
    assert why_not_replaced(task, facts_of(cluster)) == "the old task on n1 has to stop first"
    cluster.run(2)
    assert why_not_replaced(task, facts_of(cluster)) == ""


def test_a_service_says_why_its_tasks_fail():
    cluster = MiniCluster(1)
    cluster.programs["web"] = Program(ends=0.1, code=3)
    cluster.service("web", 1)
    cluster.run(20)
    facts = facts_of(cluster)
    assert "It is crashing: " in explain_service(facts.services["id-web"], facts).answer[0]


@pytest.mark.parametrize("state", [UpdateState.PAUSED, UpdateState.ROLLBACK_COMPLETED])
def test_a_service_says_why_its_update_failed(state):
    facts = facts_of(started(1, 1))
    service = attrs.evolve(facts.services["id-web"], update_status=UpdateStatus(state, message="web.1: bad version"))
    assert "web.1: bad version" in explain_service(service, facts).answer[0]


def test_replacements_that_crashed_are_named_before_the_restart_delay():
    cluster = started(3, 1)
    (task,) = cluster.running()
    cluster.programs["web"] = Program(ends=0.1, code=3)
    cluster.kill("n1")
    cluster.run_until(lambda: sum(one.status.exit_code == 3 for one in cluster.tasks()) == 3)
    cluster.run(0.1)
    assert why_not_replaced(task, facts_of(cluster)) == (
        "3 replacements have failed (exit 3), and the restart delay has not elapsed"
    )


def test_tasks_are_counted_as_status_counts_them():
    facts = facts_of(started(3, 3))
    first, second, _ = facts.tasks.values()
    paused = attrs.evolve(first, status=attrs.evolve(first.status, paused_at=facts.now))
    records = [paused if record is first else record for record in facts.records]
    facts = attrs.evolve(facts, records=records, halted={facts.node_name(second.node_id)})
    answer = explain_service(facts.services["id-web"], facts).answer[0]
    assert answer.startswith("web runs 1 of 3 tasks. Paused: web.1.")
    assert explain_task(paused, facts).answer[0].startswith("web.1 has been paused")


def test_a_service_that_has_recovered_is_not_crashing():
    facts = facts_of(started(3, 1))
    (task,) = facts.tasks.values()
    failed = attrs.evolve(task.status, state=TaskState.FAILED)
    ended = [attrs.evolve(task, id=f"t{n}", status=failed, desired_state=TaskState.SHUTDOWN) for n in range(3)]
    for later_s, is_crashing in ((0, True), (15, False)):
        then = attrs.evolve(facts, records=[*ended, *facts.records], now=facts.now + later_s)
        assert ("It is crashing" in explain_service(facts.services["id-web"], then).answer[0]) == is_crashing


@pytest.mark.parametrize("spread", [(), ("node.labels.zone",)])
def test_a_tasks_explanation_names_the_preference_that_placed_it(spread):
    cluster = started(4, 4, spread=spread)
    answer = " ".join(explain_task(cluster.tasks()[-1], facts_of(cluster)).answer)
    assert ("spread evenly by node.labels.zone, so the zone was chosen first" in answer) == bool(spread)
