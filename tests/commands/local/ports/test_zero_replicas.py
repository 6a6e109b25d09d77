"""How many replicas a service has after a command."""

import pytest

from swarmtui.commands.framework.options.up import UpOptions
from swarmtui.commands.local.ports.zero_replicas import wanted_replicas
from swarmtui.datadir.markers.manual_counts import ManualCount
from swarmtui.objects.specs import ReplicatedJobMode, ReplicatedMode, ServiceSpec

DB = ServiceSpec("db")
AT_ZERO = ServiceSpec("db", mode=ReplicatedMode(0))
EDITED = ServiceSpec("db", mode=ReplicatedMode(2))
JOB = ServiceSpec("db", mode=ReplicatedJobMode(replicas=1, max_concurrent=2))
SCALED = ManualCount(0, in_file=1)
RAISED = ManualCount(3, in_file=0)
SCALED_BY_0_20 = ManualCount(0)
SCALE_TO_ZERO = {"scale": (("db", 0),)}
SCALE_UP = {"scale": (("db", 1),)}
RESET = {"reset": ("db",)}


@pytest.mark.parametrize(
    ("manual", "spec", "options", "expected"),
    [
        (None, DB, {}, 1),
        (None, DB, SCALE_TO_ZERO, 0),
        (None, AT_ZERO, {}, 0),
        (None, AT_ZERO, SCALE_UP, 1),
        (SCALED, DB, {}, 0),
        (SCALED, JOB, {}, 0),
        (SCALED, DB, RESET, 1),
        (SCALED, DB, SCALE_UP, 1),
        (SCALED, EDITED, {}, 2),
        (RAISED, AT_ZERO, {}, 3),
        (RAISED, AT_ZERO, RESET, 0),
        (SCALED_BY_0_20, DB, {}, 0),
    ],
)
def test_a_manual_count_lasts_until_the_service_is_scaled_reset_or_edited(manual, spec, options, expected):
    assert wanted_replicas(spec, manual, UpOptions(**options), is_selected=True) == expected


def test_an_edited_count_ends_no_zero_of_an_unselected_service():
    assert wanted_replicas(EDITED, SCALED, UpOptions(), is_selected=False) == 0
