"""Builds the JSON that an engine lists for a service and its tasks, and judges it as a deploy does."""

import time

import msgspec
import trio

from swarmtui.commands.docker_swarm.deploy.stack_poll import judge_deployed_service
from swarmtui.docker_swarm.snapshot import SnapshotBuilder
from swarmtui.objects.records import Cluster

ON_FAILURE = {"Condition": "on-failure"}
JUST_STARTED = {"UpdatedAt": "2999-01-01T00:00:00Z"}  # however long the tests take
PORTS = [{"PublishedPort": 8080, "TargetPort": 80}]
NODES = [
    {
        "ID": name,
        "Description": {"Hostname": name},
        "Spec": {"Availability": availability},
        "Status": {"State": "ready"},
    }
    for name, availability in (("n1", "active"), ("n2", "pause"))
]


def service_json(mode=None, ports=(), **template):
    mode = mode or {"Replicated": {"Replicas": 1}}
    spec = {"Name": "web", "Mode": mode, "TaskTemplate": template, "EndpointSpec": {"Ports": ports}}
    return {"ID": "s", "Spec": spec}


def task(name, state="running", desired="running", *, slot=1, node="n1", error="", iteration=0, is_current=True, day=1):
    """Return a task's JSON. All are created on the first day, and `day` is that of its last change."""
    status = {"State": state, "Err": error, "ContainerStatus": {"ContainerID": name}}
    status["Timestamp"] = f"2026-01-0{day}T00:00:30Z"
    fields = {"ID": name, "ServiceID": "s", "Slot": slot, "NodeID": node, "Status": status, "DesiredState": desired}
    return fields | {"JobIteration": {"Index": iteration}, "is_current": is_current}


def verdict(service, tasks):
    """Judge what the Engine lists. The tasks are oldest first."""

    def listing(objects):
        return [msgspec.Raw(msgspec.json.encode(item)) for item in objects]

    shared = {"Spec": service["Spec"]["TaskTemplate"]}
    if "Replicated" not in service["Spec"]["Mode"]:
        shared["Slot"] = 0
    tasks = [task | shared | {"CreatedAt": f"2026-01-01T00:00:0{number}Z"} for number, task in enumerate(tasks)]
    builder = SnapshotBuilder()
    builder.set_nodes(listing(NODES))
    builder.set_services(listing([service]))
    trio.run(builder.set_tasks, listing(tasks))
    snapshot = builder.build(Cluster(id="c", name="far"), time.time())
    return judge_deployed_service(snapshot.services[0], snapshot, {task["ID"] for task in tasks if task["is_current"]})
