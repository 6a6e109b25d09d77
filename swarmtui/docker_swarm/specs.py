"""Converts the Engine API's specs to ours. Fields that our specs cannot hold are ignored."""

from typing import Any

from swarmtui.docker_swarm.fields import JsonFields
from swarmtui.objects.engine_options import SWARM_NAMES
from swarmtui.objects.networks import NetworkAttachment, NetworkSpec
from swarmtui.objects.specs import (
    ContainerSpec,
    EndpointSpec,
    FileReference,
    GlobalJobMode,
    GlobalMode,
    HealthConfig,
    Mount,
    NodeSpec,
    Placement,
    PortConfig,
    ReplicatedJobMode,
    ReplicatedMode,
    ResourceRequirements,
    Resources,
    RestartPolicy,
    ServiceMode,
    ServiceSpec,
    TaskSpec,
    UpdateConfig,
)
from swarmtui.objects.states import Availability, MountType, NodeRole, PublishMode, RestartCondition, Runtime

LOG_DRIVER = "HostConfig.LogConfig.Type"
LOG_OPTIONS = "HostConfig.LogConfig.Config"
EXTRA_HOSTS = "HostConfig.ExtraHosts"
ENGINE_OPTIONS = frozenset({*SWARM_NAMES, EXTRA_HOSTS, LOG_DRIVER, LOG_OPTIONS})
"""The engine options that a spec from Docker can have."""


def read_service_spec(json: Any, strict: bool = False) -> ServiceSpec:
    """Convert a service spec. With `strict`, raises ValueError for a value of the wrong type or an unknown choice."""
    spec = JsonFields(json, strict)
    return ServiceSpec(
        name=spec.text("Name"),
        labels=spec.mapping("Labels"),
        task_template=read_task_spec(spec["TaskTemplate"]),
        mode=_read_service_mode(spec["Mode"]),
        update_config=_read_update_config(spec["UpdateConfig"]),
        rollback_config=_read_update_config(spec["RollbackConfig"]),
        endpoint_spec=EndpointSpec(read_ports(spec["EndpointSpec"])),
    )


def read_node_spec(json: Any, strict: bool = False) -> NodeSpec:
    spec = JsonFields(json, strict)
    return NodeSpec(
        name=spec.text("Name"),
        labels=spec.mapping("Labels"),
        role=spec.choice("Role", NodeRole.WORKER),
        availability=spec.choice("Availability", Availability.ACTIVE),
    )


def read_task_spec(spec: JsonFields) -> TaskSpec:
    resources = spec["Resources"]
    restart = spec["RestartPolicy"]
    placement = spec["Placement"]
    return TaskSpec(
        container_spec=_read_container_spec(spec),
        resources=ResourceRequirements(read_resources(resources["Limits"]), read_resources(resources["Reservations"])),
        restart_policy=RestartPolicy(
            condition=restart.choice("Condition", RestartCondition.ANY),
            delay_ns=restart.get("Delay", 0) if "Delay" in restart else None,
            max_attempts=restart.get("MaxAttempts", 0),
            window_ns=restart.get("Window", 0),
        ),
        placement=Placement(
            constraints=placement.text_list("Constraints"),
            preferences=tuple(
                preference["Spread"].text("SpreadDescriptor") for preference in placement.object_list("Preferences")
            ),
            max_replicas=placement.get("MaxReplicas", 0),
        ),
        force_update=spec.get("ForceUpdate", 0),
        runtime=Runtime.CONTAINER,
    )


def read_resources(amounts: JsonFields) -> Resources:
    return Resources(amounts.get("NanoCPUs", 0), amounts.get("MemoryBytes", 0), amounts.get("Pids", 0))


def read_ports(owner: JsonFields) -> tuple[PortConfig, ...]:
    return tuple(
        PortConfig(
            published_port=port.get("PublishedPort", 0),
            target_port=port.get("TargetPort", 0),
            protocol=port.text("Protocol") or "tcp",
            publish_mode=port.choice("PublishMode", PublishMode.INGRESS),
        )
        for port in owner.object_list("Ports")
    )


