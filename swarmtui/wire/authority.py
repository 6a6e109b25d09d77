"""The cluster's certificate authority: issues certificates. `certificates` explains their fields."""

import datetime
import time
from pathlib import Path
from typing import cast

import attrs
from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import ec
from cryptography.x509.oid import ExtendedKeyUsageOID, NameOID

from swarmtui.wire.roles import NotCertified, PeerRole

AUTHORITY_VALIDITY_DAYS = 20 * 365  # same as swarmkit's root
CERTIFICATE_VALIDITY_DAYS = 90  # same as swarmkit's nodes
BACKDATED_HOURS = 1  # for third-party tools whose clock is slightly behind


@attrs.frozen
class Certificate:
    """A certificate and its private key in PEM format. `pem` joins them, as stored in `node.pem` (mode 0600)."""

    certificate_pem: bytes
    key_pem: bytes = attrs.field(repr=False)

    @property
    def pem(self) -> bytes:
        return self.certificate_pem + self.key_pem


@attrs.frozen
class Authority:
    """The cluster's certificate authority. Anyone who has `key_pem` can impersonate any member of the cluster."""

    cluster_id: str
    certificate_pem: bytes
    key_pem: bytes = attrs.field(repr=False)

    @classmethod
    def from_pem(cls, certificate_pem: bytes, key_pem: bytes) -> Authority:
        """Load the authority from the contents of `ca.pem` and `ca.key`. Raises NotCertified."""
        try:
            subject = x509.load_pem_x509_certificate(certificate_pem).subject
            serialization.load_pem_private_key(key_pem, None)
        except ValueError as error:
            raise NotCertified(f"invalid CA certificate or key: {error}") from None
        return cls(_single_attribute(subject, NameOID.ORGANIZATION_NAME), certificate_pem, key_pem)

    def issue(self, role: PeerRole, node_id: str = "", name: str = "", *, now: float | None = None) -> Certificate:
        """Issue a certificate that is valid from `now`. The admin, the observer and the host need no `node_id`."""
        node_id = node_id or str(role)
        key = ec.generate_private_key(ec.SECP256R1())
        issuer = x509.load_pem_x509_certificate(self.certificate_pem)
        issuer_key = cast(ec.EllipticCurvePrivateKey, serialization.load_pem_private_key(self.key_pem, None))
        builder = (
            _certificate_builder(
                _subject(self.cluster_id, str(role), node_id, name), issuer.subject, CERTIFICATE_VALIDITY_DAYS, now
            )
            .public_key(key.public_key())
            .add_extension(x509.SubjectAlternativeName([x509.DNSName(node_id)]), critical=False)
            .add_extension(x509.BasicConstraints(ca=False, path_length=None), critical=True)
            .add_extension(_key_usage(signs_certificates=False), critical=True)
            .add_extension(
                x509.ExtendedKeyUsage([ExtendedKeyUsageOID.SERVER_AUTH, ExtendedKeyUsageOID.CLIENT_AUTH]),
                critical=False,
            )
            .add_extension(x509.SubjectKeyIdentifier.from_public_key(key.public_key()), critical=False)
            .add_extension(x509.AuthorityKeyIdentifier.from_issuer_public_key(issuer_key.public_key()), critical=False)
        )
        return Certificate(_pem(builder.sign(issuer_key, hashes.SHA256())), _key_pem(key))


def create_authority(cluster_id: str, *, now: float | None = None) -> Authority:
    key = ec.generate_private_key(ec.SECP256R1())
    subject = _subject(cluster_id, "authority", f"swarmtui {cluster_id}", "")
    certificate = (
        _certificate_builder(subject, subject, AUTHORITY_VALIDITY_DAYS, now)
        .public_key(key.public_key())
        .add_extension(x509.BasicConstraints(ca=True, path_length=0), critical=True)
        .add_extension(_key_usage(signs_certificates=True), critical=True)
        .add_extension(x509.SubjectKeyIdentifier.from_public_key(key.public_key()), critical=False)
        .sign(key, hashes.SHA256())
    )
    return Authority(cluster_id, _pem(certificate), _key_pem(key))


def needs_renewal(file: Path, now: float) -> bool:
    """Whether the certificate is unreadable, past half its lifetime, or not yet valid (a clock was or is wrong)."""
    try:
        certificate = x509.load_pem_x509_certificate(file.read_bytes())
    except ValueError, OSError:
        return True
    valid_from = certificate.not_valid_before_utc.timestamp()
    valid_until = certificate.not_valid_after_utc.timestamp()
    return not valid_from <= now < valid_from + (valid_until - valid_from) / 2


def is_issued_to(file: Path, role: PeerRole, node_id: str) -> bool:
    """Whether the file holds a certificate for this role and node."""
    try:
        subject = x509.load_pem_x509_certificate(file.read_bytes()).subject
    except ValueError, OSError:
        return False
    has_role = _single_attribute(subject, NameOID.ORGANIZATIONAL_UNIT_NAME) == role
    return has_role and _single_attribute(subject, NameOID.COMMON_NAME) == node_id


def _subject(cluster_id: str, role: str, common_name: str, name: str) -> x509.Name:
    attributes = [
        x509.NameAttribute(NameOID.ORGANIZATION_NAME, cluster_id),
        x509.NameAttribute(NameOID.ORGANIZATIONAL_UNIT_NAME, role),
        x509.NameAttribute(NameOID.COMMON_NAME, common_name),
    ]
    if name:
        attributes.append(x509.NameAttribute(NameOID.PSEUDONYM, name))
    return x509.Name(attributes)


def _certificate_builder(
    subject: x509.Name, issuer: x509.Name, validity_days: int, at: float | None = None
) -> x509.CertificateBuilder:
    timestamp = time.time() if at is None else at
    now = datetime.datetime.fromtimestamp(timestamp, datetime.UTC)
    return (
        x509.CertificateBuilder()
        .subject_name(subject)
        .issuer_name(issuer)
        .serial_number(x509.random_serial_number())
        .not_valid_before(now - datetime.timedelta(hours=BACKDATED_HOURS))
        .not_valid_after(now + datetime.timedelta(days=validity_days))
    )


def _key_usage(*, signs_certificates: bool) -> x509.KeyUsage:
    return x509.KeyUsage(
        digital_signature=not signs_certificates,
        content_commitment=False,
        key_encipherment=False,
        data_encipherment=False,
        key_agreement=False,
        key_cert_sign=signs_certificates,
        crl_sign=signs_certificates,
        encipher_only=False,
        decipher_only=False,
    )


def _pem(certificate: x509.Certificate) -> bytes:
    return certificate.public_bytes(serialization.Encoding.PEM)


def _key_pem(key: ec.EllipticCurvePrivateKey) -> bytes:
    return key.private_bytes(
        serialization.Encoding.PEM, serialization.PrivateFormat.PKCS8, serialization.NoEncryption()
    )


def _single_attribute(subject: x509.Name, oid: x509.ObjectIdentifier) -> str:
    values = [str(attribute.value) for attribute in subject.get_attributes_for_oid(oid)]
    if len(values) != 1:
        raise NotCertified(f"the certificate's subject has {len(values)} values of {oid.dotted_string}, expected one")
    return values[0]
