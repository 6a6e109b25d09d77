"""The predicted effect of a command on the quorum and on last replicas."""

from pathlib import Path

import attrs
import pytest
from hypothesis import given
from hypothesis import strategies as st

from swarmtui.commands.cluster.query.status_text import format_status
from swarmtui.commands.framework.effects import (
    PredictedEffect,
    TargetView,
    describe_quorum,
    describe_tolerance,
    predict_link_cut,
    predict_node_loss,
    predict_partition,
)
from swarmtui.interpreter.grammar import parse, split_line
from swarmtui.objects.identifiers import new_id
from swarmtui.objects.membership import majority
from swarmtui.objects.operations import Create
from swarmtui.objects.records import Service
from swarmtui.objects.specs import ContainerSpec, GlobalMode, ReplicatedMode, ServiceSpec, TaskSpec
from tests.commands.fakes import FakeCluster


def effect_of(line: str, view: TargetView) -> PredictedEffect:
    parsed = parse(split_line(line))
    assert parsed.command is not None
    assert parsed.command.effect is not None
    return parsed.command.effect(view, parsed.arguments)


@pytest.fixture
def five(tmp_path: Path) -> FakeCluster:
    return FakeCluster(tmp_path, 5, 2)


async def test_killing_one_of_five_managers_needs_no_confirmation(five):
    effect = effect_of("kill n2", await five.view())
    assert effect.text == "reachable voters 5 of 5 -> 4 of 5; 3 needed: 1 more may fail"
    assert not effect.needs_confirmation


async def test_killing_the_leader_with_two_down_stops_writes(five):
    five.states = {"n4": "down", "n5": "paused"}
    effect = effect_of("kill leader", await five.view())
    assert effect.text == (
        "n1 is the leader; reachable voters 3 of 5 -> 2 of 5; 3 needed: writes stop until a node comes back"
    )
    assert effect.loses_quorum
    assert effect.needs_confirmation


async def test_killing_a_dead_manager_or_a_worker_has_no_effect(five):
    five.states = {"n5": "down"}
    view = await five.view()
    assert effect_of("kill n5", view) == PredictedEffect()
    assert effect_of("kill n6 n7", view) == PredictedEffect()


async def test_the_effects_of_several_targets_are_combined(five):
    effect = effect_of("pause n2 n3 n4", await five.view())
    assert "5 of 5 -> 2 of 5" in effect.text
    assert effect.loses_quorum


async def test_services_that_lose_their_last_replica_are_named(five):
    template = TaskSpec(ContainerSpec(args=("x",)))
    for name, mode in (("ticker", ReplicatedMode(1)), ("web", ReplicatedMode(2)), ("agent", GlobalMode())):
        five.write(Create(Service(id=new_id(), spec=ServiceSpec(name, task_template=template, mode=mode))))
    five.run_services()
    effect = effect_of("kill n1", await five.view())
    assert effect.last_replicas == ("ticker",)
    assert effect.text.endswith("ticker loses its last running task until it is replaced")
    assert effect.needs_confirmation
    assert set(effect_of("kill n1 n2", await five.view()).last_replicas) == {"ticker", "web"}


async def test_the_largest_side_of_a_partition_decides_the_quorum(five):
    view = await five.view()
    effect = effect_of("partition n1 n2 / n3 n4 n5", view)
    assert effect.text == "n1 is the leader; reachable voters 5 of 5 -> 3 of 5; 3 needed: one more failure stops writes"
    assert not effect.loses_quorum
    assert effect_of("partition n1 n2", view) == effect
    assert effect_of("partition n6", view) == PredictedEffect()
    three_ways = effect_of("partition n1 n2 / n3 n4 / n5", view)
    assert three_ways.loses_quorum
    assert three_ways.text.endswith("writes stop until it is healed")


async def test_cuts_lose_the_quorum_only_if_no_manager_reaches_a_majority(five):
    view = await five.view()
    assert not effect_of("cut n2 n3", view).loses_quorum
    three = FakeCluster(Path(), 3, 0)
    view = await three.view()
    assert not effect_of("cut n1 n2", view).loses_quorum  # n3 still reaches both
    assert predict_link_cut(view, [("n1", "n2"), ("n2", "n3"), ("n1", "n3")]).loses_quorum


