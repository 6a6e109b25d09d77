"""Issuing certificates, reading identities from them, and the TLS contexts."""

import ssl
import time

import pytest

from swarmtui.wire.authority import Authority, create_authority, needs_renewal
from swarmtui.wire.calls import PeerRole
from swarmtui.wire.certificates import (
    Identity,
    NotCertified,
    load_credentials,
    parse_identity,
)
from tests.support.certificates import identity_of_pem

DAY_S = 86_400


def test_a_certificate_names_cluster_role_and_node():
    certificate = create_authority("c1").issue(PeerRole.MANAGER, "node0", "n1")
    assert identity_of_pem(certificate.pem) == Identity("c1", PeerRole.MANAGER, "node0")
    assert identity_of_pem(certificate.pem).name == "n1"


@pytest.mark.parametrize("role", [PeerRole.ADMIN, PeerRole.OBSERVER, PeerRole.HOST])
def test_peers_that_are_not_nodes_use_their_role_as_their_id(role):
    identity = identity_of_pem(create_authority("c1").issue(role).pem)
    assert (identity.role, identity.node_id, identity.is_node) == (role, str(role), False)


def test_a_certificate_is_due_for_renewal_past_half_its_life(tmp_path):
    pem = tmp_path / "node.pem"
    assert needs_renewal(pem, time.time())
    pem.write_bytes(create_authority("c1").issue(PeerRole.WORKER, "w").pem)
    assert not needs_renewal(pem, time.time())
    assert not needs_renewal(pem, time.time() + 44 * DAY_S)
    assert needs_renewal(pem, time.time() + 46 * DAY_S)
    pem.write_bytes(b"not a certificate")
    assert needs_renewal(pem, time.time())


def test_an_authority_can_be_reloaded_from_pem():
    made = create_authority("c1")
    read = Authority.from_pem(made.certificate_pem, made.key_pem)
    assert read == made
    assert identity_of_pem(read.issue(PeerRole.ADMIN).pem).cluster == "c1"
    with pytest.raises(NotCertified, match="invalid CA certificate"):
        Authority.from_pem(b"", b"")


def test_both_contexts_require_tls_1_3_and_a_peer_certificate(certified):
    credentials = certified.credentials(PeerRole.MANAGER, "node0")
    for context in (credentials.server, credentials.client):
        assert context.minimum_version is ssl.TLSVersion.TLSv1_3
        assert context.verify_mode is ssl.CERT_REQUIRED
    assert credentials.client.check_hostname


def test_a_dial_offers_the_curve_of_the_certificates_first(certified):
    """Some systems prefer P-384, which is ten times slower. A P-256 server must accept the first ClientHello."""
    dialler, server = certified.credentials(PeerRole.ADMIN), certified.credentials(PeerRole.MANAGER, "small").server
    server.set_ecdh_curve("prime256v1")
    to_server, to_client = ssl.MemoryBIO(), ssl.MemoryBIO()
    client = dialler.client.wrap_bio(to_client, to_server, server_hostname="small")
    with pytest.raises(ssl.SSLWantReadError):
        client.do_handshake()
    with pytest.raises(ssl.SSLWantReadError):
        server.wrap_bio(to_server, to_client, server_side=True).do_handshake()
    client.do_handshake()


def test_the_error_for_a_damaged_certificate_names_its_file(certified, tmp_path):
    damaged = tmp_path / "node.pem"
    damaged.write_text("rubbish")
    with pytest.raises(NotCertified, match=r"node\.pem"):
        load_credentials(damaged, certified.ca)


def test_a_certificate_without_a_valid_identity_is_refused():
    with pytest.raises(NotCertified, match="no certificate"):
        parse_identity(None)
    with pytest.raises(NotCertified, match="commonName"):
        parse_identity({"subject": ((("organizationName", "c"),), (("organizationalUnitName", "admin"),))})
    subject = {"organizationName": "c", "organizationalUnitName": "king", "commonName": "x"}
    with pytest.raises(NotCertified, match="'king'"):
        parse_identity({"subject": tuple(((key, value),) for key, value in subject.items())})


def test_keys_never_show_in_a_repr():
    authority = create_authority("c1")
    assert "PRIVATE" not in repr(authority)
    assert "PRIVATE" not in repr(authority.issue(PeerRole.ADMIN))
