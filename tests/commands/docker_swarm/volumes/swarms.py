"""Short ways to write the nodes, services and tasks that the rules about volumes judge."""

from swarmtui.commands.docker_swarm.volumes.homes import Survey
from swarmtui.docker_swarm.fields import JsonFields
from swarmtui.docker_swarm.records import read_node, read_service, read_task
from swarmtui.objects.local_volumes import VolumeCopy

STATES = {
    "": ("running", "running"),
    "-": ("shutdown", "shutdown"),
    "!": ("running", "shutdown"),
    "x": ("rejected", "shutdown"),
}


def volume(source="data", target="/data", options=None, **fields):
    driver = {"VolumeOptions": {"DriverConfig": {"Options": options}}} if options else {}
    return {"Type": "volume", "Source": source, "Target": target} | driver | fields


def bind(source, target="/data", **fields):
    return {"Type": "bind", "Source": source, "Target": target} | fields


def nodes(**changes):
    """Return n1 to n3. A change is `pause`, `drain`, `down`, or the keys of the volumes whose labels a node has."""

    def node(name):
        words = changes.get(name, "").split()
        availability = next((word for word in words if word in ("pause", "drain")), "active")
        labels = {f"swarmtui.volume.{word}": "yes" for word in words if word not in ("pause", "drain", "down")}
        description = {"Hostname": name, "Resources": {"MemoryBytes": 100 if name == "n3" else 10}}
        status = {"State": "down" if "down" in words else "ready"}
        spec = {"Labels": labels, "Availability": availability}
        return read_node(JsonFields({"ID": name, "Description": description, "Spec": spec, "Status": status}))

    return [node(name) for name in ("n1", "n2", "n3")]


def service(name="db", *constraints, mounts=None, replicas=1, per_node=0, memory=0, **fields):
    """`fields` are those of Docker's spec, such as `Labels`."""
    template = {
        "ContainerSpec": {"Image": "box:1", "Mounts": [volume()] if mounts is None else mounts},
        "Placement": {"Constraints": list(constraints), "MaxReplicas": per_node},
        "Resources": {"Reservations": {"MemoryBytes": memory}},
    }
    spec = {"Name": name, "TaskTemplate": template, "Mode": {"Replicated": {"Replicas": replicas}}} | fields
    return {"ID": name, "Spec": spec}


def spec_of(json):
    return read_service(JsonFields(json)).spec


def survey(*deployed, swarm=None, copies=None):
    """Each of `deployed` is a service and its tasks, oldest first.

    In `-n2 !n3 n1 ?`, a task has ended on n2, one is lost with n3, one runs on n1, and one waits for a node.
    In `xn1`, n1 has rejected a task, because it lacks the first mount's source.
    `copies` has the names of the volumes of each node that has answered.
    """
    services = []
    tasks = []
    for json, history in deployed:
        services.append(read_service(JsonFields(json)))
        for word in history.split():
            state, desired = ("pending", "running") if word == "?" else STATES[word[:-2]]
            task = {
                "ID": f"task{len(tasks)}",
                "CreatedAt": f"2024-01-01T00:00:{len(tasks):02}Z",
                "NodeID": word.lstrip("-!?x"),
                "DesiredState": desired,
                "Status": {"State": state, "ContainerStatus": {"ContainerID": "" if word == "?" else "c"}},
                "Spec": json["Spec"]["TaskTemplate"],
            }
            if state == "rejected":
                source = task["Spec"]["ContainerSpec"]["Mounts"][0]["Source"]
                error = f'invalid mount config for type "bind": bind source path does not exist: {source}'
                task["Status"] = {"State": state, "Err": error}
            tasks.append(read_task(JsonFields(task), services[-1]))
    found = {id: dict.fromkeys(names.split(), VolumeCopy()) for id, names in (copies or {}).items()}
    return Survey(swarm or nodes(), services, tasks, found)
