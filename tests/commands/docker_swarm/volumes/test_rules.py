"""Which changes may move a task away from its local volume, and the advice for each."""

import pytest

from swarmtui.commands.docker_swarm.volumes.advice import hazard_of_deploy
from swarmtui.commands.docker_swarm.volumes.rules import (
    DISPOSABLE_LABEL,
    find_move_by_nodes,
    find_move_of_new_tasks,
    with_node_volumes,
)
from swarmtui.docker_swarm.fields import JsonFields
from swarmtui.docker_swarm.records import read_node, read_task
from swarmtui.docker_swarm.specs import read_service_spec
from swarmtui.docker_swarm.volumes import VolumeCopy
from swarmtui.objects.records import Service

DATA = {"Type": "volume", "Source": "data", "Target": "/data"}
NFS = VolumeCopy("local", {"type": "nfs"})
LABELLED = "node.labels.db==yes"


def nodes(count=3, **changes):
    """Return n1, n2 and so on. A change is an availability, or `db` for that label."""

    def node(name):
        change = changes.get(name, "active")
        spec = {"Labels": {"db": "yes"}} if change == "db" else {"Availability": change}
        return {"ID": name, "Description": {"Hostname": name}, "Spec": spec, "Status": {"State": "ready"}}

    return [read_node(JsonFields(node(f"n{number}"))) for number in range(1, count + 1)]


def service(*constraints, replicas=1, mount=DATA, mode=None, labels=None, per_node=0, restart="any"):
    placement = {"Constraints": list(constraints), "MaxReplicas": per_node}
    template = {"ContainerSpec": {"Mounts": [mount]}, "Placement": placement, "RestartPolicy": {"Condition": restart}}
    mode = mode or {"Replicated": {"Replicas": replicas}}
    spec = {"Name": "db", "Labels": labels or {}, "TaskTemplate": template, "Mode": mode}
    return Service(id="db", spec=read_service_spec(spec))


def tasks(history):
    """Read `n1 -n2 !n3 ?`: one runs on n1, one has ended on n2, one is lost with n3, and one waits for a node."""
    states = {"": ("running", "running"), "-": ("shutdown", "shutdown"), "!": ("running", "shutdown")}
    found = []
    for word in history.split():
        state, desired = ("pending", "running") if word == "?" else states[word[:-2]]
        status = {"State": state, "ContainerStatus": {"ContainerID": "" if word == "?" else "c"}}
        task = {"NodeID": word.lstrip("-!?"), "DesiredState": desired, "Status": status}
        found.append(read_task(JsonFields(task | {"Spec": {"ContainerSpec": {"Mounts": [DATA]}}}), service()))
    return found


def names(listed):
    return " ".join(node.name for node in listed)


@pytest.mark.parametrize(
    ("changed", "history", "swarm", "targets"),
    [
        (service(), "", nodes(), "n1 n2 n3"),
        (service(), "n2", nodes(), "n1 n3"),
        (service(), "-n2 ?", nodes(), "n1 n3"),
        (service(), "n2", nodes(n1="drain", n3="pause"), "n1 n3"),
        (service(), "n1", nodes(1), ""),
        (service("node.hostname==n2"), "n2", nodes(), ""),
        (service("node.hostname!=n1"), "n2", nodes(), "n3"),
        (service("node.hostname==n3"), "n2", nodes(), "n3"),
        (service("node.hostname==n3"), "!n2", nodes(), "n3"),
        (service("node.hostname==n3"), "-n2 -n3", nodes(), ""),
        (service("node.hostname==n3"), "", nodes(), ""),
        (service("node.hostname==nowhere"), "n2", nodes(), ""),
        (service(replicas=0), "n2", nodes(), ""),
        (service(replicas=2), "n1 n2", nodes(), "n3"),
        (service(replicas=3), "n1 n2 n3", nodes(), ""),
        (service(mode={"Global": {}}), "n1", nodes(), ""),
        (service(mode={"ReplicatedJob": {}}), "-n1", nodes(), "n2 n3"),
        (service(labels={DISPOSABLE_LABEL: "true"}), "n2", nodes(), ""),
        (service(labels={DISPOSABLE_LABEL: "false"}), "n2", nodes(), "n1 n3"),
        (service(mount=DATA | {"ReadOnly": True}), "n2", nodes(), ""),
        (service(mount=DATA | {"Source": ""}), "n2", nodes(), ""),
        (service(mount=DATA | {"Type": "bind"}), "n2", nodes(), ""),
        (service(mount=DATA | {"Type": "cluster"}), "n2", nodes(), ""),
        (service(mount=DATA | {"VolumeOptions": {"DriverConfig": {"Name": "local"}}}), "n2", nodes(), "n1 n3"),
        (service(mount=DATA | {"VolumeOptions": {"DriverConfig": {"Name": "plugin"}}}), "n2", nodes(), ""),
        (service(mount=DATA | {"VolumeOptions": {"DriverConfig": {"Options": {"o": "bind"}}}}), "n2", nodes(), ""),
    ],
)
def test_where_new_tasks_may_start_without_their_data(changed, history, swarm, targets):
    move = find_move_of_new_tasks(changed.spec, tasks(history), swarm)
    assert names(move.targets if move else ()) == targets


