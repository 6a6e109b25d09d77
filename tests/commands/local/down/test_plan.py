"""The plan of `down`, for every combination of its facts. The expected results are the manual's rules, restated."""

import itertools
from pathlib import Path

import pytest
from msgspec.structs import replace

from swarmtui.commands.framework.refusal import CommandRefusal, RefusalReason
from swarmtui.commands.local.down.plan import (
    DownFacts,
    DownOptions,
    DownStep,
    DownTarget,
    Rules,
    Volume,
    plan_down,
    why_kept,
)
from swarmtui.engine.labels import Owner, parse_slot_volume
from swarmtui.objects.manifest import Manifest
from tests.commands.local.down.identities import BOTH, identities

KINDS = {
    "named": Volume(name="shop_data", engine="e", key="data"),
    "anonymous": Volume(name="shop-aaaaaaaa_db.1.0badf00d.k3v9x2ab", engine="e", service="db"),
    "of a process": Volume(name="data", key="data"),
}
USED = {"named": "container_volumes", "anonymous": "services", "of a process": "process_volumes"}


@pytest.mark.parametrize("kind", KINDS)
def test_a_volume_is_deleted_only_if_it_is_ours_unprotected_and_used(kind: str) -> None:
    protections = ("none", "by its key", "by its name", "earlier", "unreadable files")
    for owner, protection, used_as, is_reset in itertools.product(Owner, protections, (*USED.values(), None), BOTH):
        volume = replace(KINDS[kind], owner=owner, is_recorded_as_protected=protection == "earlier")
        protected = {"by its key": {"data"}, "by its name": {volume.name}}.get(protection, {"other"})
        rules = Rules(
            is_full_reset=is_reset,
            protected=None if protection == "unreadable files" else frozenset(protected),
            **({used_as: frozenset({"db" if used_as == "services" else "data"})} if used_as else {}),
        )
        is_unprotected = protection == "none" or (protection == "by its key" and kind == "anonymous")
        expected = owner is Owner.THIS_CLUSTER and is_unprotected and (is_reset or used_as == USED[kind])
        if protection == "unreadable files":  # only what a cluster.toml cannot declare external is certain to be ours
            expected = owner is Owner.THIS_CLUSTER and is_reset and kind != "named"
        assert (why_kept(volume, rules) is None) == expected, (volume, rules)


def test_down_refuses_exactly_if_a_rule_forbids_it_and_deletes_only_with_volumes() -> None:
    rules = Rules(container_volumes=frozenset({"data"}))
    in_use = [replace(KINDS["named"], key=key, outside_container="backup") for key in ("data", "unused")]
    options = [
        DownOptions(volumes=a, remove_orphans=b, rmi=c) for a, b, c in itertools.product(BOTH, BOTH, ("", "all"))
    ]
    combinations = itertools.product(
        DownTarget, identities(), ("", "file", "origin", "busy"), (KINDS["named"], *in_use), options
    )
    for target, identity, problem, volume, option in combinations:
        facts = DownFacts(
            name="shop",
            target=target,
            identity=identity,
            rules=rules,
            is_busy=problem == "busy",
            volumes=(volume,),
            file_problem="bad" * (problem == "file"),
            origin_problem="copy?" * (problem == "origin"),
        )
        reasons = {
            RefusalReason.OTHER_NAME: identity.other_name,
            RefusalReason.INCLUDED: identity.included_file,
            RefusalReason.OTHER_FILES: option.volumes and identity.has_other_files,
            RefusalReason.STOPPING: target is DownTarget.ENDING,
            RefusalReason.UNREADABLE: option.volumes and problem == "file",
            RefusalReason.MAYBE_A_COPY: option.volumes and problem == "origin",
            RefusalReason.IN_USE: option.volumes and (volume is in_use[0] or problem == "busy"),
        }
        plan = plan_down(facts, option)
        if any(reasons.values()):
            assert isinstance(plan, CommandRefusal)
            assert reasons[plan.reason]
            continue
        assert (plan[:1] == (DownStep.CONFIRM,)) == (DownStep.DELETE_DATA in plan) == option.volumes
        assert not option.volumes or plan[-1] is DownStep.DELETE_DATA, "nothing is deleted under a running task"
        assert (DownStep.STOP in plan) == (target is DownTarget.CLUSTER)
        if target is DownTarget.COPY:  # every other step would reach the original's processes, containers or images
            assert set(plan) <= {DownStep.CONFIRM, DownStep.DELETE_DATA}


@pytest.mark.parametrize(
    ("name", "service"),
    [
        ("shop-aaaaaaaa_db.1.0badf00d.k3v9x2ab", "db"),
        ("shop-aaaaaaaa_db.12.0badf00d.deadbeef.12345678", "db"),
        ("shop-aaaaaaaa_api.v2.n0de1d00.0badf00d.k3v9x2ab", "api.v2"),
        ("shop-aaaaaaaa_blog_db.1.0badf00d.k3v9x2ab", "blog_db"),
        ("db.1.0badf00d", "db"),
        ("shop-aaaaaaaa_data", None),
        ("shop_db.1", None),
    ],
)
def test_an_anonymous_volume_is_traced_to_its_service(name: str, service: str | None) -> None:
    slot = parse_slot_volume(name, Manifest(id="aaaaaaaabbbb", name="shop", profile="", created_at=0, nodes=()))
    assert (slot and slot.service) == service


@pytest.mark.parametrize(
    ("options", "is_refused"),
    [(DownOptions(volumes=True), True), (DownOptions(volumes=True, yes=True), False), (DownOptions(), False)],
)
def test_a_later_namesake_stops_only_a_deletion_without_yes(options: DownOptions, is_refused: bool) -> None:
    facts = DownFacts(
        name="shop", target=DownTarget.CLUSTER, named_project=Path("/shop"), removed_namesakes=(Path("/task/shop"),)
    )
    assert isinstance(plan_down(facts, options), CommandRefusal) == is_refused
