"""Formats objects as text for `inspect --pretty`, with Docker's field names."""

import json
import shlex
from collections.abc import Iterable, Mapping

from swarmtui.commands.cluster.query.inspect_json import format_api_time
from swarmtui.commands.cluster.query.listings import format_local_ports
from swarmtui.commands.framework.docker_text import format_ports, one_line
from swarmtui.objects.health import health_timing
from swarmtui.objects.quantities import format_duration_ns
from swarmtui.objects.records import Config, Node, Secret, Service
from swarmtui.objects.secret_references import references_of, target_path
from swarmtui.objects.specs import (
    ContainerSpec,
    HealthConfig,
    JobMode,
    Placement,
    ReplicatedJobMode,
    Resources,
    UpdateConfig,
    replicas_of,
)
from swarmtui.objects.volume_pins import volumes_of


def pretty_service(service: Service, *, on_docker: bool = False) -> str:
    spec = service.spec
    template = service.spec.task_template
    container = template.container_spec
    restart = template.restart_policy
    lines = [("ID", service.id), ("Name", service.name), *_label_lines(spec.labels), ("Service Mode", spec.mode.WORD)]
    if (replicas := replicas_of(spec.mode)) is not None:
        lines.append((" Replicas", str(replicas)))
    if isinstance(spec.mode, ReplicatedJobMode):
        lines.append((" Max Concurrent", str(spec.mode.at_once)))
    if isinstance(spec.mode, JobMode) and spec.mode.schedule:
        lines.append((" Schedule", f"{spec.mode.schedule} {spec.mode.timezone}".strip()))
    if service.update_status is not None:
        lines += [("UpdateStatus", ""), (" State", service.update_status.state)]
        if service.update_status.message:
            lines.append((" Message", service.update_status.message))
    lines += _placement_lines(template.placement)
    if not service.is_job:
        lines += _update_lines("UpdateConfig", spec.update_config)
        lines += _update_lines("RollbackConfig", spec.rollback_config)
    lines += [("ContainerSpec", ""), (" Image", container.image), (" Args", shlex.join(container.args))]
    if container.env:
        lines.append((" Env", " ".join(container.env)))
    if container.dir:
        lines.append((" Dir", container.dir))
    for kind, reference in references_of(container):
        lines.append((f" {kind.title()}", f"{reference.name} at {target_path(kind, reference)}"))
    lines += _container_lines(container)
    lines += [(" StopSignal", container.stop_signal or "image default")]
    lines += [(" StopGracePeriod", format_duration_ns(container.stop_grace_period_ns))]
    lines += _health_lines(container.healthcheck)
    delay = "timing profile default" if restart.delay_ns is None else format_duration_ns(restart.delay_ns)
    lines += [("RestartPolicy", ""), (" Condition", restart.condition.value), (" Delay", delay)]
    if restart.max_attempts:
        lines.append((" MaxAttempts", str(restart.max_attempts)))
    if spec.depends_on:
        lines.append(("DependsOn", ""))
        lines += [(f" {dependency.service}", dependency.condition.value) for dependency in spec.depends_on]
    lines += [("Resources", "")]
    lines += _resource_lines(" Reservations", template.resources.reservations)
    lines += _resource_lines(" Limits", template.resources.limits)
    networks = ", ".join(" ".join((attachment.network.key, *attachment.addresses)) for attachment in container.networks)
    if networks:
        lines.append(("Networks", networks))
    if container.network_mode:
        lines.append(("NetworkMode", container.network_mode))
    if spec.task_template.is_container and not (on_docker or container.network_mode):
        lines.append(("Endpoint Mode", "dnsrr (the name resolves to the tasks; there is no virtual IP)"))
    ports = format_ports(spec.endpoint_spec) if on_docker else format_local_ports(spec)
    if ports:
        lines.append(("Ports", ports))
    return _align_columns(lines)


def _placement_lines(placement: Placement) -> list[tuple[str, str]]:
    lines = []
    if placement.constraints:
        lines.append((" Constraints", ", ".join(placement.constraints)))
    if placement.preferences:
        lines.append((" Preferences", ", ".join(f"spread={key}" for key in placement.preferences)))
    if placement.max_replicas:
        lines.append((" Max Replicas Per Node", str(placement.max_replicas)))
    return [("Placement", ""), *lines] if lines else []


