"""Tests the record of leaders, by which an incident is measured even if it is reported late."""

from swarmtui.console.model.leaderships import LEADERSHIPS_MAX, Leaderships
from swarmtui.console.model.observations import HostSeen, NodeLost


def test_writes_resume_at_the_first_commit_of_a_term() -> None:
    leaderships = Leaderships()
    leaderships.record_leader("n1", 7, 100.0)
    leaderships.record_commit(148)
    leaderships.record_leader("n3", 8, 160.083)
    leaderships.record_write(8, 160.09, 148)  # only the old leader's commit index
    assert leaderships.started_since(160.0)[0].wrote_at is None
    leaderships.record_write(8, 160.15, 149)
    leaderships.record_write(8, 160.096)  # the event arrives later but has the exact time
    (span,) = leaderships.started_since(160.0)
    assert (span.name, span.led_at, span.wrote_at) == ("n3", 160.083, 160.096)
    before = leaderships.last_before(160.0)
    assert before is not None
    assert before.name == "n1"


def test_a_stale_leaders_claim_is_ignored() -> None:
    leaderships = Leaderships()
    leaderships.record_leader("n1", 7, 100.0)
    leaderships.record_leader("n3", 8, 160.0)
    leaderships.record_leader("n1", 7, 170.0)
    assert [span.name for span in leaderships.started_since(150.0)] == ["n3"]


def test_only_the_latest_leaderships_are_kept() -> None:
    leaderships = Leaderships()
    for term in range(1, 200):
        leaderships.record_leader("n1", term, float(term))
    assert len(leaderships.started_since(0.0)) == LEADERSHIPS_MAX
    assert leaderships.last_before(0.0) is None


def test_a_fault_reported_after_the_election_is_still_measured(observed) -> None:
    cluster = observed.cluster
    said, cluster.emit_host_report = cluster.emit_host_report, lambda: None  # delay the host's report
    cluster.apply_command("kill", "n1")
    cluster.step(1.0, writes=2)
    cluster.emit_host_report = said
    cluster.emit_host_report()
    cluster.step(0.1)
    assert observed.snapshot().banner.parts[:2] == (
        "n1 killed → n3 leads term 8 after 83 ms",
        "writes stopped for 96 ms",
    )


def test_an_outage_of_all_nodes_is_measured_when_they_return(observed) -> None:
    cluster = observed.cluster
    observed.model.apply_observation(HostSeen(None, "gone"), observed.now)
    for name in cluster.nodes:
        observed.model.apply_observation(NodeLost(name, "connection refused", refused=True), observed.now)
    cluster.now += 40.0
    observed.snapshot()
    cluster.nodes["n1"].raft_role = "follower"
    cluster.elect(cluster.managers)
    assert observed.snapshot().banner.parts[:2] == (
        "all nodes ended → n2 leads term 8 after 40 s",
        "writes stopped for 40 s",
    )
