"""Which tasks the leader lets finish their requests before they are signalled."""

from __future__ import annotations

import attrs
import pytest

from swarmtui.objects.operations import Create
from swarmtui.objects.records import Service
from swarmtui.objects.specs import EndpointSpec, PortConfig
from swarmtui.objects.states import UpdateOrder
from tests.manager.minicluster import Program, make_spec


@pytest.mark.parametrize(
    ("order", "ports", "drains"),
    [
        (UpdateOrder.START_FIRST, (PortConfig(8000),), True),
        (UpdateOrder.START_FIRST, (PortConfig(8000, 8000),), False),
        (UpdateOrder.START_FIRST, (), False),
        (UpdateOrder.STOP_FIRST, (PortConfig(8000),), False),
    ],
)
def test_only_a_task_whose_successor_serves_its_port_drains_under_any_leader(cluster, order, ports, drains):
    cluster.programs["web"] = Program(stop_s=8)
    spec = attrs.evolve(make_spec("web", 1), endpoint_spec=EndpointSpec(ports))
    cluster.apply(Create(Service(id="id-web", spec=spec)))
    cluster.run(2)
    (old,) = cluster.running()
    agent, orders = cluster.agents[old.node_id], []
    obey = agent.obey
    agent.obey = lambda order: (orders.append(order), obey(order))
    cluster.drain(old.node_id, order)
    cluster.run(2)
    cluster.lead()
    cluster.run(2)
    expected = (old.id,) if drains else ()
    assert [(one.complete, one.draining) for one in orders] == [(False, expected), (True, expected)]
