"""Puts a fake cluster's service into a state of its update."""

import attrs

from swarmtui.objects.operations import Update
from swarmtui.objects.records import UpdateStatus
from swarmtui.objects.states import UpdateState
from swarmtui.objects.updates import tasks_digest
from tests.commands.fakes import FakeCluster

FAILURE = "web.1: exit status 1"
FAILED = f"due to failure or early termination of task {FAILURE}"


def set_state(cluster: FakeCluster, state: UpdateState, message: str) -> None:
    service = cluster.service("web")
    status = UpdateStatus(state, message=message, tasks=tasks_digest(service.spec))
    cluster.write(Update(attrs.evolve(service, update_status=status), version=service.version))
