"""Converts objects to the Docker Engine API's JSON format, for `inspect`.

Names and nesting follow API 1.44 (github.com/moby/moby, api/types/swarm). The caller adds the fields that are not
stored in the object, such as a node's ManagerStatus. A secret's data never appears. `kv` keys, which Docker does not
have, take the shape of a config.
"""

import base64
from collections.abc import Callable
from datetime import UTC, datetime
from typing import Any, cast

import attrs

from swarmtui.commands.cluster.query.inspect_container import container_fields
from swarmtui.objects.quantities import SECOND_NS
from swarmtui.objects.records import (
    Cluster,
    Config,
    JobStatus,
    KeyValue,
    Lease,
    Node,
    Record,
    Secret,
    Service,
    Task,
    TaskStatus,
    UpdateStatus,
)
from swarmtui.objects.secret_references import PRIVATE_MODE, references_of
from swarmtui.objects.specs import (
    ContainerSpec,
    Dependency,
    EndpointSpec,
    FileReference,
    HealthConfig,
    JobMode,
    NodeSpec,
    PortConfig,
    ReplicatedJobMode,
    ReplicatedMode,
    Resources,
    ServiceMode,
    ServiceSpec,
    TaskSpec,
    UpdateConfig,
)

NEVER = "0001-01-01T00:00:00Z"  # Go's zero time
DURATION_S_MAX = 292 * 365 * 86_400.0  # the longest duration that fits in a signed 64-bit count of nanoseconds


def to_api_json(record: Record) -> dict[str, Any]:
    """Convert a record to the Engine API's JSON object, with the keys in the API's order."""
    return {
        "ID": record.id,
        "Version": {"Index": record.version},
        "CreatedAt": format_api_time(record.created_at),
        "UpdatedAt": format_api_time(record.updated_at),
        **_CONVERTERS[type(record)](record),
    }


def with_defaults(service: Service, cluster: Cluster) -> Service:
    """Fill in the cluster's defaults for unset fields, like Docker's insertDefaults=true."""
    previous_spec = service.previous_spec
    if previous_spec is not None:
        previous_spec = _spec_with_defaults(previous_spec, cluster)
    return attrs.evolve(service, spec=_spec_with_defaults(service.spec, cluster), previous_spec=previous_spec)


def _spec_with_defaults(spec: ServiceSpec, cluster: Cluster) -> ServiceSpec:
    policy = spec.task_template.restart_policy
    if policy.delay_ns is not None:
        return spec
    policy = attrs.evolve(policy, delay_ns=_nanoseconds(cluster.restart_delay_s))
    return attrs.evolve(spec, task_template=attrs.evolve(spec.task_template, restart_policy=policy))


def format_api_time(seconds: float) -> str:
    """Format a time as RFC 3339 in UTC. Zero and out-of-range times become Go's zero time."""
    if not seconds:
        return NEVER
    try:
        moment = datetime.fromtimestamp(seconds, UTC)
    except ValueError, OverflowError, OSError:
        return NEVER
    return moment.isoformat(timespec="microseconds").removesuffix("+00:00") + "Z"


# ------------------------------------------------------------------------------------------------------------- specs


def service_spec_json(spec: ServiceSpec) -> dict[str, Any]:
    """Convert to the API's ServiceSpec, extended with DependsOn."""
    fields: dict[str, Any] = {
        "Name": spec.name,
        "Labels": dict(spec.labels),
        "TaskTemplate": task_spec_json(spec.task_template),
        "Mode": _mode_json(spec.mode),
        "UpdateConfig": _update_config_json(spec.update_config),
        "RollbackConfig": _update_config_json(spec.rollback_config),
        "EndpointSpec": _endpoint_spec_json(spec.endpoint_spec),
    }
    if spec.depends_on:
        fields["DependsOn"] = [_dependency_json(dependency) for dependency in spec.depends_on]
    return fields


def task_spec_json(spec: TaskSpec) -> dict[str, Any]:
    """Convert to the API's TaskSpec. A process is shown as if it were a container."""
    restart: dict[str, Any] = {"Condition": spec.restart_policy.condition.value}
    if spec.restart_policy.delay_ns is not None:  # None means the cluster's default (`with_defaults`)
        restart["Delay"] = spec.restart_policy.delay_ns
    restart["MaxAttempts"] = spec.restart_policy.max_attempts
    restart["Window"] = spec.restart_policy.window_ns
    return {
        "ContainerSpec": _container_spec_json(spec.container_spec),
        "Resources": {
            "Limits": _resources_json(spec.resources.limits),
            "Reservations": _resources_json(spec.resources.reservations),
        },
        "RestartPolicy": restart,
        "Placement": {
            "Constraints": list(spec.placement.constraints),
            "Preferences": [{"Spread": {"SpreadDescriptor": label}} for label in spec.placement.preferences],
            "MaxReplicas": spec.placement.max_replicas,
        },
        "ForceUpdate": spec.force_update,
        "Runtime": "container",
        **_networks_json(spec.container_spec),
    }