async def view_with_cuts(managers: int, cuts: str) -> TargetView:
    """Return a cluster that n1 leads. `cuts` is like `12 13`, for the links n1-n2 and n1-n3."""
    view = await FakeCluster(Path(), managers, 0).view()
    quorum = attrs.evolve(view.status.quorum, reachable=managers - cuts.count("1"))
    pairs = tuple((f"n{one}", f"n{other}") for one, other in cuts.split())
    return attrs.evolve(view, status=attrs.evolve(view.status, quorum=quorum, cuts=pairs))


async def test_status_promises_no_tolerance_that_depends_on_which_manager_fails():
    view = await view_with_cuts(3, "23")
    assert "3 of 3 managers reachable, 2 needed: one more failure may stop writes" in format_status(view.status, ())
    assert [effect_of(f"kill {name}", view).loses_quorum for name in ("n1", "n2")] == [True, False]


async def test_a_majority_around_another_manager_keeps_the_quorum():
    view = await view_with_cuts(5, "12 13")
    assert "3 of 5 managers reachable, 3 needed: 1 may fail" in format_status(view.status, ())
    assert not effect_of("kill n4", view).needs_confirmation


async def test_an_uncertain_election_needs_confirmation_but_is_not_a_lost_quorum():
    effect = effect_of("kill n1", await view_with_cuts(5, "12 34 35 45"))
    assert (effect.needs_confirmation, effect.loses_quorum) == (True, False)
    assert effect.text.endswith("writes may stop, because the cut links can prevent an election")


async def test_draining_every_node_warns_that_tasks_cannot_be_replaced(five):
    for node in five.manifest.nodes:
        assert effect_of(f"drain {node.name}", await five.view()) == PredictedEffect()
    everyone = " ".join(node.name for node in five.manifest.nodes)
    assert "cannot be replaced" in effect_of(f"drain {everyone}", await five.view()).text


async def test_the_quorum_and_fault_tolerance_are_described(five):
    view = await five.view()
    assert describe_quorum(view) == "5 of 5 managers reachable, 3 needed: 2 may fail"
    five.states = {"n4": "down", "n5": "down"}
    assert describe_tolerance(await five.status()) == "at risk"
    five.states |= {"n3": "unknown"}
    assert describe_tolerance(await five.status()) == "no quorum"


@pytest.mark.slow
@given(st.integers(1, 9), st.sets(st.integers(1, 9)), st.sets(st.integers(1, 9)))
async def test_quorum_is_lost_exactly_when_too_few_are_left(managers, down, killed):
    cluster = FakeCluster(Path(), managers, 0)
    cluster.states = {f"n{number}": "down" for number in down}
    view = await cluster.view()
    names = {node.name for node in cluster.manifest.nodes}
    victims = [f"n{number}" for number in killed if f"n{number}" in names]
    left = names - {f"n{number}" for number in down} - set(victims)
    effect = predict_node_loss(view, victims)
    newly = [name for name in victims if int(name[1:]) not in down]
    assert effect.loses_quorum == (bool(newly) and len(left) < majority(managers))
    assert (
        predict_partition(view, [sorted(names)[:1]]).text
        == predict_partition(view, [sorted(names)[:1], sorted(names)[1:]]).text
    )


async def test_a_demotion_says_how_many_may_fail_afterwards(five):
    view = await five.view()
    effect = effect_of("node demote n2", view)
    assert effect.text == "managers 5 -> 4; 3 needed: 1 more may fail"
    assert not effect.needs_confirmation
    assert "n1 is the leader and transfers leadership" in effect_of("node demote n1", view).text
    assert effect_of("node rm n6", view).text == ""
    five.states = {"n3": "down", "n4": "down"}
    refused = effect_of("node demote n2", await five.view())
    assert refused.loses_quorum
    assert refused.text == "4 managers would be left, 3 needed, 2 reachable: no quorum"
