"""Faults between services in the fault table, and how faults between nodes apply to tasks."""

import pytest

from swarmtui.host.faults import FaultTable, InvalidFault
from swarmtui.objects.encoding.codec import decode_json, encode_json
from swarmtui.objects.faults.traffic import Conditions, Delay, End, EndKind, TaskPlace, TrafficRule, conditions_between
from tests.objects.traffic_samples import CUT, DB, SLOW, WEB1, WEB2, WORKER, sides

EMPTY = FaultTable(("n1", "n2", "n3"))
SERVICES = ("web", "db", "worker")
SAVED_BY_0_6 = b"""{"nodes": ["n1", "n2"], "next_id": 2,
"faults": [{"id": 1, "kind": "cut", "text": "cut n1 n2", "since": 1.0,
"limit_s": null, "nodes": ["n1", "n2"], "wires": [{"source": "n1", "target": "n2", "cut_out": true, "cut_in": true},
{"source": "n2", "target": "n1", "cut_out": true, "cut_in": true}]}]}"""


def between(table: FaultTable, caller: TaskPlace, target: TaskPlace) -> Conditions:
    return conditions_between([fault.traffic for fault in table.faults if fault.traffic], caller, target)


def heal(table: FaultTable, words: str, services: tuple[str, ...] = SERVICES) -> FaultTable:
    return table.heal_services(sides(words)[0], services)


@pytest.mark.parametrize(
    ("rule", "text"),
    [
        (TrafficRule(sides("web", "db.1"), one_way=True), "cut web db.1 --one-way"),
        (
            TrafficRule(sides("worker", "n1"), Delay(100.0, 5.0)),
            "link service/worker service/n1 delay=100ms jitter=5ms",
        ),
        (TrafficRule(sides("web", "db cache"), has_rest=True), "partition web / db cache"),
        (TrafficRule(sides("web.1", ""), has_rest=True), "partition web.1 / other tasks"),
    ],
)
def test_a_fault_between_services_is_stored_and_not_sent_to_nodes(rule: TrafficRule, text: str) -> None:
    table = decode_json(
        encode_json(EMPTY.add_traffic_fault(rule, 0.0, 10.0)).encode(), FaultTable
    ).without_power_faults()
    (report,) = table.reports()
    assert (report.text, report.kind, report.nodes, report.traffic) == (text, text.split()[0], (), rule)
    assert not any(table.link_faults_by_node({name: name for name in table.nodes}).values())
    assert table.heal(["n1"]).faults == table.with_nodes(["n2", "n4"]).faults == table.faults
    assert table.undo().faults == table.heal().faults == table.expire(10.0).faults == ()


@pytest.mark.parametrize(
    ("rule", "why"),
    [
        (TrafficRule(sides("web", "web")), "web is named twice"),
        (TrafficRule(sides("", "web"), has_rest=True), "on each side"),
        (TrafficRule(sides("web")), "two ends"),
        (TrafficRule(sides("web", "db"), Delay()), "needs a delay"),
        (TrafficRule(sides("web", "db"), Delay(-1.0)), "invalid delay"),
        (TrafficRule((*sides("web"), (End(EndKind.NODE, "n1"),))), "either nodes, or services"),
    ],
)
def test_an_impossible_rule_is_refused(rule: TrafficRule, why: str) -> None:
    with pytest.raises(InvalidFault, match=why):
        EMPTY.add_traffic_fault(rule, 0.0)


def test_healing_a_service_or_slot_ends_only_its_own_cuts() -> None:
    table = EMPTY.add_traffic_fault(TrafficRule(sides("web.1", "db")), 0.0)
    assert heal(table, "worker web.2") == table
    assert heal(table, "web").faults == heal(table, "web.1").faults == heal(table, "db").faults == ()


def test_one_slot_can_be_healed_while_its_service_stays_cut() -> None:
    table = heal(EMPTY.add_traffic_fault(TrafficRule(sides("web", "db")), 0.0), "web.1")
    assert (between(table, WEB1, DB), between(table, WEB2, DB)) == (Conditions(), CUT)
    assert table.faults[0].text == "cut web db, healed: web.1"
    assert heal(table, "web.1") == table


def test_a_partition_goes_on_between_the_services_that_are_not_healed() -> None:
    table = EMPTY.add_traffic_fault(TrafficRule(sides("web", "db"), has_rest=True), 0.0)
    healed = heal(table, "db")
    assert (between(healed, WEB1, DB), between(healed, WEB1, WORKER)) == (Conditions(), CUT)
    assert heal(healed, "worker").faults == heal(table, "db", ("web", "db")).faults == ()


def test_faults_between_nodes_apply_to_their_tasks() -> None:
    partition = EMPTY.partition([["n1"]], 0.0)
    assert between(partition, WEB2, DB) == between(EMPTY.cut("n1", "n2", 0.0, one_way=True), WEB2, DB) == CUT
    assert between(partition.heal(["n2"]), WEB2, DB) == between(partition, WEB1, DB) == Conditions()
    assert between(partition.with_nodes([*EMPTY.nodes, "n4"]), TaskPlace("n4", "web", "3"), DB) == CUT
    slow = EMPTY.add_delay_and_loss("n1", "n2", 0.0, one_way=True, delay_ms=SLOW.delay_ms)
    assert between(slow, WEB2, DB) == Conditions(inbound=SLOW)


def test_a_cut_that_0_6_saved_applies_to_tasks() -> None:
    assert between(decode_json(SAVED_BY_0_6, FaultTable), WEB2, DB) == CUT