def _read_container_spec(task: JsonFields) -> ContainerSpec:
    spec = task["ContainerSpec"]
    default = ContainerSpec()
    return ContainerSpec(
        image=spec.text("Image") or task["PluginSpec"].text("Remote"),
        command=spec.text_list("Command"),
        args=spec.text_list("Args"),
        env=spec.text_list("Env"),
        dir=spec.text("Dir"),
        user=spec.text("User"),
        labels=spec.mapping("Labels"),
        stop_signal=spec.text("StopSignal") or default.stop_signal,
        stop_grace_period_ns=spec.get("StopGracePeriod", default.stop_grace_period_ns),
        healthcheck=_read_healthcheck(spec["Healthcheck"]) if "Healthcheck" in spec else None,
        mounts=tuple(map(_read_mount, spec.object_list("Mounts"))),
        tty=spec.get("TTY", False),
        open_stdin=spec.get("OpenStdin", False),
        secrets=tuple(_read_file_reference("Secret", secret) for secret in spec.object_list("Secrets")),
        configs=tuple(_read_file_reference("Config", config) for config in spec.object_list("Configs")),
        engine_options=_read_engine_options(spec) | _read_log_driver(task["LogDriver"]),
        networks=tuple(
            NetworkAttachment(NetworkSpec(key=network.text("Target")), network.text_list("Aliases"))
            for network in task.object_list("Networks")
        ),
    )


def _read_engine_options(spec: JsonFields) -> dict[str, Any]:
    options = {}
    for option, path in SWARM_NAMES.items():
        parent, _, name = path.rpartition(".")
        owner = spec[parent] if parent else spec
        value = owner.raw_value(name)
        if value and (name, value) != ("Isolation", "default"):
            options[option] = value
    lines = map(str.split, spec.text_list("Hosts"))
    if hosts := [f"{name}:{words[0]}" for words in lines for name in words[1:]]:
        options[EXTRA_HOSTS] = hosts
    return options


def _read_log_driver(driver: JsonFields) -> dict[str, Any]:
    options = {LOG_DRIVER: driver.text("Name"), LOG_OPTIONS: driver.mapping("Options")}
    return {option: value for option, value in options.items() if value}


def _read_healthcheck(check: JsonFields) -> HealthConfig:
    return HealthConfig(
        test=check.text_list("Test"),
        interval_ns=check.get("Interval", 0),
        timeout_ns=check.get("Timeout", 0),
        retries=check.get("Retries", 0),
        start_period_ns=check.get("StartPeriod", 0),
        start_interval_ns=check.get("StartInterval", 0),
    )


def _read_mount(mount: JsonFields) -> Mount:
    driver = mount["VolumeOptions"]["DriverConfig"]
    is_cluster_volume = mount.text("Type") == "cluster"  # a plugin provides it, and Docker places its tasks by it
    return Mount(
        type=mount.choice("Type", MountType.VOLUME),
        source=mount.text("Source"),
        target=mount.text("Target"),
        read_only=mount.get("ReadOnly", False),
        driver="cluster" if is_cluster_volume else driver.text("Name"),
        driver_opts=driver.mapping("Options"),
    )


def _read_file_reference(kind: str, reference: JsonFields) -> FileReference:
    file = reference["File"]
    uid, gid = (int(text) if text.isdecimal() else None for text in (file.text("UID"), file.text("GID")))
    mode = file.get("Mode", 0) if "Mode" in file else None
    return FileReference(reference.text(f"{kind}Name"), file.text("Name"), reference.text(f"{kind}ID"), uid, gid, mode)


def _read_service_mode(mode: JsonFields) -> ServiceMode:
    if "Global" in mode:
        return GlobalMode()
    if "GlobalJob" in mode:
        return GlobalJobMode()
    if "ReplicatedJob" in mode:
        concurrent = mode["ReplicatedJob"].get("MaxConcurrent", 1)
        return ReplicatedJobMode(mode["ReplicatedJob"].get("TotalCompletions", concurrent), concurrent)
    return ReplicatedMode(mode["Replicated"].get("Replicas", 1))


def _read_update_config(config: JsonFields) -> UpdateConfig:
    default = UpdateConfig()
    return UpdateConfig(
        parallelism=config.get("Parallelism", default.parallelism),
        delay_ns=config.get("Delay", default.delay_ns),
        failure_action=config.choice("FailureAction", default.failure_action),
        monitor_ns=config.get("Monitor", default.monitor_ns),
        max_failure_ratio=float(config.get("MaxFailureRatio", default.max_failure_ratio)),
        order=config.choice("Order", default.order),
    )
