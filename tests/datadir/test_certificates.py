"""Certificates are renewed while the cluster runs, and the directory's owner is never locked out."""

import errno
import fcntl
import os
import stat
from pathlib import Path

import pytest

from swarmtui.datadir.certificates import CHECK_INTERVAL_S, Renewals
from swarmtui.datadir.credentials import load_role_credentials
from swarmtui.datadir.layout import Layout
from swarmtui.host.provision.create import create_cluster
from swarmtui.objects.manifest import Manifest
from swarmtui.wire.authority import CERTIFICATE_VALIDITY_DAYS
from swarmtui.wire.certificates import NotCertified
from tests.host.helpers import small_file
from tests.support.certificates import identity_of_pem

DAY_S = 86_400.0


class Cluster:
    def __init__(self, base: Path) -> None:
        self.manifest: Manifest = create_cluster(small_file(1, 1), base)
        self.layout = Layout(base / ".swarmtui")
        self.logged: list[str] = []
        self.renewals = Renewals(self.layout, self.logged.append)

    def ends(self) -> set[float]:
        """Return when the certificates expire, in days since the cluster's creation."""
        files = [path for path in self.layout.private.rglob("*.pem") if not path.name.startswith("ca")]
        assert len(files) == 7
        begun = self.manifest.created_at
        return {round((identity_of_pem(file.read_bytes()).until - begun) / DAY_S) for file in files}


@pytest.fixture
def cluster(tmp_path: Path) -> Cluster:
    return Cluster(tmp_path)


@pytest.mark.slow
def test_a_cluster_that_runs_for_a_year_always_has_certificates_for_a_month_at_least(cluster: Cluster) -> None:
    begun = cluster.manifest.created_at
    for hour in range(0, 365 * 24, 60):
        now = begun + hour * 3600
        cluster.renewals.renew_if_due(cluster.manifest, now)
        assert min(cluster.ends()) > hour / 24 + 30
    assert len(cluster.logged) == 7 * (365 // (CERTIFICATE_VALIDITY_DAYS // 2))


def test_certificates_are_checked_hourly_and_after_a_clock_jump(cluster: Cluster) -> None:
    begun = cluster.manifest.created_at
    cluster.renewals.renew_if_due(cluster.manifest, begun)
    cluster.layout.certificate("observer").unlink()
    cluster.renewals.renew_if_due(cluster.manifest, begun + CHECK_INTERVAL_S - 1)
    assert cluster.logged == []
    cluster.renewals.renew_if_due(cluster.manifest, begun - 1)
    assert cluster.logged == ["the certificate of observer was renewed"]
    cluster.renewals.renew_if_due(cluster.manifest, begun + 100 * DAY_S)  # the machine slept
    assert cluster.ends() == {190}
    cluster.renewals.renew_if_due(cluster.manifest, begun - 1000 * DAY_S)  # a machine without a clock battery
    assert cluster.ends() == {-910}


def test_a_renewal_error_is_logged_once_and_not_raised(cluster: Cluster) -> None:
    cluster.layout.authority_key.rename(cluster.layout.authority / "away")
    late = cluster.manifest.created_at + 60 * DAY_S
    for hour in range(3):
        cluster.renewals.renew(cluster.manifest, late + hour * 3600)
    assert len(cluster.logged) == 1
    assert "cannot be renewed" in cluster.logged[0]
    (cluster.layout.authority / "away").rename(cluster.layout.authority_key)
    cluster.renewals.renew(cluster.manifest, late)
    assert cluster.ends() == {150}


def test_one_unwritable_certificate_does_not_block_the_others(cluster: Cluster) -> None:
    own = cluster.layout.node("n1").certificate
    own.with_name("node.pem.tmp").mkdir()  # makes the write fail even for root, unlike permissions
    late = cluster.manifest.created_at + 60 * DAY_S
    for _ in range(2):
        cluster.renewals.renew(cluster.manifest, late)
    assert cluster.ends() == {90, 150}
    assert [text for text in cluster.logged if "cannot" in text] == [
        f"the certificate of n1 cannot be renewed: {own}: Is a directory"
    ]


def test_the_owner_of_the_directory_gets_a_new_certificate_when_the_old_one_has_ended(cluster: Cluster) -> None:
    directory, begun = cluster.layout.directory, cluster.manifest.created_at
    before = cluster.layout.certificate("admin").read_bytes()
    load_role_credentials(directory, "admin", now=begun + 89 * DAY_S)
    assert cluster.layout.certificate("admin").read_bytes() == before
    found = load_role_credentials(directory, "admin", now=begun + 100 * DAY_S)
    assert round((found.identity.until - begun) / DAY_S) == 190
    assert stat.S_IMODE(cluster.layout.certificate("admin").stat().st_mode) == 0o600
    cluster.layout.certificate("observer").unlink()
    assert load_role_credentials(directory, "observer").identity.role == "observer"


def test_a_full_disk_does_not_lock_the_owner_out(cluster: Cluster, monkeypatch) -> None:
    def full(*_: object) -> None:
        raise OSError(28, "No space left on device")

    monkeypatch.setattr("swarmtui.datadir.certificates.replace_file", full)
    late = cluster.manifest.created_at + 100 * DAY_S
    assert load_role_credentials(cluster.layout.directory, "admin", now=late).identity.until > late


def test_the_renewal_lock_works_on_nfs(cluster: Cluster, monkeypatch) -> None:
    flock = fcntl.flock

    def strict(descriptor: int, lock: int) -> None:
        if lock & fcntl.LOCK_EX and fcntl.fcntl(descriptor, fcntl.F_GETFL) & os.O_ACCMODE == os.O_RDONLY:
            raise OSError(errno.EBADF, os.strerror(errno.EBADF))
        flock(descriptor, lock)

    monkeypatch.setattr("fcntl.flock", strict)
    cluster.renewals.renew(cluster.manifest, cluster.manifest.created_at + 60 * DAY_S)
    assert cluster.ends() == {150}


def test_without_the_authoritys_key_nothing_is_reissued(cluster: Cluster) -> None:
    cluster.layout.authority_key.unlink()
    directory, late = cluster.layout.directory, cluster.manifest.created_at + 100 * DAY_S
    assert load_role_credentials(directory, "admin", now=late).identity.until < late
    cluster.layout.certificate("admin").write_text("rubbish")
    with pytest.raises(NotCertified):
        load_role_credentials(directory, "admin")
    with pytest.raises(FileNotFoundError):
        load_role_credentials(directory, "king")
