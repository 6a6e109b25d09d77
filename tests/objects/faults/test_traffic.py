"""Which traffic between two tasks a set of faults cuts or delays."""

from swarmtui.objects.faults.traffic import (
    OUTSIDE,
    Conditions,
    Delay,
    End,
    EndKind,
    TrafficRule,
    conditions_between,
)
from tests.objects.traffic_samples import CUT, DB, SLOW, WEB1, WEB2, WORKER, sides


def test_a_cut_affects_only_its_two_ends() -> None:
    rules = [TrafficRule(sides("web", "db"))]
    assert conditions_between(rules, WEB1, DB) == conditions_between(rules, DB, WEB2) == CUT
    assert conditions_between(rules, WORKER, DB) == conditions_between(rules, WEB1, WEB2) == Conditions()


def test_a_one_way_cut_stops_connections_in_both_directions() -> None:
    rules = [TrafficRule(sides("web", "db"), one_way=True)]
    assert conditions_between(rules, WEB1, DB) == conditions_between(rules, DB, WEB1) == CUT


def test_a_one_way_delay_follows_the_data_whoever_connects() -> None:
    rules = [TrafficRule(sides("web", "db"), SLOW, one_way=True)]
    assert conditions_between(rules, WEB1, DB) == Conditions(outbound=SLOW)
    assert conditions_between(rules, DB, WEB1) == Conditions(inbound=SLOW)


def test_any_cut_applies_and_the_latest_delay_wins() -> None:
    pair = sides("web", "db")
    rules = [TrafficRule(pair, Delay(5.0)), TrafficRule(pair), TrafficRule(pair, SLOW, one_way=True)]
    assert conditions_between(rules, WEB1, DB) == Conditions(True, SLOW, Delay(5.0))


def test_unlisted_tasks_are_on_the_last_side_of_a_partition() -> None:
    rule = TrafficRule(sides("web", "db"), has_rest=True)
    assert rule.separates(WORKER, WEB1)
    assert not rule.separates(WORKER, DB)


def test_a_named_slot_takes_precedence_over_its_service() -> None:
    rule = TrafficRule(sides("web", "web.2 db"))
    assert rule.separates(WEB1, WEB2)
    assert not rule.separates(WEB2, DB)


def test_a_fault_between_nodes_affects_the_tasks_on_those_nodes() -> None:
    rule = TrafficRule(((End(EndKind.NODE, "n1"),), (End(EndKind.NODE, "n2"),)))
    assert rule.separates(WEB2, DB)
    assert not rule.separates(WEB1, DB)


def test_an_unknown_caller_is_affected_by_every_fault_of_its_target() -> None:
    rules = [TrafficRule(sides("web", "db"))]
    assert conditions_between(rules, None, DB) == CUT
    assert conditions_between(rules, None, WORKER) == Conditions()


def test_a_fault_may_separate_an_unknown_caller_only_if_one_of_its_possible_services_is_across() -> None:
    assert TrafficRule(sides("web", "db")).may_separate({OUTSIDE, "web"}, DB)
    assert not TrafficRule(sides("web", "db")).may_separate({OUTSIDE, "worker", "db"}, DB)
    assert TrafficRule(sides("db.2", "db")).may_separate({"db"}, DB)
    assert not TrafficRule((*sides("db"), ()), has_rest=True).may_separate({OUTSIDE, "db"}, DB)
    nodes = TrafficRule(((End(EndKind.NODE, "n1"),), (End(EndKind.NODE, "n2"),)))
    assert nodes.may_separate({OUTSIDE, "db"}, DB)
    assert not nodes.may_separate({OUTSIDE}, DB)
