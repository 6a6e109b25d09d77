"""Which replica counts the host records for a stopped cluster."""

import pytest

from swarmtui.datadir.markers.manual_counts import ManualCount
from swarmtui.host.manual_counts import find_manual_counts
from swarmtui.objects.records import Service
from swarmtui.objects.specs import GlobalMode, ReplicatedMode, ServiceSpec

ONE = ServiceSpec("db")
NONE = ServiceSpec("db", mode=ReplicatedMode(0))
GLOBAL = ServiceSpec("db", mode=GlobalMode())


@pytest.mark.parametrize(
    ("spec", "file_spec", "expected"),
    [
        (NONE, ONE, {"db": ManualCount(0, in_file=1)}),
        (ONE, NONE, {"db": ManualCount(1, in_file=0)}),
        (NONE, NONE, {}),
        (NONE, None, {}),
        (GLOBAL, GLOBAL, {}),
    ],
)
def test_only_a_count_that_differs_from_the_file_is_manual(spec, file_spec, expected):
    assert find_manual_counts([Service(id="db", spec=spec, file_spec=file_spec)]) == expected