def _container_lines(spec: ContainerSpec) -> list[tuple[str, str]]:
    lines = [(" Command", shlex.join(spec.command)), (" User", spec.user)]
    lines += [(" Platform", spec.platform), (" PullPolicy", spec.pull_policy)]
    for mount in spec.mounts:
        options = ", ".join((mount.type.value, "ro" if mount.read_only else "rw", *mount.flags))
        lines.append((" Mount", f"{mount.source} at {mount.target} ({options})".removeprefix(" at ")))
    lines += [(" PreStart", shlex.join((step.image or spec.image, *step.command))) for step in spec.pre_start]
    lines += [(" PostStart", shlex.join(hook.command)) for hook in spec.post_start]
    lines += [(" PreStop", shlex.join(hook.command)) for hook in spec.pre_stop]
    lines += [(f" {key.removeprefix('HostConfig.')}", json.dumps(value)) for key, value in spec.engine_options.items()]
    return [(title, text) for title, text in lines if text]


def pretty_secret_or_config(value: Secret | Config) -> str:
    lines = [("ID", value.id), ("Name", value.name), *_label_lines(value.labels)]
    times = [("Created at", format_api_time(value.created_at)), ("Updated at", format_api_time(value.updated_at))]
    text = _align_columns([*lines, *times])
    return text if isinstance(value, Secret) else f"{text}\nData:\n{value.data.decode(errors='replace').rstrip()}"


def pretty_node(node: Node, manager_status: str) -> str:
    description = node.description
    lines = [
        ("ID", node.id),
        *_label_lines(node.spec.labels),
        *([("Volumes", ", ".join(volumes_of(node)))] if volumes_of(node) else []),
        ("Hostname", description.hostname or node.name),
        ("Joined at", format_api_time(node.created_at)),
        ("Status", ""),
        (" State", node.status.state.value.capitalize()),
        (" Availability", node.spec.availability.value.capitalize()),
        (" Address", node.status.address),
    ]
    if node.status.message:
        lines.append((" Message", node.status.message))
    if manager_status:
        lines += [("Manager Status", ""), (" Reachability", manager_status)]
    lines += [("Platform", ""), (" Operating System", description.os), (" Architecture", description.architecture)]
    lines += _resource_lines("Resources", description.resources)
    if description.limits_by:
        lines += [("Limits enforced by", ""), *((f" {name}", how) for name, how in description.limits_by.items())]
    lines += [("Engine Version", description.engine_version)]
    return _align_columns(lines)


def _label_lines(labels: Mapping[str, str]) -> list[tuple[str, str]]:
    return [("Labels", ""), *((f" {key}", value) for key, value in sorted(labels.items()))] if labels else []


def _health_lines(health: HealthConfig | None) -> list[tuple[str, str]]:
    """Describe the effective health check, including defaults."""
    if health is None:
        return []
    timing = health_timing(health)
    lines = [
        ("Healthcheck", ""),
        (" Test", shlex.join(health.test)),
        (" Interval", f"{timing.interval_s:g}s"),
        (" Timeout", f"{timing.timeout_s:g}s"),
        (" Retries", str(timing.retries)),
    ]
    if timing.start_period_s:
        lines.append((" StartPeriod", f"{timing.start_period_s:g}s"))
    return lines


def _update_lines(title: str, config: UpdateConfig) -> list[tuple[str, str]]:
    lines = [(title, ""), (" Parallelism", str(config.parallelism))]
    if config.delay_ns:
        lines.append((" Delay", format_duration_ns(config.delay_ns)))
    return [
        *lines,
        (" On failure", config.failure_action.value),
        (" Monitoring Period", format_duration_ns(config.monitor_ns)),
        (" Max failure ratio", f"{config.max_failure_ratio:g}"),
        (" Update order", config.order.value),
    ]


def _resource_lines(title: str, resources: Resources) -> list[tuple[str, str]]:
    words = []
    if resources.nano_cpus:
        words.append(f"{resources.nano_cpus / 1e9:g} CPUs")
    if resources.memory_bytes:
        mebibytes = resources.memory_bytes / 1024**2
        words.append(f"{mebibytes:.4g} MiB" if mebibytes < 1024 else f"{mebibytes / 1024:.4g} GiB")
    if resources.pids:
        words.append(f"{resources.pids} PIDs")
    return [(title, ", ".join(words))] if words else []


def _align_columns(lines: Iterable[tuple[str, str]]) -> str:
    rows = [(f"{title}:", one_line(text)) for title, text in lines]
    width = max(len(title) for title, _ in rows) + 1
    return "\n".join(f"{title:<{width}}{text}".rstrip() for title, text in rows)
