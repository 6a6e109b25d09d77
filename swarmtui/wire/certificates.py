"""Reads identities from the cluster's certificates and builds TLS contexts.

Only three fields of a certificate are trusted: O is the cluster ID, OU the role, and CN the node ID (repeated in the
SAN, which the dialling side checks). The admin, the observer and the host use their role as their ID. Keys are ECDSA
P-256.

A wrong clock must not make the cluster unreachable, so OpenSSL's date checks are off. Only one date is checked: a
listener refuses an expired client certificate (`Identity.until`), which limits the use of a stolen copy. Other date
checks would add no security. "Not yet valid" only indicates a wrong clock, the authority is distributed by hand, and a
listener that failed to renew its certificate is still the right node.
"""

import hashlib
import math
import os
import ssl
from collections.abc import Mapping
from contextlib import suppress
from pathlib import Path
from typing import Any

import attrs

from swarmtui.wire.roles import NotCertified as NotCertified
from swarmtui.wire.roles import PeerRole

NO_CHECK_TIME = 0x200000  # OpenSSL's X509_V_FLAG_NO_CHECK_TIME, which the ssl module does not export
KEY_EXCHANGE = "prime256v1"  # the certificates' curve; the system's default curve can be ten times slower
READ_ATTEMPTS_MAX = 5  # attempts to read a certificate file that is being replaced

HOST_ID = "host"
"""The node ID in the host's certificate, although the host is not a node."""


@attrs.frozen
class Identity:
    """The identity in a certificate. `name` is for display only. `until` is the expiry in seconds since the epoch."""

    cluster: str
    role: PeerRole
    node_id: str
    name: str = attrs.field(default="", eq=False)
    until: float = attrs.field(default=math.inf, eq=False)

    @property
    def is_node(self) -> bool:
        """Whether this is a manager or a worker."""
        return self.role is PeerRole.MANAGER or self.role is PeerRole.WORKER

    @property
    def accepts_connections(self) -> bool:
        return self.is_node or self.role is PeerRole.HOST

    @property
    def is_node_or_task(self) -> bool:
        """Whether this is a node or a task. Link faults apply only to these peers."""
        return self.is_node or self.role is PeerRole.TASK

    def __str__(self) -> str:
        if self.role is PeerRole.TASK:
            return f"a task on {self.name or self.node_id}"
        return f"{self.role} {self.name or self.node_id}" if self.is_node else f"the {self.role}"


# ---- contexts ----


Stamp = tuple[int, int, int]
"""A file's device, inode and modification time, used to detect that it was replaced."""


@attrs.define
class Credentials:
    """The local identity and its TLS contexts.

    All listeners and dials of a process share one instance, so a renewed certificate applies to every new connection.
    """

    identity: Identity
    client: ssl.SSLContext = attrs.field(repr=False)
    # Clients have no server context, which would take milliseconds to build.
    server: ssl.SSLContext | None = attrs.field(repr=False)
    digest: bytes = attrs.field(default=b"", repr=False)  # a hash of the certificate and key, for `admin_socket`
    prefers_socket: bool = False  # whether to try the `admin_socket` before TLS
    _files: tuple[Path, Path] | None = attrs.field(default=None, repr=False)
    _stamp: Stamp | None = attrs.field(default=None, repr=False)

    def replace_with(self, other: Credentials) -> None:
        """Use the other certificate for new connections. Open connections keep the old one."""
        self.identity = other.identity
        self.client = other.client
        self.server = other.server
        self.digest = other.digest
        self._files = other._files
        self._stamp = other._stamp

    def reload_if_renewed(self) -> None:
        """Reload the certificate if its file was renewed. Called before each connection; keeps the old one on error.

        A certificate with another identity is ignored: a node adopts a new role explicitly, through `replace_with`.
        """
        if self._files is None:
            return
        stamp = _file_stamp(self._files[0])
        if stamp is None or stamp == self._stamp:
            return
        try:
            renewed = load_credentials(*self._files)
        except OSError:
            return  # for example, no free descriptor; the next connection retries
        except NotCertified:
            self._stamp = stamp
            return
        if renewed.identity == self.identity:
            self.replace_with(renewed)
        else:
            self._stamp = stamp


def load_credentials(certificate: Path, authority: Path) -> Credentials:
    """Load credentials from `node.pem` (certificate and key) and `ca.pem`. Raises NotCertified, OSError."""
    for _ in range(READ_ATTEMPTS_MAX):
        stamp = _file_stamp(certificate)
        try:
            credentials = _load(certificate, authority)
        except NotCertified:
            if _file_stamp(certificate) == stamp:
                raise
        else:
            if _file_stamp(certificate) == stamp:  # otherwise the key may belong to another certificate
                credentials._files = (certificate, authority)
                credentials._stamp = stamp
                return credentials
    raise NotCertified(f"{certificate} keeps changing while it is being read")


_preloaded: dict[tuple[bytes, bytes], Credentials] = {}  # keyed by the contents of the two files


