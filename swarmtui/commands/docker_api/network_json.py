"""Converts a network, and the tasks on it, to the JSON that Docker's clients expect."""

from swarmtui.commands.cluster.query.views import TableSnapshot
from swarmtui.commands.cluster.resources.cluster_networks import Network, service_using
from swarmtui.docker_swarm.api_messages import Json
from swarmtui.engine.networks import without_empty_values
from swarmtui.objects.fixed_ports import is_bound_directly
from swarmtui.objects.manifest import Manifest
from swarmtui.objects.records import Service, Task
from swarmtui.objects.states import TaskState
from swarmtui.util import loopback

INGRESS = Network("ingress", is_attachable=False)


def network_json(network: Network) -> Json:
    pools = ({"Subnet": pool.subnet, "IPRange": pool.ip_range, "Gateway": pool.gateway} for pool in network.spec.pools)
    return {
        "Name": network.name,
        "Id": network.id,
        "Scope": network.scope,
        "Driver": network.driver,
        "IPAM": {"Driver": network.spec.ipam_driver, "Config": [without_empty_values(pool) for pool in pools]},
        "Internal": network.spec.internal,
        "Attachable": network.is_attachable,
        "Ingress": network is INGRESS,
        "EnableIPv6": network.spec.enable_ipv6,
        "ConfigFrom": {"Network": ""},
        "ConfigOnly": False,
        "Options": dict(network.spec.driver_opts),
        "Labels": network.labels,
    }


def members_json(
    network: Network, in_engine: Json, tables: TableSnapshot, manifest: Manifest, *, verbose: bool
) -> Json:
    """Return the fields that only `network inspect` has.

    `in_engine` is the engine's JSON of the network, or {} if it has none. `verbose` adds the services and their tasks.
    """
    if network is INGRESS:
        services = [
            service for service in tables.services if not all(map(is_bound_directly, service.spec.endpoint_spec.ports))
        ]
    else:
        services = [service for service in tables.services if service_using(network, [service], manifest)]
    running = [task for task in tables.tasks if task.status.state is TaskState.RUNNING]
    tasks = {service.id: [task for task in running if task.service_id == service.id] for service in services}
    containers = in_engine.get("Containers") or {}
    if network is INGRESS:  # Connections are forwarded to a port of each task on the loopback address.
        forwarded_tasks = (task for service_tasks in tasks.values() for task in service_tasks)
        containers = {
            _container_id(task): {"Name": f"{task.name}.{task.id}", "IPv4Address": f"{loopback.IPV4}/8"}
            for task in forwarded_tasks
        }
    fields = {
        "Containers": containers,
        **without_empty_values({key: in_engine.get(key) for key in ("IPAM", "Created")}),
    }
    if verbose:
        fields["Services"] = {
            service.name: _service_json(service, tasks[service.id], containers) for service in services
        }
    return fields


def _container_id(task: Task) -> str:
    return task.status.container_id or task.id


def _service_json(service: Service, tasks: list[Task], containers: Json) -> Json:
    ports = service.spec.endpoint_spec.ports
    tasks_json = []
    for task in tasks:
        endpoint = containers.get(_container_id(task))
        if endpoint:
            tasks_json.append(
                {
                    "Name": f"{task.name}.{task.id}",
                    "EndpointID": endpoint.get("EndpointID", ""),
                    "EndpointIP": endpoint["IPv4Address"].partition("/")[0],
                }
            )
    return {
        "Ports": [f"Target: {port.target_port}, Publish: {port.published_port}" for port in ports],
        "Tasks": tasks_json,
    }
