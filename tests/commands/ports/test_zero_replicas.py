"""Which services have no replicas after a command, and why."""

import pytest

from swarmtui.commands.options.up import UpOptions
from swarmtui.commands.ports.zero_replicas import ZeroReplicas, zero_replicas_after
from swarmtui.objects.specs import ReplicatedMode, ServiceSpec

DB = ServiceSpec("db")
ZERO_IN_FILE = ServiceSpec("db", mode=ReplicatedMode(0))
NAMES = frozenset({"db"})
SCALE_TO_ZERO = {"scale": (("db", 0),)}
SCALE_UP = {"scale": (("db", 1),)}
RESET = {"reset": ("db",)}


@pytest.mark.parametrize(
    ("earlier", "spec", "options", "expected"),
    [
        ([], DB, {}, ZeroReplicas()),
        ([], DB, SCALE_TO_ZERO, ZeroReplicas(by_commands=NAMES)),
        (["db"], DB, {}, ZeroReplicas(by_commands=NAMES)),
        (["db"], DB, RESET, ZeroReplicas()),
        (["db"], DB, SCALE_UP, ZeroReplicas()),
        ([], ZERO_IN_FILE, {}, ZeroReplicas(by_files=NAMES)),
        ([], ZERO_IN_FILE, SCALE_TO_ZERO, ZeroReplicas(by_files=NAMES, by_commands=NAMES)),
        ([], ZERO_IN_FILE, SCALE_UP, ZeroReplicas()),
        (["db"], ZERO_IN_FILE, {}, ZeroReplicas(by_files=NAMES)),
        (["db"], ZERO_IN_FILE, RESET, ZeroReplicas(by_files=NAMES)),
        (["db"], ZERO_IN_FILE, SCALE_UP, ZeroReplicas()),
    ],
)
def test_zero_replicas_last_until_the_service_is_scaled_up_or_reset(earlier, spec, options, expected):
    assert zero_replicas_after(UpOptions(**options), [spec], earlier) == expected
