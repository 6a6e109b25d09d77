"""Reads identities from the cluster's certificates and builds TLS contexts.

A certificate says three things, and nothing else about its owner is believed: O is the cluster's id, OU the role, CN (and
SAN, which a dialler checks) the node's id. Admin, observer and host are named by their role. The keys are ECDSA P-256.

Clocks are wrong at times: set back by years, set right after them, stopped while the machine slept. So OpenSSL is told to
look at no dates, and one is judged here: whoever dials in with a certificate that has ended is refused (`Identity.until`),
for that is what a stolen copy is worth. "Not yet valid" says something of a clock and nothing of a person; the dates of the
authority, which everybody was given by hand, say nothing at all; and a listener that could not renew its own in time is
still the one that was meant.
"""

from __future__ import annotations

import hashlib
import math
import os
import ssl
from collections.abc import Mapping
from datetime import datetime
from pathlib import Path
from typing import Any

import attrs

from swarmtui.wire.authority import describe_certificate
from swarmtui.wire.roles import NotCertified as NotCertified
from swarmtui.wire.roles import PeerRole

NO_CHECK_TIME = 0x200000  # X509_V_FLAG_NO_CHECK_TIME of OpenSSL, for which the ssl module has no name
KEY_EXCHANGE = "prime256v1"  # the curve of the certificates: systems may prefer one that costs ten times as much
READ_AGAIN_MAX = 5  # times, when the file was replaced while it was read
MONTHS = ("Jan", "Feb", "Mar", "Apr", "May", "Jun", "Jul", "Aug", "Sep", "Oct", "Nov", "Dec")

HOST_ID = "host"
"""The node id in the certificate of the host, which is no node."""


@attrs.frozen
class Identity:
    """Who a certificate says somebody is. `name` is for people only and never compared; `until` is when the certificate ends
    (seconds since the epoch)."""

    cluster: str
    role: PeerRole
    node_id: str
    name: str = attrs.field(default="", eq=False)
    until: float = attrs.field(default=math.inf, eq=False)

    @property
    def is_node(self) -> bool:
        """True of managers and workers."""
        return self.role is PeerRole.MANAGER or self.role is PeerRole.WORKER

    @property
    def listens(self) -> bool:
        """Others dial it."""
        return self.is_node or self.role is PeerRole.HOST

    @property
    def is_on_node(self) -> bool:
        """True of nodes and of their tasks (`node_id` is then the node's): those whose links can be broken."""
        return self.is_node or self.role is PeerRole.TASK

    def __str__(self) -> str:
        if self.role is PeerRole.TASK:
            return f"a task on {self.name or self.node_id}"
        return f"{self.role} {self.name or self.node_id}" if self.is_node else f"the {self.role}"


# ------------------------------------------------------------------------------------------------------------ contexts


Stamp = tuple[int, int, int]
"""What a file that was replaced does not have again."""


@attrs.define
class Credentials:
    """What one side of every connection needs: who it is, and a TLS context for each direction. Shared by all that dial
    and listen, so that a new certificate counts for every connection from then on."""

    identity: Identity
    client: ssl.SSLContext = attrs.field(repr=False)
    server: ssl.SSLContext | None = attrs.field(repr=False)  # of those that listen: each costs a command milliseconds
    digest: bytes = attrs.field(default=b"", repr=False)  # of certificate and key, for `admin_socket`
    prefers_socket: bool = False  # to dial an `admin_socket` where there is one
    _files: tuple[Path, Path] | None = attrs.field(default=None, repr=False)
    _stamp: Stamp | None = attrs.field(default=None, repr=False)

    def become(self, other: Credentials) -> None:
        """Show this certificate from now on; connections that stand keep the one that they were made with."""
        self.identity, self.client, self.server = other.identity, other.client, other.server
        self.digest, self._files, self._stamp = other.digest, other._files, other._stamp

    def look(self) -> None:
        """Before each connection: take the certificate that is in the file by now, for it is renewed while we run. Another
        role's is only taken by `become`, when its owner has been told to act in that role. Never raises: what we have is
        as good as it was."""
        if self._files is None or (stamp := _stamp_of(self._files[0])) in (self._stamp, None):
            return
        try:
            found = load_credentials(*self._files)
        except OSError:
            return  # no descriptor is left, say: the next connection looks again
        except NotCertified:
            self._stamp = stamp
            return
        if found.identity == self.identity:
            self.become(found)
        else:
            self._stamp = stamp