@pytest.mark.parametrize(
    ("running", "history", "before", "after", "targets"),
    [
        (service(), "n2", nodes(), nodes(n2="drain"), "n1 n3"),
        (service(), "n2", nodes(2, n1="drain"), nodes(2, n1="drain", n2="drain"), "n1"),
        (service(), "n2 -n1", nodes(), nodes(n1="drain"), ""),
        (service(), "n2 !n1", nodes(), nodes(n1="drain"), ""),
        (service(), "n2", nodes(), nodes(n2="pause"), ""),
        (service(), "n1", nodes(1), nodes(1, n1="drain"), ""),
        (service("node.hostname==n2"), "n2", nodes(), nodes(n2="drain"), ""),
        (service(restart="none"), "n2", nodes(), nodes(n2="drain"), ""),
        (service(mode={"Global": {}}), "n2", nodes(), nodes(n2="drain"), ""),
        (service(replicas=3), "n1 n2 n3", nodes(), nodes(n2="drain"), "n1 n3"),
        (service(replicas=3, per_node=1), "n1 n2 n3", nodes(), nodes(n2="drain"), ""),
        (service(LABELLED), "n2", nodes(n2="db"), nodes(), ""),
        (service(LABELLED), "n2", nodes(n2="db", n3="db"), nodes(n3="db"), "n3"),
        (service(LABELLED), "n2", nodes(n2="db"), nodes(n2="db", n3="db"), ""),
        (service(LABELLED), "-n2 ?", nodes(), nodes(n3="db"), "n3"),
        (service(LABELLED), "-n2 ?", nodes(), nodes(n2="db"), ""),
        (service(LABELLED), "?", nodes(), nodes(n3="db"), ""),
        (service(LABELLED, replicas=2, per_node=1), "n2 ?", nodes(n2="db"), nodes(n2="db", n3="db"), ""),
    ],
)
def test_where_a_change_of_nodes_may_move_a_task(running, history, before, after, targets):
    move = find_move_by_nodes(running, tasks(history), before, after)
    assert names(move.targets if move else ()) == targets


@pytest.mark.parametrize(
    ("found", "homes"),
    [
        ({}, ""),
        ({"n1": {}}, ""),
        ({"n1": {}, "n2": {"data": VolumeCopy()}}, "n2"),
        ({"n1": {"data": NFS}}, None),
        ({"n1": {"data": VolumeCopy("plugin")}, "n2": {}}, None),
        ({"n1": {"data": NFS}, "n2": {"data": VolumeCopy()}}, "n1 n2"),
    ],
)
def test_the_nodes_show_where_a_volume_is_and_whether_it_is_shared(found, homes):
    move = with_node_volumes(find_move_of_new_tasks(service().spec, [], nodes()), found, nodes())
    assert (move and names(move.homes)) == homes


@pytest.mark.parametrize(
    ("replicas", "history", "text"),
    [
        (1, "n2", 'to keep it on n2, give it the placement constraint "node.hostname == n2"'),
        (1, "n2 -n3", "without its data in volume data on n2 (it has also run on n3)"),
        (1, "", 'to keep it on one node, such as n2, give it the placement constraint "node.hostname == n2"'),
        (1, "-n2 -n3", 'the NODE with the right data, give it the placement constraint "node.hostname == NODE"'),
        (2, "n1 n3", "to keep it on n1, n3, label each of them with: swarmtui node update --label-add db=yes NODE"),
        (2, "n1 n3", 'the placement constraint "node.labels.db == yes" and max_replicas_per_node: 1'),
    ],
)
def test_the_refusal_gives_the_constraint_for_the_node_with_the_data(replicas, history, text):
    swarm = nodes(n1="drain")
    move = find_move_of_new_tasks(service(replicas=replicas).spec, tasks(history), swarm)
    assert text in hazard_of_deploy(move, swarm).refusal
