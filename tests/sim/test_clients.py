"""The simulator's history check detects wrong responses, which these tests plant as real systems have had them."""

import attrs
import pytest

from swarmtui.sim.clients.kv import KvClient
from swarmtui.sim.cluster import SimulatedCluster, SimulationFailure
from swarmtui.sim.nodes.requests import Requests
from tests.sim.busy_clients import BUSY, SEEDS

pytestmark = pytest.mark.slow

CROWDED = attrs.evolve(
    BUSY, clients=8, client_rate=200.0, client_patience_s=0.3, duration_s=4.0, batching=0.7, stale_leaders_rate=1.0
)


def first_failure() -> str:
    for seed in range(SEEDS):
        try:
            SimulatedCluster(seed, BUSY).run()
        except SimulationFailure as failure:
            return str(failure)
    return "nothing was noticed"


def test_correct_responses_give_linearizable_histories():
    cluster = SimulatedCluster(0, BUSY)
    cluster.run()
    assert len(cluster.clients.history) > 100
    assert cluster.counts["histories linearizable"] == BUSY.keys


@pytest.mark.parametrize("seed", range(5))
def test_batched_and_timed_out_writes_get_correct_responses(seed):
    """These runs give the nodes' real `Proposals` every outcome that a write can have."""
    SimulatedCluster(seed, CROWDED).run()


def test_reads_of_local_state_are_noticed(monkeypatch: pytest.MonkeyPatch):
    monkeypatch.setattr(Requests, "read", lambda requests, callback: callback(""))
    assert "histories are linearizable" in first_failure()


def test_reporting_a_timeout_as_a_refusal_is_noticed(monkeypatch: pytest.MonkeyPatch):
    """A write that timed out may still be applied, so reporting it as failed is eventually wrong."""
    monkeypatch.setattr(KvClient, "_on_timeout", lambda client, number: client._on_refused(number, "timeout"))
    assert "histories are linearizable" in first_failure()


def test_a_retry_without_a_session_is_noticed(monkeypatch: pytest.MonkeyPatch):
    """Without a session, a retry after a timeout may be applied twice."""
    arrive = KvClient._on_request_received

    def twice(client, node, number, asked, transaction):
        arrive(client, node, number, asked, transaction)
        client.cluster.after(0.3, arrive, client, node, number, asked, transaction)

    monkeypatch.setattr(KvClient, "_on_request_received", twice)
    assert "histories are linearizable" in first_failure()