def load_credentials(certificate: Path, authority: Path) -> Credentials:
    """From `node.pem` (certificate and key) and `ca.pem`. Raises NotCertified, OSError."""
    for _ in range(READ_AGAIN_MAX):
        stamp = _stamp_of(certificate)
        try:
            found = _load(certificate, authority)
        except NotCertified:
            if _stamp_of(certificate) == stamp:
                raise
        else:
            if _stamp_of(certificate) == stamp:  # else it was replaced, and the key may be the other one's
                found._files, found._stamp = (certificate, authority), stamp
                return found
    raise NotCertified(f"{certificate} keeps changing while it is being read")


_preloaded: dict[tuple[bytes, bytes], Credentials] = {}  # by what the two files hold


def preload_credentials(certificate: Path, authority: Path) -> None:
    """For the copies of this process: to make a TLS context takes a tenth of a short command. Raises NotCertified, OSError."""
    files = certificate.read_bytes(), authority.read_bytes()
    _preloaded[files] = load_credentials(certificate, authority)


def _load(certificate: Path, authority: Path) -> Credentials:
    trusted = authority.read_bytes()  # here, for OpenSSL does not say which file cannot be read
    pem = certificate.read_bytes()
    if (found := _preloaded.get((pem, trusted))) is not None:
        return Credentials(found.identity, found.client, found.server, found.digest)
    try:
        client = client_context(certificate, authority)
        identity = identity_of(describe_certificate(pem))
        server = server_context(certificate, authority) if identity.listens else None
    except ssl.SSLError as error:
        raise NotCertified(f"invalid certificate or key in {certificate} or {authority}: {error.reason}") from None
    return Credentials(identity, client, server, digest_of(pem))


def digest_of(pem: bytes) -> bytes:
    """As secret as the key in it."""
    return hashlib.blake2s(pem).digest()


def _stamp_of(file: Path) -> Stamp | None:
    try:
        found = os.stat(file)
    except OSError:
        return None
    return found.st_dev, found.st_ino, found.st_mtime_ns


def server_context(certificate: Path, authority: Path) -> ssl.SSLContext:
    """Accepts TLS 1.3 only, and only from holders of a certificate of this authority."""
    context = _context(ssl.PROTOCOL_TLS_SERVER, certificate, authority)
    context.num_tickets = 0  # connections are kept; resumption would only cost two records each
    return context


def client_context(certificate: Path, authority: Path) -> ssl.SSLContext:
    """Dials TLS 1.3 only; the other side must hold a certificate of this authority for the very id that is dialled."""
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


# ---------------------------------------------------------------------------------------------------------- identities


def needs_renewal(file: Path, now: float) -> bool:
    """True when its certificate is past half its life at `now` (seconds since the epoch), or before it: the clock was wrong then,
    or is now. Also if it cannot be read."""
    try:
        certificate = describe_certificate(file.read_bytes())
    except (NotCertified, OSError):
        return True
    begin, end = _seconds(certificate["notBefore"]), _seconds(certificate["notAfter"])
    return not begin <= now < begin + (end - begin) / 2


def _seconds(date: str) -> float:
    """As `ssl.cert_time_to_seconds`, which takes 8 ms to make its patterns: `Jan  5 09:34:43 2018 GMT`."""
    month, day, time, year, _ = date.split()
    return datetime.fromisoformat(f"{year}-{MONTHS.index(month) + 1:02}-{day:0>2}T{time}Z").timestamp()


def identity_of(peer_certificate: Mapping[str, Any] | None) -> Identity:
    """Who the other side is: `stream.getpeercert()` of a TLS stream after its handshake. Raises NotCertified."""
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
    ends = peer_certificate.get("notAfter")
    until = math.inf if ends is None else _seconds(ends)
    return _identity(cluster, role, node_id, fields.get("pseudonym", [""])[0], until)


def _identity(cluster: str, role: str, node_id: str, name: str, until: float) -> Identity:
    try:
        return Identity(cluster, PeerRole(role), node_id, name, until)
    except ValueError:
        raise NotCertified(f"unknown certificate role {role!r}: expected one of {', '.join(PeerRole)}") from None
