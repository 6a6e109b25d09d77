"""Renews certificates well before they expire, while the cluster keeps running.

- The host renews those that are past half their lifetime. It checks hourly and after a clock jump (`Renewals`).
- A client that owns the directory reissues its own expired certificate (`credentials`). After a months-long
  suspension, the first command may run before the host's check.
- Every process checks its certificate's file before each connection (`wire.certificates.Credentials`).
"""

import errno
import fcntl
import os
import tempfile
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from pathlib import Path

from swarmtui.datadir.files import PRIVATE_DIRECTORY
from swarmtui.datadir.layout import Layout
from swarmtui.datadir.task_copies import refresh_copies
from swarmtui.objects.manifest import Manifest, NodeEntry
from swarmtui.objects.states import NodeRole
from swarmtui.storage.files import replace_file
from swarmtui.wire.authority import Authority, create_authority, is_issued_to, needs_renewal
from swarmtui.wire.certificates import Credentials, NotCertified, load_credentials
from swarmtui.wire.roles import CLIENT_ROLES, PeerRole

CHECK_INTERVAL_S = 3600.0


def read_authority(layout: Layout) -> Authority:
    """Read the cluster's certificate authority. Raises OSError or NotCertified."""
    return Authority.from_pem(layout.authority_certificate.read_bytes(), layout.authority_key.read_bytes())


def certificate_role(node: NodeEntry) -> PeerRole:
    return PeerRole.MANAGER if node.role is NodeRole.MANAGER else PeerRole.WORKER


Log = Callable[[str], None]


def renew_certificates(layout: Layout, manifest: Manifest, now: float, on_error: Log = lambda text: None) -> list[str]:
    """Reissue the certificates that are missing or past half their lifetime, and return their holders' names.

    A certificate that cannot be written is reported to `on_error` and skipped. Raises OSError or NotCertified if
    none can be issued.
    """
    certificates = [(layout.certificate(role), role, "", "") for role in CLIENT_ROLES]
    for node in manifest.nodes:
        node_layout = layout.node(node.name)
        if _is_directory(node_layout.directory):
            certificates.append((node_layout.certificate, certificate_role(node), node.id, node.name))
            certificates.append((node_layout.task_certificate, PeerRole.TASK, node.id, node.name))
    if not any(needs_renewal(path, now) for path, *_ in certificates):
        return []
    renewed = []
    with _renewal_lock(layout):
        authority = read_authority(layout)
        for path, role, node_id, name in certificates:
            if not needs_renewal(path, now):  # another process may have renewed it meanwhile
                continue
            holder = f"tasks of {name}" if role is PeerRole.TASK else name or role.value
            try:
                replace_file(path, authority.issue(role, node_id, name, now=now).pem)
            except OSError as error:
                on_error(f"the certificate of {holder} cannot be renewed: {path}: {error.strerror or error}")
            else:
                renewed.append(holder)
                if role is PeerRole.TASK:
                    refresh_copies(path, layout.node(name))
    return renewed


def provide_node_files(layout: Layout, node: NodeEntry) -> None:
    """Make the node's part of the private directory, with certificates for its present ID and role.

    Raises OSError or NotCertified.
    """
    node_layout = layout.node(node.name)
    if not node_layout.directory.is_dir():
        return  # a lost directory is recreated or refused when the node starts
    for directory in (node_layout.private.parent, node_layout.private, node_layout.tasks):
        directory.mkdir(mode=PRIVATE_DIRECTORY, exist_ok=True)
    roles = {node_layout.certificate: certificate_role(node), node_layout.task_certificate: PeerRole.TASK}
    for path, role in roles.items():
        if not is_issued_to(path, role, node.id):
            with _renewal_lock(layout):
                replace_file(path, read_authority(layout).issue(role, node.id, node.name).pem)


@contextmanager
def _renewal_lock(layout: Layout) -> Iterator[None]:
    """Lock the authority's key, because the host and commands may renew the same file concurrently.

    NFS grants an exclusive lock only on a writable file, so a read-only key gets a shared one.
    """
    lock = fcntl.LOCK_EX
    try:
        descriptor = os.open(layout.authority_key, os.O_RDWR | os.O_CLOEXEC)
    except OSError as error:
        if error.errno not in (errno.EROFS, errno.EACCES):
            raise
        lock = fcntl.LOCK_SH
        descriptor = os.open(layout.authority_key, os.O_RDONLY | os.O_CLOEXEC)
    try:
        fcntl.flock(descriptor, lock)
        yield
    finally:
        os.close(descriptor)


def _is_directory(directory: Path) -> bool:
    try:
        return directory.is_dir()
    except OSError:
        return False


class Renewals:
    """Renews certificates periodically for the host. Errors are only logged, because there is ample time to retry."""

    def __init__(self, layout: Layout, log: Log) -> None:
        self._layout = layout
        self._log = log
        self._checked_at = float("-inf")
        self._errors: set[str] = set()

    def renew_if_due(self, manifest: Manifest, now: float) -> None:
        """Renew certificates if the check interval has passed or the clock was set back."""
        if not self._checked_at <= now < self._checked_at + CHECK_INTERVAL_S:
            self.renew(manifest, now)

    def renew(self, manifest: Manifest, now: float) -> None:
        """Renew certificates now, and log each renewal and each new error."""
        self._checked_at = now
        errors: set[str] = set()
        renewed: list[str] = []
        try:
            renewed = renew_certificates(self._layout, manifest, now, errors.add)
        except (OSError, NotCertified) as error:
            errors.add(f"certificates cannot be renewed: {error}")
        for name in renewed:
            self._log(f"the certificate of {name} was renewed")
        for text in errors - self._errors:
            self._log(text)
        self._errors = errors


def reissue_credentials(layout: Layout, role: str, now: float | None = None) -> Credentials:
    """Replace the certificate of one of the CLIENT_ROLES, and load it. Raises NotCertified or OSError."""
    certificate = layout.certificate(role)
    authority = layout.authority_certificate
    with _renewal_lock(layout):
        pem = read_authority(layout).issue(PeerRole(role), now=now).pem
        try:
            replace_file(certificate, pem)
        except OSError:  # a full or read-only disk must not lock the user out
            return _load_credentials_from_pem(pem, authority)
    return load_credentials(certificate, authority)


def _load_credentials_from_pem(pem: bytes, authority: Path) -> Credentials:
    """Load an unsaved certificate through a temporary file, because OpenSSL only reads from files."""
    with tempfile.TemporaryDirectory() as private:
        file = Path(private) / "own.pem"
        file.touch(mode=0o600)
        file.write_bytes(pem)
        return load_credentials(file, authority)


def make_unrelated_credentials(cluster_id: str, role: str) -> Credentials:
    """Return credentials that no server accepts, with which a client can find out that a cluster is not running."""
    authority = create_authority(cluster_id)
    with tempfile.TemporaryDirectory() as private:
        file = Path(private) / "ca.pem"
        file.write_bytes(authority.certificate_pem)
        return _load_credentials_from_pem(authority.issue(PeerRole(role)).pem, file)
