"""An update that a failed `pre_start` step has paused keeps its old tasks until the step succeeds."""

from functools import partial

import pytest

from swarmtui.health.convergence import compute_convergence
from swarmtui.health.troubles import paused_update_advice
from swarmtui.objects.matching import with_slots_revived
from swarmtui.objects.records import Node
from swarmtui.objects.specs import UpdateConfig
from swarmtui.objects.states import UpdateOrder, UpdateState
from swarmtui.objects.updates import Phase, phase_of
from tests.manager.minicluster import MiniCluster, Program
from tests.manager.orchestrator.update_helpers import (
    change_service,
    deploy,
    start_old_version,
    status_of,
    versions,
    web,
)

pytestmark = pytest.mark.parametrize("order", UpdateOrder)


def deploy_failing_step(cluster: MiniCluster, order: UpdateOrder) -> None:
    cluster.overlap_allowed = order is UpdateOrder.START_FIRST
    start_old_version(cluster)
    cluster.programs["web new"] = Program(has_failing_step=True)
    deploy(cluster, "new", update=UpdateConfig(order=order))


def start(cluster: MiniCluster) -> None:
    change_service(cluster, partial(with_slots_revived, service_tasks=cluster.tasks()), 60.0)


def test_the_advice_is_never_a_plain_resume_which_would_stop_another_old_task(
    cluster: MiniCluster, order: UpdateOrder, monkeypatch: pytest.MonkeyPatch
) -> None:
    advice = set()
    commit = cluster.commit

    def commit_and_ask(transaction):
        result = commit(transaction)
        if phase_of(web(cluster)) is Phase.PAUSED:
            convergence = compute_convergence(web(cluster), cluster.tasks(), cluster.store.all(Node))
            advice.add(paused_update_advice(web(cluster), convergence).rpartition(", or ")[2])
        return result

    deploy_failing_step(cluster, order)
    monkeypatch.setattr(cluster, "commit", commit_and_ask)
    cluster.run(60.0)
    start(cluster)
    assert advice == {"try again with: swarmtui service update --force web"}


def test_start_goes_on_with_the_update_only_if_the_step_succeeds(cluster: MiniCluster, order: UpdateOrder) -> None:
    deploy_failing_step(cluster, order)
    cluster.run(60.0)
    survivors = cluster.running()
    assert len(survivors) >= 2
    for _ in range(2):
        start(cluster)
        assert status_of(cluster).state is UpdateState.PAUSED
        assert cluster.running() == survivors

    cluster.programs["web new"] = Program()
    start(cluster)
    assert status_of(cluster).state is UpdateState.COMPLETED
    assert versions(cluster) == ["new"] * 3
