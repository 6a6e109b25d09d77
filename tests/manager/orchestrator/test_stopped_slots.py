"""Volumes belong to a slot, so stopping and starting a service must not renumber its slots."""

from swarmtui.objects.operations import Update
from swarmtui.objects.records import Service
from swarmtui.objects.updates import apply_start, apply_stop
from tests.manager.minicluster import MiniCluster


def test_a_service_starts_in_the_slots_that_it_was_stopped_in(cluster: MiniCluster) -> None:
    service = cluster.service(replicas=2)
    cluster.run(1.0)
    cluster.drain(cluster.running()[0].node_id)
    cluster.scale("web", 1)
    cluster.run(10.0)
    assert [task.slot for task in cluster.running()] == [2]
    for change in (apply_stop, apply_start):
        stored = cluster.store.get(Service, service.id)
        cluster.apply(Update(change(stored), version=stored.version))
        cluster.run(1.0)
    assert [task.slot for task in cluster.running()] == [2]
