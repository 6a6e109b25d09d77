"""The data directory, the backup and a recording of version 0.7.0 open without loss."""

from __future__ import annotations

from collections.abc import Iterator

import pytest

from tests.cluster.conftest import RealCluster
from tests.promises.released import VERSION_0_7, assert_has_the_stored_state
from tests.waiting import wait_for

pytestmark = [pytest.mark.cluster, pytest.mark.slow]


@pytest.fixture(scope="module")
def harbor(tmp_path_factory: pytest.TempPathFactory) -> Iterator[RealCluster]:
    with VERSION_0_7.running(tmp_path_factory.mktemp("version-0.7")) as real:
        yield real


def test_keys_and_services_are_unchanged(harbor: RealCluster) -> None:
    assert_has_the_stored_state(harbor)


def test_a_volume_keeps_its_files(harbor: RealCluster) -> None:
    wait_for("the fifth start of db", lambda: (harbor.directory / "seen-db").read_text().split() == ["start"] * 5)


def test_the_output_in_the_state_directory_is_read(harbor: RealCluster) -> None:
    assert "web bad is ready" in harbor.run("logs", "--all", "web").stdout


def test_a_paused_update_can_be_rolled_back(harbor: RealCluster) -> None:
    harbor.run("service", "rollback", "paused")
    harbor.wait_running("paused", 1)


def test_a_service_that_was_left_out_stays_stopped_and_keeps_its_volume(harbor: RealCluster) -> None:
    assert "(stopped)" in next(line for line in harbor.run("service", "ls").stdout.splitlines() if "tools" in line)
    harbor.run("up", "-d", "tools")
    wait_for("its second start", lambda: (harbor.directory / "seen-tools").read_text().split() == ["start"] * 2)


def test_the_recording_has_its_failover_and_rollback(harbor: RealCluster) -> None:
    events = harbor.run("replay", "recording.rec", "--events").stdout
    assert "rollback completed" in events.partition("kill n2")[2].partition("n3 leader of term 5")[2]
    harbor.run("replay", "recording.rec", "--at", "fault kill", "--save", "frame.txt")
    assert "paused" in (harbor.directory / "frame.txt").read_text()


def test_the_backup_is_restored_without_repeating_its_job(tmp_path) -> None:
    with VERSION_0_7.restored(tmp_path) as real:
        real.wait_running("web", 1)
        assert_has_the_stored_state(real)
        assert (real.directory / "ran").read_text().split() == ["mail"] * 2
