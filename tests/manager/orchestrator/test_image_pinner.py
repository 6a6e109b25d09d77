"""The leader stores the image that a service's containers run, and gives it to later tasks."""

import attrs

from swarmtui.objects.image_pins import has_unused_pin, with_unused_pin
from swarmtui.objects.states import UpdateState
from swarmtui.objects.updates import apply_restart, with_newer_image
from tests.manager.minicluster import MiniCluster, Program
from tests.manager.orchestrator.update_helpers import (
    CRASHES,
    ROLL_BACK,
    change_service,
    scale,
    start_old_version,
    status_of,
    web,
)


def report(cluster: MiniCluster, image_id: str) -> None:
    for task in cluster.running():
        agent = cluster.agents[task.node_id]
        agent.set(agent.tasks[task.id], task.status.state, image_id=image_id)
    cluster.run(0.1)


def pins(cluster: MiniCluster) -> set[str]:
    return {task.image_id for task in cluster.running()}


def test_the_first_image_is_pinned_without_replacing_a_task_and_later_tasks_get_it(cluster: MiniCluster) -> None:
    start_old_version(cluster)
    report(cluster, "A")
    assert (web(cluster).image_id, len(cluster.tasks()), pins(cluster)) == ("A", 3, {""})
    change_service(cluster, scale(0), 5.0)
    cluster.lead()
    change_service(cluster, scale(2), 5.0)
    assert pins(cluster) == {"A"}


def test_a_failed_update_to_a_newer_image_goes_back_to_the_pinned_one(cluster: MiniCluster) -> None:
    start_old_version(cluster, update=ROLL_BACK)
    report(cluster, "A")
    cluster.programs["web old"] = CRASHES
    change_service(cluster, lambda service: with_newer_image(service, "B", service.spec), 0.3)
    assert pins(cluster) == {"", "B"}
    cluster.programs["web old"] = Program()
    cluster.run(20.0)
    assert (status_of(cluster).state, web(cluster).image_id) == (UpdateState.ROLLBACK_COMPLETED, "A")
    assert pins(cluster) == {"", "A"}
    assert {task.image_id for task in cluster.tasks() if task.needs_pin} == {"A"}
    change_service(cluster, apply_restart, 20.0)
    assert not any(task.needs_pin for task in cluster.running())


def test_a_missing_pinned_image_is_replaced_and_logged_once(cluster: MiniCluster) -> None:
    start_old_version(cluster)
    change_service(cluster, lambda service: apply_restart(attrs.evolve(service, image_id="A")), 10.0)
    report(cluster, "B")
    assert web(cluster).image_id == "B"
    assert sum("its image A is gone" in text for text in cluster.logged) == 1


def test_a_built_image_is_unused_until_a_task_reports_it(cluster: MiniCluster) -> None:
    start_old_version(cluster)
    change_service(cluster, lambda service: with_unused_pin(service, "A"), 1.0)
    assert has_unused_pin(web(cluster))
    report(cluster, "A")
    change_service(cluster, scale(0), 5.0)
    assert (web(cluster).image_id, has_unused_pin(web(cluster))) == ("A", False)
