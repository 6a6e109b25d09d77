"""Which services have no replicas after a command, and why."""

import pytest

from swarmtui.commands.options.up import UpOptions
from swarmtui.commands.ports.zero_replica_rules import ZeroReplicas, zero_by_earlier_commands, zero_replicas_after
from swarmtui.objects.records import Service
from swarmtui.objects.specs import ReplicatedJobMode, ReplicatedMode, ServiceSpec

DB = ServiceSpec("db")
AT_ZERO = ServiceSpec("db", mode=ReplicatedMode(0))
NAMES = frozenset({"db"})
SCALE_TO_ZERO = {"scale": (("db", 0),)}
SCALE_UP = {"scale": (("db", 1),)}
RESET = {"reset": ("db",)}


def job(count: int, max_concurrent: int = 2) -> ServiceSpec:
    return ServiceSpec("db", mode=ReplicatedJobMode(replicas=count, max_concurrent=max_concurrent))


@pytest.mark.parametrize(
    ("earlier", "spec", "options", "expected"),
    [
        ([], DB, {}, ZeroReplicas()),
        ([], DB, SCALE_TO_ZERO, ZeroReplicas(by_commands=NAMES)),
        (["db"], DB, {}, ZeroReplicas(by_commands=NAMES)),
        (["db"], DB, RESET, ZeroReplicas()),
        (["db"], DB, SCALE_UP, ZeroReplicas()),
        ([], AT_ZERO, {}, ZeroReplicas(by_files=NAMES)),
        ([], AT_ZERO, SCALE_TO_ZERO, ZeroReplicas(by_commands=NAMES)),
        ([], AT_ZERO, SCALE_UP, ZeroReplicas()),
        (["db"], AT_ZERO, RESET, ZeroReplicas(by_files=NAMES)),
        (["db"], AT_ZERO, SCALE_UP, ZeroReplicas()),
    ],
)
def test_zero_replicas_last_until_the_service_is_scaled_up_or_reset(earlier, spec, options, expected):
    assert zero_replicas_after(UpOptions(**options), [spec], earlier) == expected


@pytest.mark.parametrize(
    ("spec", "file_spec", "selected", "is_zero"),
    [
        (DB, DB, [DB], False),
        (AT_ZERO, DB, [DB], True),
        (AT_ZERO, DB, [], True),
        (AT_ZERO, DB, [ServiceSpec("db", mode=ReplicatedMode(2))], False),
        (AT_ZERO, AT_ZERO, [AT_ZERO], False),
        (AT_ZERO, None, [], False),
        (job(0), job(2), [job(2, max_concurrent=1)], True),
    ],
)
def test_an_edited_count_ends_a_commands_zero(spec, file_spec, selected, is_zero):
    stored = Service(id="s", spec=spec, file_spec=file_spec)
    assert zero_by_earlier_commands([stored], {spec.name: spec for spec in selected}) == (NAMES if is_zero else set())
