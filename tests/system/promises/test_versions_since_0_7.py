"""The data directory, the backup and a recording of version 0.7.0 and of each later one open without loss."""

from collections.abc import Iterator

import attrs
import pytest

from tests.support.waiting import wait_for
from tests.system.cluster.real_cluster import RealCluster
from tests.system.promises.released import (
    VERSION_0_7,
    VERSION_0_8,
    VERSION_0_9,
    VERSION_0_10,
    VERSION_0_11,
    VERSION_0_12,
    VERSION_0_13,
    VERSION_0_14,
    VERSION_0_15,
    VERSION_0_16,
    VERSION_0_17,
    VERSION_0_18,
    VERSION_0_19,
    VERSION_0_20,
    VERSION_0_21,
    StoredCluster,
    assert_has_the_stored_state,
)

pytestmark = [pytest.mark.cluster, pytest.mark.slow]


@attrs.frozen
class Release:
    """A stored cluster, and what had happened in it."""

    stored: StoredCluster
    db_starts: int
    mail_runs: int
    election: str  # the event that followed the leader's death
    killed: str = "n2"


RELEASES = {
    "0.7.0": Release(VERSION_0_7, db_starts=4, mail_runs=2, election="n3 leader of term 5"),
    "0.8.0": Release(VERSION_0_8, db_starts=2, mail_runs=4, election="n1 leader of term 4"),
    "0.9.0": Release(VERSION_0_9, db_starts=3, mail_runs=2, election="n3 leader of term 5"),
    "0.10.0": Release(VERSION_0_10, db_starts=3, mail_runs=2, election="n3 leader of term 6"),
    "0.11.0": Release(VERSION_0_11, db_starts=3, mail_runs=2, election="n3 leader of term 5"),
    "0.12.0": Release(VERSION_0_12, db_starts=3, mail_runs=2, election="n3 leader of term 4"),
    "0.13.0": Release(VERSION_0_13, db_starts=3, mail_runs=2, election="n1 leader of term 4"),
    "0.14.0": Release(VERSION_0_14, db_starts=2, mail_runs=2, election="n3 leader of term 4", killed="n1"),
    "0.15.0": Release(VERSION_0_15, db_starts=2, mail_runs=2, election="n2 leader of term 4", killed="n3"),
    "0.16.0": Release(VERSION_0_16, db_starts=3, mail_runs=2, election="n2 leader of term 4", killed="n1"),
    "0.17.0": Release(VERSION_0_17, db_starts=3, mail_runs=2, election="n2 leader of term 4", killed="n1"),
    "0.18.0": Release(VERSION_0_18, db_starts=3, mail_runs=2, election="n3 leader of term 4"),
    "0.19.0": Release(VERSION_0_19, db_starts=3, mail_runs=2, election="n3 leader of term 4"),
    "0.20.0": Release(VERSION_0_20, db_starts=3, mail_runs=3, election="n1 leader of term 4", killed="n3"),
    "0.21.0": Release(VERSION_0_21, db_starts=3, mail_runs=2, election="n1 leader of term 5"),
}


@pytest.fixture(scope="module", params=RELEASES)
def release(request: pytest.FixtureRequest) -> Release:
    return RELEASES[request.param]


@pytest.fixture(scope="module")
def real(release: Release, tmp_path_factory: pytest.TempPathFactory) -> Iterator[RealCluster]:
    with release.stored.running(tmp_path_factory.mktemp(release.stored.archive)) as real:
        yield real


def test_keys_and_services_are_unchanged(real: RealCluster) -> None:
    assert_has_the_stored_state(real)


def test_a_volume_keeps_its_files(real: RealCluster, release: Release) -> None:
    starts = ["start"] * (release.db_starts + 1)
    wait_for(lambda: (real.directory / "seen-db").read_text().split() == starts, "the next start of db")


def test_the_output_in_the_state_directory_is_read(real: RealCluster) -> None:
    assert "web bad is ready" in real.run("logs", "--all", "web").stdout


def test_a_paused_update_can_be_rolled_back(real: RealCluster) -> None:
    real.run("service", "rollback", "paused")
    real.wait_running("paused", 1)


def test_a_service_that_was_left_out_stays_stopped_and_keeps_its_volume(real: RealCluster) -> None:
    assert "(stopped)" in next(line for line in real.run("service", "ls").stdout.splitlines() if "tools" in line)
    real.run("up", "-d", "tools")
    wait_for(lambda: (real.directory / "seen-tools").read_text().split() == ["start"] * 2, "its second start")


def test_a_crash_loop_is_reported_until_its_cause_is_gone(real: RealCluster) -> None:
    if not (real.directory / "broken").exists():
        pytest.skip("this release's cluster has no crash loop")
    wait_for(lambda: "crashing is crashing" in real.run("status", expect=None).stdout, "the report")
    (real.directory / "broken").unlink()
    real.run("restart", "crashing")
    real.wait_running("crashing", 1)


def test_the_recording_has_its_failover_and_rollback(real: RealCluster, release: Release) -> None:
    events = real.run("replay", "recording.rec", "--events").stdout
    assert "rollback completed" in events.partition(f"kill {release.killed}")[2].partition(release.election)[2]
    real.run("replay", "recording.rec", "--at", "fault kill", "--save", "frame.txt")
    assert "paused" in (real.directory / "frame.txt").read_text()


def test_the_backup_is_restored_without_repeating_its_job(release: Release, tmp_path) -> None:
    with release.stored.restored(tmp_path) as real:
        real.wait_running("web", 1)
        assert_has_the_stored_state(real)
        assert (real.directory / "ran").read_text().split() == ["mail"] * release.mail_runs