def _networks_json(spec: ContainerSpec) -> dict[str, Any]:
    networks = [
        {
            "Target": attachment.network.name or attachment.network.key,
            "Aliases": list(attachment.aliases),
            "Addresses": attachment.addresses,
        }
        for attachment in spec.networks
    ]
    fields = {"Networks": networks, "NetworkMode": spec.network_mode, "Links": list(spec.links)}
    return {key: value for key, value in fields.items() if value}


def node_spec_json(spec: NodeSpec) -> dict[str, Any]:
    return {
        "Name": spec.name,
        "Labels": dict(spec.labels),
        "Role": spec.role.value,
        "Availability": spec.availability.value,
    }


def _container_spec_json(spec: ContainerSpec) -> dict[str, Any]:
    fields: dict[str, Any] = {
        "Image": spec.image,
        "Labels": dict(spec.labels),
        "Args": list(spec.args),
        "Env": list(spec.env),
        "Dir": spec.dir,
        "StopSignal": spec.stop_signal,
        "StopGracePeriod": spec.stop_grace_period_ns,
        **container_fields(spec),
    }
    for kind, reference in references_of(spec):
        fields.setdefault(f"{kind.title()}s", []).append(_reference_json(kind.title(), reference))
    if spec.tty:
        fields["TTY"] = True
    if spec.open_stdin:
        fields["OpenStdin"] = True
    if spec.healthcheck is not None:
        fields["Healthcheck"] = _healthcheck_json(spec.healthcheck)
    return fields


def _reference_json(kind: str, reference: FileReference) -> dict[str, Any]:
    file = {
        "Name": reference.target or reference.name,
        "UID": str(reference.uid or 0),
        "GID": str(reference.gid or 0),
        "Mode": PRIVATE_MODE if reference.mode is None else reference.mode,
    }
    return {"File": file, f"{kind}ID": reference.id, f"{kind}Name": reference.name}


def _healthcheck_json(health: HealthConfig) -> dict[str, Any]:
    """Convert a health check, omitting unset numbers as the API does."""
    numbers = {
        "Interval": health.interval_ns,
        "Timeout": health.timeout_ns,
        "Retries": health.retries,
        "StartPeriod": health.start_period_ns,
        "StartInterval": health.start_interval_ns,
    }
    return {"Test": list(health.test), **{name: number for name, number in numbers.items() if number}}


def _dependency_json(dependency: Dependency) -> dict[str, Any]:
    """Convert a dependency using Compose's names, since the API has no dependencies."""
    return {
        "Service": dependency.service,
        "Condition": dependency.condition.value,
        "Required": dependency.required,
        "Restart": dependency.restart,
    }


def _resources_json(resources: Resources) -> dict[str, int]:
    amounts = {"NanoCPUs": resources.nano_cpus, "MemoryBytes": resources.memory_bytes, "Pids": resources.pids}
    return {name: amount for name, amount in amounts.items() if amount}


def _mode_json(mode: ServiceMode) -> dict[str, Any]:
    if isinstance(mode, ReplicatedMode):
        return {"Replicated": {"Replicas": mode.replicas}}
    if not isinstance(mode, JobMode):
        return {"Global": {}}
    times = {"Schedule": mode.schedule, "TimeZone": mode.timezone} if mode.schedule else {}  # our extension
    if isinstance(mode, ReplicatedJobMode):
        counts = {"MaxConcurrent": mode.max_concurrent or mode.replicas, "TotalCompletions": mode.replicas}
        return {"ReplicatedJob": {**counts, **times}}
    return {"GlobalJob": times}


def _update_config_json(config: UpdateConfig) -> dict[str, Any]:
    return {
        "Parallelism": config.parallelism,
        "Delay": config.delay_ns,
        "FailureAction": config.failure_action.value,
        "Monitor": config.monitor_ns,
        "MaxFailureRatio": config.max_failure_ratio,
        "Order": config.order.value,
    }


def _endpoint_spec_json(spec: EndpointSpec) -> dict[str, Any]:
    return {"Mode": "vip", "Ports": [_port_json(port, port.publish_mode.value or "ingress") for port in spec.ports]}


def _port_json(port: PortConfig, publish_mode: str) -> dict[str, Any]:
    return {
        "Protocol": port.protocol,
        "TargetPort": port.target_port,
        "PublishedPort": port.published_port,
        "PublishMode": publish_mode,
        **({"HostIp": port.address} if port.address else {}),
    }


# ----------------------------------------------------------------------------------------------------------- records


def _node_json(node: Node) -> dict[str, Any]:
    return {
        "Spec": node_spec_json(node.spec),
        "Description": {
            "Hostname": node.description.hostname or node.spec.name,
            "Platform": {"Architecture": node.description.architecture, "OS": node.description.os},
            "Resources": _resources_json(node.description.resources),
            "Engine": {"EngineVersion": node.description.engine_version},
            **({"LimitsBy": dict(node.description.limits_by)} if node.description.limits_by else {}),
        },
        "Status": {"State": node.status.state.value, "Message": node.status.message, "Addr": node.status.address},
    }


