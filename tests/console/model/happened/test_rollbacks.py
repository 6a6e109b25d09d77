"""A rollback is named in the banner and in the log."""

import attrs

from swarmtui.console.model.cluster_snapshot import Banner
from swarmtui.console.model.happened.rollback_banners import ROLLBACK_SHOWN_S, prefer_rollback_banner
from swarmtui.objects.operations import Transaction, Update
from swarmtui.objects.records import Service, UpdateStatus
from swarmtui.objects.specs import ServiceSpec
from swarmtui.objects.states import UpdateState
from swarmtui.store.describe import describe

FAILURE = "update rolled back due to failure or early termination of task web.1: task: non-zero exit (1)"
STARTED = Service(
    id="s1", spec=ServiceSpec("web"), updated_at=10, update_status=UpdateStatus(UpdateState.ROLLBACK_STARTED, 10)
)
DONE = attrs.evolve(
    STARTED, update_status=UpdateStatus(UpdateState.ROLLBACK_COMPLETED, 10, 12, f"rollback completed: {FAILURE}")
)


def test_the_banner_follows_a_rollback_and_then_goes_away():
    assert prefer_rollback_banner(None, [STARTED], 11).parts == ("web: rolling back to the previous version",)
    assert prefer_rollback_banner(None, [DONE], 13).parts == ("web rolled back", "web.1: exit 1")
    assert prefer_rollback_banner(None, [DONE], 13 + ROLLBACK_SHOWN_S) is None


def test_a_newer_or_unresolved_fault_keeps_the_banner():
    for settled, since, stays in ((False, 5, True), (True, 11, True), (True, 5, False)):
        fault = Banner(("n1 killed",), settled, "bad", since)
        assert (prefer_rollback_banner(fault, [DONE], 13) is fault) is stays


def test_only_the_entry_that_completes_a_rollback_is_described_as_completing_it():
    records = (STARTED, DONE, attrs.evolve(DONE, updated_at=12))
    assert [describe(Transaction((Update(record, version=1),))) for record in records] == [
        "service web rolling back, replicas 1",
        "service web rollback completed, replicas 1",
        "service web replicas 1",
    ]