def preload_credentials(certificate: Path, authority: Path) -> None:
    """Cache credentials for forks of this process. Raises NotCertified, OSError.

    Building a TLS context takes a tenth of the time of a short command.
    """
    files = certificate.read_bytes(), authority.read_bytes()
    _preloaded[files] = load_credentials(certificate, authority)


def _load(certificate: Path, authority: Path) -> Credentials:
    trusted = authority.read_bytes()  # read here because OpenSSL's errors do not name the file
    pem = certificate.read_bytes()
    if (preloaded := _preloaded.get((pem, trusted))) is not None:
        return Credentials(preloaded.identity, preloaded.client, preloaded.server, preloaded.digest)
    try:
        client = client_context(certificate, authority)
        identity = read_identity(certificate)
        server = server_context(certificate, authority) if identity.accepts_connections else None
    except ssl.SSLError as error:
        raise NotCertified(f"invalid certificate or key in {certificate} or {authority}: {error.reason}") from None
    return Credentials(identity, client, server, credentials_digest(pem))


def credentials_digest(pem: bytes) -> bytes:
    """Return the digest of a certificate and key. It must be kept as secret as the key."""
    return hashlib.blake2s(pem).digest()


def _file_stamp(file: Path) -> Stamp | None:
    try:
        stat = os.stat(file)
    except OSError:
        return None
    return stat.st_dev, stat.st_ino, stat.st_mtime_ns


def server_context(certificate: Path, authority: Path) -> ssl.SSLContext:
    """Build a TLS 1.3 server context that requires a client certificate from this authority."""
    context = _context(ssl.PROTOCOL_TLS_SERVER, certificate, authority)
    context.num_tickets = 0  # no session resumption: connections are long-lived, so it would save little
    return context


def client_context(certificate: Path, authority: Path) -> ssl.SSLContext:
    """Build a TLS 1.3 client context that requires a certificate from this authority for the dialled node ID."""
    context = _context(ssl.PROTOCOL_TLS_CLIENT, certificate, authority)
    context.check_hostname = True
    context.set_ecdh_curve(KEY_EXCHANGE)
    return context


def _context(protocol: int, certificate: Path, authority: Path) -> ssl.SSLContext:
    context = ssl.SSLContext(protocol)
    context.minimum_version = ssl.TLSVersion.TLSv1_3
    context.verify_mode = ssl.CERT_REQUIRED
    context.verify_flags |= NO_CHECK_TIME
    context.load_verify_locations(cafile=str(authority))
    context.load_cert_chain(str(certificate))
    return context


# ---- identities ----


def read_identity(certificate: Path) -> Identity:
    """Return the identity in a file that holds a certificate and its key. Raises NotCertified, ssl.SSLError.

    The ssl module decodes only a peer's certificate, so this function runs an in-memory handshake with itself. Just
    importing `cryptography` to parse the file would make every command 10 % slower.
    """
    server = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    server.load_cert_chain(certificate)
    client = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    client.minimum_version = ssl.TLSVersion.TLSv1_3
    client.check_hostname = False
    client.verify_flags |= NO_CHECK_TIME | ssl.VERIFY_X509_PARTIAL_CHAIN  # trust the certificate without its issuer
    client.load_verify_locations(certificate)
    client.set_ecdh_curve(KEY_EXCHANGE)
    to_client, to_server = ssl.MemoryBIO(), ssl.MemoryBIO()
    reader = client.wrap_bio(to_client, to_server)
    presenter = server.wrap_bio(to_server, to_client, server_side=True)
    for side in (reader, presenter, reader):  # the three flights of a TLS 1.3 handshake
        with suppress(ssl.SSLWantReadError):
            side.do_handshake()
    return parse_identity(reader.getpeercert())


def parse_identity(peer_certificate: Mapping[str, Any] | None) -> Identity:
    """Return the identity in a certificate as returned by `getpeercert`. Raises NotCertified."""
    if not peer_certificate:
        raise NotCertified("no certificate was presented")
    fields: dict[str, list[str]] = {}
    for attributes in peer_certificate.get("subject", ()):
        for key, value in attributes:
            fields.setdefault(key, []).append(value)
    values = []
    for key in ("organizationName", "organizationalUnitName", "commonName"):
        if len(fields.get(key, ())) != 1:
            raise NotCertified(f"the certificate's subject has {len(fields.get(key, ()))} {key}, expected one")
        values.append(fields[key][0])
    cluster, role, node_id = values
    not_after = peer_certificate.get("notAfter")
    until = math.inf if not_after is None else ssl.cert_time_to_seconds(not_after)
    return _identity(cluster, role, node_id, fields.get("pseudonym", [""])[0], until)


def _identity(cluster: str, role: str, node_id: str, name: str, until: float) -> Identity:
    try:
        return Identity(cluster, PeerRole(role), node_id, name, until)
    except ValueError:
        raise NotCertified(f"unknown certificate role {role!r}: expected one of {', '.join(PeerRole)}") from None
