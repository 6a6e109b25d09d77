"""What a client concludes from a lock's keys."""

import pytest

from swarmtui.client.locks.claim import ClaimState, LockClaim
from swarmtui.objects.records import KeyValue, Lease


@pytest.mark.parametrize(
    ("holder", "queue", "standing"),
    [
        ("", (), ClaimState.OUTSIDE),
        ("", ("other",), ClaimState.OUTSIDE),
        ("other", (), ClaimState.OUTSIDE),
        ("", ("own",), ClaimState.NEXT),
        ("", ("own", "other"), ClaimState.NEXT),
        ("", ("other", "own"), ClaimState.WAITING),
        ("other", ("own",), ClaimState.WAITING),
        ("own", (), ClaimState.HOLDING),
        ("own", ("other",), ClaimState.HOLDING),
    ],
)
def test_a_claims_state_is_derived_from_the_locks_keys_alone(holder: str, queue: tuple[str, ...], standing: ClaimState):
    def key(id: str, version: int, lease: str) -> KeyValue:
        return KeyValue(id, version, 0.0, 0.0, b"the same name", lease)

    records = [key("locks/jobs", 1, "own"), key("locks/jobs/third", 2, "third")]  # of another lock
    records += [key("locks/job/note", 2, "")]  # not a waiter, because it has no lease
    records += [key("locks/job", 3, holder)] if holder else []
    records += [key(f"locks/job/{lease}", 4 + place, lease) for place, lease in enumerate(queue)]
    claim = LockClaim("job", Lease(id="own", holder="the same name", ttl_s=6.0), b"the same name")
    assert claim.standing(claim.select_keys(sorted(records, key=lambda record: record.id))) is standing
