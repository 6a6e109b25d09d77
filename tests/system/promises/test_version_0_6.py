"""The data directory, the backup and a recording of version 0.6.0 open without loss."""

from collections.abc import Iterator

import pytest

from tests.support.waiting import wait_for
from tests.system.cluster.real_cluster import RealCluster
from tests.system.promises.released import VERSION_0_6, assert_has_the_stored_state

pytestmark = [pytest.mark.cluster, pytest.mark.slow]


@pytest.fixture(scope="module")
def depot(tmp_path_factory: pytest.TempPathFactory) -> Iterator[RealCluster]:
    with VERSION_0_6.running(tmp_path_factory.mktemp("version-0.6")) as real:
        yield real


def test_keys_and_services_are_unchanged(depot: RealCluster) -> None:
    assert_has_the_stored_state(depot)


def test_a_volume_keeps_its_files(depot: RealCluster) -> None:
    wait_for(lambda: (depot.directory / "seen-db").read_text().split() == ["start"] * 3, "the third start of db")


def test_the_output_of_earlier_tasks_is_read(depot: RealCluster) -> None:
    assert "web bad is ready" in depot.run("logs", "--all", "web").stdout


def test_a_paused_update_can_be_rolled_back(depot: RealCluster) -> None:
    depot.run("service", "rollback", "paused")
    depot.wait_running("paused", 1)


def test_the_recording_has_its_failover_and_rollback(depot: RealCluster) -> None:
    events = depot.run("replay", "recording.rec", "--events").stdout
    assert "rollback completed" in events.partition("kill n1")[2].partition("n3 leader of term 3")[2]
    depot.run("replay", "recording.rec", "--at", "fault kill", "--save", "frame.txt")
    assert "restarted" in (depot.directory / "frame.txt").read_text()


def test_the_backup_is_restored_without_repeating_its_job(tmp_path) -> None:
    with VERSION_0_6.restored(tmp_path) as real:
        real.wait_running("web", 1)
        assert_has_the_stored_state(real)
        assert (real.directory / "ran").read_text().split() == ["mail"] * 2
