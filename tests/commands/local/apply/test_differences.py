"""What `status --wait` calls unapplied, and the command that it advises."""

from pathlib import Path

import attrs
import pytest

from swarmtui.commands.local.apply.differences import (
    Comparison,
    Difference,
    DifferenceKind,
    Unapplied,
    command_to_repeat,
    describe_unapplied,
    find_differences,
    find_outdated_without_file,
)
from swarmtui.commands.local.apply.file_specs import file_digest
from swarmtui.datadir.markers.given.record import AppliedService, Reading
from swarmtui.objects.records import Service
from swarmtui.objects.specs import ReplicatedMode, ServiceSpec
from swarmtui.project.cluster_file import nodes_only_file

BASE = Path("/shop")
WEB = ServiceSpec("web")
SCALED_WEB = ServiceSpec("web", mode=ReplicatedMode(3))
DB = ServiceSpec("db")
READING = Reading(
    files=("compose.yaml",),
    env_files=(),
    outer_directories=(),
    entered=str(BASE),
    profiles=(),
    project_name="",
    named_services=(),
    no_deps=False,
    services={"web": AppliedService(file_digest(WEB), file_digest(WEB))},
)


def comparison(**changes) -> Comparison:
    judged = {"web": Service(id="web", spec=WEB)}
    defaults = {"judged": judged, "outdated": {}, "applied_names": {"web"}, "counts_new_services": True}
    return Comparison(**defaults | changes)


@pytest.mark.parametrize(
    ("specs", "inactive", "cluster", "expected"),
    [
        ([WEB], (), {}, []),
        ([WEB], (), {"judged": {"web": Service(id="web", spec=SCALED_WEB)}}, []),
        ([SCALED_WEB], (), {}, ["web has changed in the files"]),
        ([SCALED_WEB], (), {"judged": {}}, []),
        ([], (), {}, ["web is gone from the files"]),
        ([], ("web",), {}, []),
        ([WEB, DB], (), {}, ["db is new in the files"]),
        ([WEB, DB], (), {"counts_new_services": False}, []),
        ([WEB, DB], (), {"applied_names": {"web", "db"}}, []),
        ([WEB], (), {"outdated": {"web": "A changed", "other": "B changed"}}, ["web is outdated, because A changed"]),
    ],
)
def test_only_what_up_would_change_is_a_difference(specs, inactive, cluster, expected):
    services = {spec.name: spec for spec in specs}
    file = attrs.evolve(nodes_only_file("shop", 1, 0), services=services, inactive_services=inactive)
    assert list(map(str, find_differences(comparison(**cluster), READING, file, []))) == expected


@pytest.mark.parametrize(
    ("options", "files_to_name", "command"),
    [
        ({}, [], "swarmtui up --wait"),
        ({"named_services": ("web",)}, [], "swarmtui up --wait web"),
        ({"named_services": ("web",), "no_deps": True}, [], "swarmtui up --wait --no-deps web"),
        ({}, [BASE / "a.yaml", BASE / "my b.yaml"], "swarmtui -f a.yaml -f 'my b.yaml' up --wait"),
        ({"env_files": ("a.env", "../b.env")}, [], "swarmtui --env-file a.env --env-file /b.env up --wait"),
        ({"profiles": ("debug", "mail")}, [], "swarmtui --profile debug --profile mail up --wait"),
    ],
)
def test_the_advice_repeats_the_options_of_the_earlier_up(options, files_to_name, command):
    assert command_to_repeat(attrs.evolve(READING, **options), files_to_name, BASE, BASE) == command


def test_a_service_that_no_file_has_is_restarted():
    found = find_outdated_without_file(comparison(outdated={"web": "A changed", "extra": "B changed"}))
    assert describe_unapplied(found) == "extra is outdated, because B changed; apply that with: swarmtui restart extra"


def test_each_subject_and_each_command_is_named_once():
    found = [
        Unapplied([Difference("web", DifferenceKind.OUTDATED), Difference("web", DifferenceKind.CHANGED)], "first"),
        Unapplied([Difference("secret key", DifferenceKind.NEW_VALUE)], "second"),
        Unapplied([Difference("secret key", DifferenceKind.NEW_VALUE)], "first"),
    ]
    expected = "web has changed in the files; secret key has changed; apply that with: first && second"
    assert describe_unapplied(found) == expected
    assert describe_unapplied([]) == ""