def manager_fields(node: Node, status: str) -> dict[str, Any]:
    """Return the ManagerStatus field, if any. `status` is the node's MANAGER STATUS in `node ls`."""
    if not status:
        return {}
    fields: dict[str, Any] = {"Leader": True} if status == "Leader" else {}
    fields["Reachability"] = "unreachable" if status == "Unreachable" else "reachable"
    fields["Addr"] = node.status.address
    return {"ManagerStatus": fields}


def _service_json(service: Service) -> dict[str, Any]:
    fields: dict[str, Any] = {"Spec": service_spec_json(service.spec)}
    if service.previous_spec is not None:
        fields["PreviousSpec"] = service_spec_json(service.previous_spec)
    endpoint = _endpoint_spec_json(service.spec.endpoint_spec)
    if service.spec.task_template.is_container:  # `Spec` stays `vip`, because Docker refuses `dnsrr` with a port
        endpoint["Mode"] = "dnsrr"
    fields["Endpoint"] = {"Spec": endpoint, "Ports": endpoint["Ports"]}
    if service.update_status is not None:
        fields["UpdateStatus"] = _update_status_json(service.update_status)
    if service.job_status is not None:
        fields["JobStatus"] = _job_status_json(service.job_status)
    return fields


def _job_status_json(status: JobStatus) -> dict[str, Any]:
    next_execution = {"NextExecution": format_api_time(status.next_at)} if status.next_at else {}
    return {
        "JobIteration": {"Index": status.iteration},
        "LastExecution": format_api_time(status.started_at),
        **next_execution,
    }


def _update_status_json(status: UpdateStatus) -> dict[str, Any]:
    fields = {"State": status.state.value, "StartedAt": format_api_time(status.started_at), "Message": status.message}
    if status.completed_at:
        fields["CompletedAt"] = format_api_time(status.completed_at)
    return fields


def _task_json(task: Task) -> dict[str, Any]:
    fields: dict[str, Any] = {
        "Name": task.name,
        "Labels": {},
        "Spec": task_spec_json(task.spec),
        "ServiceID": task.service_id,
        "Slot": task.slot,
        "NodeID": task.node_id,
        "Status": _task_status_json(task.status),
        "DesiredState": task.desired_state.name.lower(),
    }
    if not task.slot:
        del fields["Slot"]
    if task.job_iteration:
        fields["JobIteration"] = {"Index": task.job_iteration}
    return fields


def _task_status_json(status: TaskStatus) -> dict[str, Any]:
    fields: dict[str, Any] = {
        "Timestamp": format_api_time(status.timestamp),
        "State": status.state.name.lower(),
        "Message": status.message,
    }
    if status.error:
        fields["Err"] = status.error
    if status.pid or status.container_id or status.exit_code is not None:
        fields["ContainerStatus"] = {
            "ContainerID": status.container_id,
            "PID": status.pid,
            "ExitCode": status.exit_code or 0,
        }
    own_port = PortConfig(published_port=status.port, target_port=status.port)
    fields["PortStatus"] = {"Ports": [_port_json(own_port, "host")]} if status.port else {}
    return fields


def _secret_json(secret: Secret) -> dict[str, Any]:
    return {"Spec": {"Name": secret.name, "Labels": dict(secret.labels)}}


def _config_json(config: Config) -> dict[str, Any]:
    return {"Spec": {"Name": config.name, "Labels": dict(config.labels), "Data": _base64(config.data)}}


def _cluster_json(cluster: Cluster) -> dict[str, Any]:
    return {
        "Spec": {
            "Name": cluster.name,
            "Labels": {},
            "Orchestration": {"TaskHistoryRetentionLimit": cluster.task_history_limit},
            "Dispatcher": {"HeartbeatPeriod": _nanoseconds(cluster.agent_heartbeat_s)},
            "CAConfig": {},
            "TaskDefaults": {},
            "EncryptionConfig": {"AutoLockManagers": False},
        },
        "RootRotationInProgress": False,
    }


def _key_value_json(pair: KeyValue) -> dict[str, Any]:
    return {"Spec": {"Name": pair.id, "Labels": {}, "Data": _base64(pair.value)}}


def _nanoseconds(seconds: float) -> int:
    """Convert seconds to the API's nanoseconds, clamped to the 64-bit range."""
    return round(min(seconds, DURATION_S_MAX) * SECOND_NS) if seconds > 0 else 0


def _base64(data: bytes) -> str:
    return base64.b64encode(data).decode()


def _lease_json(lease: Lease) -> dict[str, Any]:
    return {"Spec": {"Holder": lease.holder, "TTL": _nanoseconds(lease.ttl_s)}}


_CONVERTERS = cast(
    "dict[type[Record], Callable[[Record], dict[str, Any]]]",
    {
        Node: _node_json,
        Service: _service_json,
        Task: _task_json,
        Secret: _secret_json,
        Config: _config_json,
        Cluster: _cluster_json,
        KeyValue: _key_value_json,
        Lease: _lease_json,
    },
)
