"""The restart delays of a task that keeps crashing."""

import itertools

import attrs
import pytest

from swarmtui.manager.tasks import consecutive_failures
from swarmtui.objects.specs import RestartPolicy
from tests.manager.minicluster import MiniCluster, Program

SECOND_NS = 1_000_000_000


def delays(cluster: MiniCluster) -> list[float]:
    """Return the restart delays that were logged."""
    logged = [text.rpartition(" in ")[2].removesuffix(" s") for text in cluster.logged if ": restart" in text]
    return [float(seconds) for seconds in logged]


def crashing(restart: RestartPolicy | None = None, healthy_s: float = 0.0, **settings: float) -> MiniCluster:
    cluster = MiniCluster(restart_delay_s=1.0, **settings)
    cluster.run(0.5)
    cluster.programs["web"] = Program(ends=0.5, code=1, healthy_s=healthy_s)
    cluster.service(restart=restart)
    return cluster


def test_the_default_delay_doubles_up_to_its_maximum() -> None:
    cluster = crashing(restart_delay_max_s=30.0)
    cluster.run(60.0)
    cluster.lead()  # a new leader continues the backoff
    cluster.run(60.0)
    assert delays(cluster) == [1, 2, 4, 8, 16, 30, 30, 30][: len(delays(cluster))]
    assert len(delays(cluster)) >= 6
    times = [task.created_at for task in cluster.tasks()]
    assert max(after - before for before, after in itertools.pairwise(times)) == pytest.approx(30.5, abs=0.2)


def test_a_kill_by_the_user_does_not_lengthen_the_delay() -> None:
    cluster = crashing(restart_delay_max_s=30.0)
    cluster.run(20.0)
    crashed = max((task for task in cluster.tasks() if task.status.state.is_terminal), key=lambda task: task.failures)
    killed = attrs.evolve(crashed, status=attrs.evolve(crashed.status, ended_by_user=True))
    assert consecutive_failures(crashed) > 1
    assert consecutive_failures(killed) == 1


def test_a_configured_delay_does_not_grow() -> None:
    of_file, of_service = crashing(), crashing(RestartPolicy(delay_ns=2 * SECOND_NS), restart_delay_max_s=30.0)
    for cluster, delay in ((of_file, 1), (of_service, 2)):
        cluster.run(20.0)
        assert set(delays(cluster)) == {delay}


def test_a_long_healthy_run_resets_the_backoff() -> None:
    cluster = crashing(healthy_s=12.0, restart_delay_max_s=30.0)
    cluster.run(20.0)
    assert set(delays(cluster)) == {1}


def test_a_spec_change_resets_the_backoff() -> None:
    cluster = crashing(restart_delay_max_s=30.0)
    cluster.run(40.0)  # the next attempt is half a minute away
    cluster.programs["web"] = Program()
    cluster.respec(force=1)
    assert cluster.run_until(lambda: any(cluster.running())) < 0.5
    cluster.programs["web"] = Program(ends=0.5, code=1)
    cluster.logged.clear()
    cluster.respec(force=2)  # the new version fails too, which starts a new backoff
    cluster.run(6.0)
    assert delays(cluster) == [1, 2, 4]


def test_the_growth_of_the_delay_does_not_count_towards_the_restart_window() -> None:
    policy = RestartPolicy(max_attempts=4, window_ns=7 * SECOND_NS)
    cluster = crashing(policy, restart_delay_max_s=30.0)
    cluster.run(200.0)
    assert delays(cluster) == [1, 2, 4, 8]


def test_a_changed_service_that_had_used_up_its_attempts_begins_with_the_first_delay() -> None:
    policy = RestartPolicy(max_attempts=2)
    cluster = crashing(policy, restart_delay_max_s=30.0)
    cluster.run(20.0)
    cluster.respec(restart=policy, force=1)
    cluster.run(20.0)
    assert delays(cluster) == [1, 2, 1, 2]


def test_restarts_are_counted_beyond_the_tasks_that_are_kept() -> None:
    cluster = crashing()
    cluster.run(20.0)
    restarts = cluster.tasks()[-1].restarts
    assert restarts == len(delays(cluster)) > len(cluster.tasks())
    cluster.programs["web"] = Program()
    cluster.respec(force=1)
    cluster.run(5.0)
    assert [task.restarts for task in cluster.running()] == [0]
