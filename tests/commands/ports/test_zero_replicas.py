"""Which services have no replicas after a command."""

import pytest

from swarmtui.commands.options.up import UpOptions
from swarmtui.commands.ports.zero_replicas import has_no_replicas
from swarmtui.datadir.markers.own_ports import OwnPorts
from swarmtui.objects.specs import ReplicatedJobMode, ReplicatedMode, ServiceSpec

DB = ServiceSpec("db")
AT_ZERO = ServiceSpec("db", mode=ReplicatedMode(0))
EDITED = ServiceSpec("db", mode=ReplicatedMode(2))
JOB = ServiceSpec("db", mode=ReplicatedJobMode(replicas=1, max_concurrent=2))
NOT_SCALED = OwnPorts()
SCALED = OwnPorts(scaled_to_zero=("db",), file_counts={"db": 1})
SCALED_BY_0_20 = OwnPorts(scaled_to_zero=("db",))
SCALE_TO_ZERO = {"scale": (("db", 0),)}
SCALE_UP = {"scale": (("db", 1),)}
RESET = {"reset": ("db",)}


@pytest.mark.parametrize(
    ("record", "spec", "options", "expected"),
    [
        (NOT_SCALED, DB, {}, False),
        (NOT_SCALED, DB, SCALE_TO_ZERO, True),
        (NOT_SCALED, AT_ZERO, {}, True),
        (NOT_SCALED, AT_ZERO, SCALE_UP, False),
        (SCALED, DB, {}, True),
        (SCALED, JOB, {}, True),
        (SCALED, DB, RESET, False),
        (SCALED, DB, SCALE_UP, False),
        (SCALED, EDITED, {}, False),
        (SCALED, AT_ZERO, RESET, True),
        (SCALED, AT_ZERO, SCALE_UP, False),
        (SCALED_BY_0_20, DB, {}, True),
    ],
)
def test_a_zero_lasts_until_the_service_is_scaled_up_reset_or_edited(record, spec, options, expected):
    assert has_no_replicas(spec, UpOptions(**options), record, is_selected=True) == expected


def test_an_edited_count_ends_no_zero_of_an_unselected_service():
    assert has_no_replicas(EDITED, UpOptions(), SCALED, is_selected=False)
