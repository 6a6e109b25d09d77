"""Neither certificate renewal nor a wrong clock locks a peer out."""

import time
from pathlib import Path

import pytest

from swarmtui.wire.authority import create_authority
from swarmtui.wire.calls import PeerRole
from swarmtui.wire.certificates import Credentials, load_credentials
from swarmtui.wire.dial import DialFailed, dial
from tests.support.waiting import until
from tests.wire.connections import CLUSTER, N1, N2, tls_pair
from tests.wire.servers import Server

DAY_S = 86_400.0
YEAR_S = 365 * DAY_S


class Issuer:
    """A cluster's authority, created at a given time."""

    def __init__(self, directory: Path, made_at: float) -> None:
        self.directory = directory
        self.authority = create_authority(CLUSTER, now=made_at)
        self.ca = directory / "ca.pem"
        self.ca.write_bytes(self.authority.certificate_pem)

    def issue(self, role: PeerRole, node_id: str, at: float) -> Path:
        """Issue a certificate and atomically replace its file."""
        new = self.directory / "new"
        new.write_bytes(self.authority.issue(role, node_id, now=at).pem)
        return new.replace(self.directory / f"{node_id or role}.pem")

    def credentials(self, role: PeerRole, node_id: str, at: float) -> Credentials:
        return load_credentials(self.issue(role, node_id, at), self.ca)


@pytest.mark.parametrize(
    "made_at", [time.time() + 30 * YEAR_S, time.time() - 55 * YEAR_S], ids=["clock put back", "made on a board in 1971"]
)
async def test_the_validity_dates_of_the_authority_and_the_listener_are_ignored(tmp_path, made_at):
    issuer = Issuer(tmp_path, made_at)
    listener = issuer.credentials(PeerRole.MANAGER, N2, made_at)
    dialler = issuer.credentials(PeerRole.MANAGER, N1, max(made_at, time.time()))
    async with tls_pair(dialler, listener) as (there, here):
        assert (there.identity.node_id, here.identity.node_id) == (N2, N1)


async def test_an_expired_client_certificate_is_refused_with_the_reason(tmp_path, nursery):
    now = 1_800_000_000.0  # 2027-01-15
    issuer = Issuer(tmp_path, now - YEAR_S)
    admin = issuer.credentials(PeerRole.ADMIN, "", now - 90 * DAY_S)
    clock = [now - 1]
    listener = issuer.credentials(PeerRole.MANAGER, N2, now)
    server = await Server(listener, nursery, wall=lambda: clock[0]).start()
    async with await dial(server.address, admin, N2):
        clock[0] = now
        with pytest.raises(DialFailed, match="the certificate of the admin expired on 2027-01-15"):
            await dial(server.address, admin, N2)
    issuer.issue(PeerRole.ADMIN, "", now)
    async with await dial(server.address, admin, N2) as connection:
        assert connection.ended is None


async def test_new_connections_use_the_renewed_certificates(tmp_path, nursery):
    now = float(int(time.time()))
    issuer = Issuer(tmp_path, now)
    listener, dialler = issuer.credentials(PeerRole.MANAGER, N2, now), issuer.credentials(PeerRole.MANAGER, N1, now)
    server = await Server(listener, nursery).start()
    for days in (0, 10, 20):
        for node_id in (N1, N2):
            issuer.issue(PeerRole.MANAGER, node_id, now + days * DAY_S)
        async with await dial(server.address, dialler, N2) as connection:
            assert connection.identity.until == now + (90 + days) * DAY_S
            await until(lambda: server.connections)
            assert server.connections.pop().identity.until == now + (90 + days) * DAY_S


def test_a_reload_ignores_a_damaged_file_or_a_different_role(tmp_path):
    """A node adopts a new role only when the host requests it."""
    issuer = Issuer(tmp_path, time.time())
    node = issuer.credentials(PeerRole.WORKER, N1, time.time())
    before = node.client
    issuer.issue(PeerRole.MANAGER, N1, time.time())
    node.reload_if_renewed()
    assert (node.identity.role, node.client) == (PeerRole.WORKER, before)
    (tmp_path / f"{N1}.pem").write_text("rubbish")
    node.reload_if_renewed()
    (tmp_path / f"{N1}.pem").unlink()
    node.reload_if_renewed()
    assert node.client is before
    issuer.issue(PeerRole.WORKER, N1, time.time())
    node.reload_if_renewed()
    assert node.client is not before
