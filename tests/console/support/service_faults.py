"""Injects network faults between a scripted cluster's services."""

import attrs

from swarmtui.host.faults import FaultTable
from swarmtui.objects.faults.traffic import Delay, End, EndKind, TrafficRule

WEB, TICKER, WEB_2 = End(EndKind.SERVICE, "web"), End(EndKind.SERVICE, "ticker"), End(EndKind.SERVICE, "web", "2")
CUT = TrafficRule(((WEB,), (TICKER,)))
SLOW = TrafficRule(((WEB_2,), (End(EndKind.SERVICE, "flaky"),)), Delay(100))


def inject(cluster, *rules: TrafficRule, **findings) -> None:
    table = FaultTable(tuple(cluster.nodes))
    for rule in rules:
        table = table.add_traffic_fault(rule, cluster.now)
    cluster.faults = [attrs.evolve(report, **findings) for report in table.reports()]
    cluster.emit_host_report()
