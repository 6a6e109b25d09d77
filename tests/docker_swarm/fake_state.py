"""The objects of the fake engine, as the JSON that Docker returns. Tasks start and stop at once."""

import base64
import copy
import hashlib
import itertools
import threading
import time
from datetime import UTC, datetime
from typing import Any

from swarmtui.objects.stacks import STACK_LABEL

Json = dict[str, Any]


def now(ahead_s: float = 0.0) -> str:
    return datetime.fromtimestamp(time.time() + ahead_s, UTC).strftime("%Y-%m-%dT%H:%M:%S.%f000Z")


class FakeState:
    """A swarm that starts with the managers n1 (the leader), n2 and n3. Hold `changed` to batch several changes."""

    def __init__(self) -> None:
        self.changed = threading.Condition()
        self.nodes: dict[str, Json] = {}
        self.services: dict[str, Json] = {}
        self.tasks: dict[str, Json] = {}
        self.secrets: dict[str, Json] = {}
        self.configs: dict[str, Json] = {}
        self.networks: list[Json] = []
        self.events: list[Json] = []
        self.messages: list[tuple[Json, int, bytes]] = []
        self._indexes = itertools.count(1)
        self.cluster_id = self._new()["ID"]
        for name in ("n1", "n2", "n3"):
            self.add_node(name, "manager")

    def find(self, table: str, name: str) -> Json:
        objects = getattr(self, table)
        for one in [objects[name]] if name in objects else objects.values():
            if name in (one["ID"], one["Spec"].get("Name"), one.get("Description", {}).get("Hostname")):
                return one
        raise LookupError(f"{table[:-1]} {name} not found")

    def tasks_of(self, service: str) -> list[Json]:
        id = self.find("services", service)["ID"]
        return [task for task in self.tasks.values() if task.get("ServiceID") == id]

    def add_node(self, name: str, role: str = "worker") -> Json:
        with self.changed:
            node = self._new(
                Description={
                    "Hostname": name,
                    "Platform": {"Architecture": "x86_64", "OS": "linux"},
                    "Resources": {"NanoCPUs": 2 * 10**9, "MemoryBytes": 2**32},
                    "Engine": {"EngineVersion": "20.10.24"},
                },
                Status={"State": "ready", "Addr": f"192.0.2.{len(self.nodes) + 1}"},
            )
            self.update_node(node, {"Labels": {}, "Role": role, "Availability": "active"})
            if not self.nodes:
                node["ManagerStatus"]["Leader"] = True
            self.nodes[node["ID"]] = node
            return node

    def update_node(self, node: Json, spec: Json) -> None:
        with self.changed:
            node["Spec"] = spec
            status = node.pop("ManagerStatus", {"Reachability": "reachable", "Addr": f"{node['Status']['Addr']}:2377"})
            if spec["Role"] == "manager":
                node["ManagerStatus"] = status
            if spec["Availability"] == "drain":
                self._move_tasks(node)
            self._announce("node", "update", node)

    def kill_node(self, name: str) -> None:
        """Mark the node as down. As in Docker, its tasks are replaced but keep the state `running`."""
        with self.changed:
            node = self.find("nodes", name)
            node["Status"] |= {"State": "down", "Message": "heartbeat failure"}
            if status := node.get("ManagerStatus"):
                status["Reachability"] = "unreachable"
                if status.pop("Leader", False):
                    next(one for one in self._available() if "ManagerStatus" in one)["ManagerStatus"]["Leader"] = True
            self._move_tasks(node)
            self._announce("node", "update", node)

    def add_service(
        self, name: str, replicas: int = 1, env: Any = (), stack: str = "", mode: str = "replicated"
    ) -> Json:
        """Add a service. `name` is the full name, even in a stack. `env` is a list of `KEY=value` or a mapping."""
        modes = {
            "replicated": {"Replicated": {"Replicas": replicas}},
            "global": {"Global": {}},
            "replicated-job": {"ReplicatedJob": {"MaxConcurrent": replicas, "TotalCompletions": replicas}},
            "global-job": {"GlobalJob": {}},
        }
        labels = {STACK_LABEL: stack} if stack else {}
        variables = [f"{key}={value}" for key, value in env.items()] if isinstance(env, dict) else list(env)
        container = {
            "Image": "box:1",
            "Labels": labels,
            "Args": ["sleep", "100000"],
            "Env": variables,
            "Isolation": "default",
        }
        template = {
            "ContainerSpec": {key: value for key, value in container.items() if value},
            "Resources": {"Limits": {}, "Reservations": {}},
            "Placement": {},
            "ForceUpdate": 0,
            "Runtime": "container",
        }
        spec = {"Name": name, "Labels": dict(labels), "TaskTemplate": template, "Mode": modes[mode]}
        with self.changed:
            service = self._new(Spec=spec | {"EndpointSpec": {"Mode": "vip"}}, Endpoint={"Spec": {}})
            if mode.endswith("job"):
                service["JobStatus"] = {"JobIteration": {}, "LastExecution": now()}
            self.services[service["ID"]] = service
            self._reconcile(service, [])
            self._announce("service", "create", service)
            return service

    def add_value(self, kind: str, name: str, **labels: str) -> Json:
        """Add a secret or a config. As in Docker, only a config is listed with its data."""
        data = {"Data": base64.b64encode(b"made-up-value").decode()} if kind == "config" else {}
        with self.changed:
            value = self._new(Spec={"Name": name, "Labels": labels, **data})
            getattr(self, f"{kind}s")[value["ID"]] = value
            self._announce(kind, "create", value)
            return value

    def use_value(self, service_name: str, kind: str, name: str) -> None:
        """Update the service, so that this is its only secret, or its only config."""
        with self.changed:
            service = self.find("services", service_name)
            spec = copy.deepcopy(service["Spec"])
            title = kind.title()
            reference = {f"{title}ID": self.find(f"{kind}s", name)["ID"], f"{title}Name": name, "File": {"Name": kind}}
            spec["TaskTemplate"]["ContainerSpec"][f"{title}s"] = [reference]
            self.update_service(service, spec)

    def populate(self, services: int, replicas: int) -> None:
        for number in range(services):
            stack = f"stack{number // 10}"
            self.add_service(f"{stack}_app{number}", replicas, [f"SETTING_{n}=value-{number}" for n in range(5)], stack)

    def update_service(self, service: Json, spec: Json, is_rollback: bool = False) -> None:
        with self.changed:
            service["PreviousSpec"], service["Spec"] = service["Spec"], spec
            service.pop("UpdateStatus", None)
            tasks = self.tasks_of(service["ID"])
            if spec["TaskTemplate"] != service["PreviousSpec"]["TaskTemplate"]:
                for task in filter(_is_wanted, tasks):
                    self.set_task(task, "shutdown")
                state, text = (
                    ("rollback_completed", "rollback completed") if is_rollback else ("completed", "update completed")
                )
                service["UpdateStatus"] = {"State": state, "StartedAt": now(), "CompletedAt": now(), "Message": text}
            self._reconcile(service, tasks)
            self._announce("service", "update", service)

    def stall_update(self, name: str, node: str) -> tuple[Json, Json]:
        """Begin an update, and let the node die before its new task starts. Return the service and that task."""
        with self.changed:
            service = self.find("services", name)
            service["PreviousSpec"] = copy.deepcopy(service["Spec"])
            service["Spec"]["TaskTemplate"]["ContainerSpec"]["Image"] = "box:2"
            service["UpdateStatus"] = {"State": "updating", "StartedAt": now(), "Message": "update in progress"}
            (lost,) = (task for task in self.tasks_of(name) if task["NodeID"] == self.find("nodes", node)["ID"])
            self.kill_node(node)
            lost |= {"Spec": service["Spec"]["TaskTemplate"], "Status": {"State": "assigned", "Timestamp": now()}}
            self._announce("service", "update", service)
            return service, lost

    def remove_service(self, name: str) -> None:
        with self.changed:
            for task in self.tasks_of(name):
                del self.tasks[task["ID"]]
            self._announce("service", "remove", self.services.pop(self.find("services", name)["ID"]))

    def set_task(self, task: Json | str, state: str, error: str = "") -> None:
        """Set the task's state, without sending an event or starting a replacement."""
        with self.changed:
            task = self.tasks[task] if isinstance(task, str) else task
            container = {"ContainerID": task["ID"] * 2, "PID": 4321, "ExitCode": int(state == "failed")}
            status = {
                "Timestamp": now(),
                "State": state,
                "Message": "started",
                "ContainerStatus": container,
                "PortStatus": {},
            }
            task["Status"] = status | ({"Err": error} if error else {})
            if state in ("failed", "rejected", "shutdown"):
                task["DesiredState"] = "shutdown"
            self._touch(task)

    def add_crashes(self, name: str, run_s: float, delay_s: int, ended_in_s: float) -> None:
        """Give the service's only task three predecessors that crashed, and let it wait for the restart delay.

        The last crash is `ended_in_s` from now. As in Docker, each task is created when the one before it ends.
        """
        with self.changed:
            (replaced,) = self.tasks_of(name)
            waiting = self.tasks.pop(replaced["ID"]) | self._new()
            self.tasks[waiting["ID"]] = waiting
            for template in (waiting["Spec"], self.find("services", name)["Spec"]["TaskTemplate"]):
                template["RestartPolicy"] = {"Delay": delay_s * 10**9}
            waiting |= {"CreatedAt": now(ended_in_s), "DesiredState": "ready"}
            waiting["Status"] = {"State": "ready", "Timestamp": now(ended_in_s)}
            for lifetime_s in (delay_s + run_s, delay_s + run_s, run_s):
                task = waiting | self._new(CreatedAt=now(ended_in_s - lifetime_s))
                self.set_task(task, "failed", "task: non-zero exit (1)")
                task["Status"]["Timestamp"] = now(ended_in_s)
                self.tasks[task["ID"]] = task
                ended_in_s -= lifetime_s

    def log(self, task: Json | str, text: str, stream: int = 1, end: str = "\n") -> None:
        with self.changed:
            task = self.tasks[task] if isinstance(task, str) else task
            ids = {"node": task["NodeID"], "service": task["ServiceID"], "task": task["ID"]}
            details = ",".join(f"com.docker.swarm.{kind}.id={id}" for kind, id in ids.items())
            self.messages.append((task, stream, f"{now()} {details} {text}{end}".encode()))
            self.changed.notify_all()

    def _available(self) -> list[Json]:
        ready = (node for node in self.nodes.values() if node["Status"]["State"] == "ready")
        return [node for node in ready if node["Spec"]["Availability"] != "drain"]

    def _move_tasks(self, node: Json) -> None:
        tasks = [task for task in self.tasks.values() if task.get("NodeID") == node["ID"] and _is_wanted(task)]
        if node["Status"]["State"] != "down":  # Docker's drain leaves a job's task running
            tasks = [task for task in tasks if "JobIteration" not in task]
        for task in tasks:
            self.set_task(task, "running" if node["Status"]["State"] == "down" else "shutdown")
            task["DesiredState"] = "shutdown"
        for id in sorted({task["ServiceID"] for task in tasks}):
            self._reconcile(self.services[id], self.tasks_of(id))

    def _reconcile(self, service: Json, tasks: list[Json]) -> None:
        ((mode, counts),) = service["Spec"]["Mode"].items()
        nodes = [node["ID"] for node in self._available()]
        is_global, is_job = mode.startswith("Global"), mode.endswith("Job")
        slots = (
            nodes if is_global else range(counts["TotalCompletions"]) if is_job else range(1, counts["Replicas"] + 1)
        )
        filled = {task["NodeID"] if is_global else task.get("Slot", 0): task for task in tasks if _is_wanted(task)}
        for slot in filled.keys() - slots:
            del self.tasks[filled[slot]["ID"]]
        template = copy.deepcopy(service["Spec"]["TaskTemplate"])
        template.pop("Runtime", None)
        for slot in (slot for slot in slots if slot not in filled and nodes):
            task = self._new(Labels={}, Spec=template, ServiceID=service["ID"], DesiredState="running")
            task["NodeID"] = slot if is_global else nodes[(slot - 1) % len(nodes)]
            if slot and not is_global:
                task["Slot"] = slot
            if is_job:
                task |= {"JobIteration": {}, "DesiredState": "complete"}
            self.set_task(task, "running")
            self.tasks[task["ID"]] = task

    def _new(self, **fields: Any) -> Json:
        id = hashlib.sha256(str(next(self._indexes)).encode()).hexdigest()[:25]
        return {"ID": id, "CreatedAt": now(), **fields}

    def _touch(self, one: Json) -> None:
        one |= {"Version": {"Index": next(self._indexes)}, "UpdatedAt": now()}

    def _announce(self, kind: str, action: str, one: Json) -> None:
        self._touch(one)
        actor = {"ID": one["ID"], "Attributes": {"name": one["Spec"].get("Name") or one["Description"]["Hostname"]}}
        times = {"time": int(time.time()), "timeNano": time.time_ns()}
        self.events.append({"Type": kind, "Action": action, "Actor": actor, "scope": "swarm", **times})
        self.changed.notify_all()


def _is_wanted(task: Json) -> bool:
    return task["DesiredState"] != "shutdown"
