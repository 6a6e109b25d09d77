"""Converts a posted service spec to a swarmtui spec, and applies the rules that only the Engine API has."""

import posixpath
from collections.abc import Sequence
from http import HTTPStatus

import attrs

from swarmtui.commands.cluster.resources.cluster_networks import Network
from swarmtui.commands.docker_api.fields import service_shape, split_known_fields
from swarmtui.commands.docker_api.networks import find_network
from swarmtui.commands.docker_api.service_json import LOG_OPTIONS
from swarmtui.docker_swarm.api_messages import ApiError, Json
from swarmtui.docker_swarm.specs import read_service_spec
from swarmtui.objects.constraints import check_constraint, is_label_key
from swarmtui.objects.fixed_ports import why_limited_to_one_task
from swarmtui.objects.health import CheckKind, enabled_health_check
from swarmtui.objects.manifest import Manifest
from swarmtui.objects.networks import BUILT_IN_NETWORKS
from swarmtui.objects.notations import check_name
from swarmtui.objects.specs import (
    EPHEMERAL_PORTS,
    ContainerSpec,
    EndpointSpec,
    Mount,
    PortConfig,
    ServiceSpec,
    TaskSpec,
)
from swarmtui.objects.stacks import stack_of
from swarmtui.objects.states import FailureAction, MountType, PublishMode, Runtime
from swarmtui.objects.templates import (
    as_plain_text,
    check_template,
    escape_unknown_templates,
    with_command_texts,
    with_plain_braces,
)

RUNTIME_LABEL = "swarmtui.runtime"
RESTRICTING_FIELDS = ("readonly", "capabilitydrop", "privileges", "readonlyforcerecursive")
"""Fields that restrict a task. Ignoring them is unsafe, so an unsupported one causes the spec to be rejected."""


def requested_runtime(body: Json, default: Runtime) -> Runtime:
    fields, _ = split_known_fields(body, {"Labels": dict})
    word = fields.get("Labels", {}).get(RUNTIME_LABEL, default)
    if word not in tuple(Runtime):
        raise ApiError(f"invalid label {RUNTIME_LABEL}={word}: expected {' or '.join(Runtime)}")
    return Runtime(word)


def read_spec(
    body: Json, runtime: Runtime, networks: Sequence[Network], manifest: Manifest, old_args: tuple[str, ...] = ()
) -> tuple[ServiceSpec, list[str]]:
    """Convert the posted spec, and return it with the paths of the ignored fields. Raises ApiError.

    For an update, `old_args` are the arguments in the service's current spec.
    """
    is_container = runtime is Runtime.CONTAINER
    fields, ignored = split_known_fields(_with_task_networks(body), service_shape(is_container))
    if refused_paths := [path for path in ignored if path.rpartition(".")[2].lower() in RESTRICTING_FIELDS]:
        raise ApiError(f"not supported for a {runtime}: {', '.join(refused_paths)}", HTTPStatus.NOT_IMPLEMENTED)
    for key in ("UpdateConfig", "RollbackConfig"):
        if fields.get(key, {}).get("Monitor") == 0:  # treat 0 as unset, as Go does
            del fields[key]["Monitor"]
    try:
        spec = read_service_spec(fields, strict=True)
    except ValueError as error:
        raise ApiError(str(error)) from None
    program = spec.task_template.container_spec
    if not program.image:
        raise ApiError("ContainerSpec: image reference must be provided")
    if is_container:
        program = _with_networks(_complete_container_spec(program, fields["TaskTemplate"]), networks, manifest)
    else:
        # A process has a single command line, which is stored and served as Args. An SDK that sets a new Command posts
        # those Args back unchanged. They are the old command line, so they must not be appended to the new one.
        repeats_old_args = program.command and program.args == tuple(map(with_plain_braces, old_args))
        args = () if repeats_old_args else program.args
        program = attrs.evolve(program, command=(), args=program.command + args)
    # swarmtui expands templates in a command, and Docker does not. So a container's command is escaped entirely. A
    # process keeps the templates that swarmtui knows, because it may need its port on its command line.
    program = with_command_texts(program, as_plain_text if is_container else escape_unknown_templates)
    if any(port.publish_mode is PublishMode.HOST and port.protocol == "tcp" for port in spec.endpoint_spec.ports):
        ignored.append("EndpointSpec.Ports.PublishMode")
    if not all(map(is_label_key, spec.task_template.placement.preferences)):
        ignored.append("TaskTemplate.Placement.Preferences that are not node labels")
    endpoint_modes = ("vip", "dnsrr") if is_container else ("vip",)
    if fields.get("EndpointSpec", {}).get("Mode", "vip") not in endpoint_modes:
        ignored.append("EndpointSpec.Mode")
    template = attrs.evolve(spec.task_template, container_spec=program, runtime=runtime)
    ports = tuple(_with_publish_mode(port, is_container) for port in spec.endpoint_spec.ports)
    return attrs.evolve(spec, task_template=template, endpoint_spec=EndpointSpec(ports)), ignored


def _with_task_networks(body: Json) -> Json:
    """Move a top-level `Networks` into the task template. The Python SDK still sends this pre-1.44 form."""
    match body:
        case {"Networks": networks, "TaskTemplate": dict(task), **rest}:
            return {**rest, "TaskTemplate": task | {"Networks": task.get("Networks") or networks}}
    return body


def _complete_container_spec(spec: ContainerSpec, task: Json) -> ContainerSpec:
    """Add the settings of the posted task template that `read_service_spec` omits or gives another default."""
    fields = task["ContainerSpec"]
    logging = {LOG_OPTIONS[name]: value for name, value in task.get("LogDriver", {}).items() if value}
    return attrs.evolve(
        spec,
        stop_signal=fields.get("StopSignal", ""),  # empty means the image's stop signal
        mounts=tuple(map(_with_mount_options, spec.mounts, fields.get("Mounts", ()), strict=True)),
        engine_options={**spec.engine_options, **logging},
    )


def _with_mount_options(mount: Mount, fields: Json) -> Mount:
    group = f"{mount.type.title()}Options"
    options = {f"{group}.{name}": value for name, value in fields.get(group, {}).items() if value}
    options.pop("VolumeOptions.DriverConfig", None)  # `mount` already holds the driver
    create_source = options.pop("BindOptions.CreateMountpoint", mount.type is not MountType.BIND)
    return attrs.evolve(mount, create_source=create_source, engine_options=options)


def _with_networks(spec: ContainerSpec, networks: Sequence[Network], manifest: Manifest) -> ContainerSpec:
    """Resolve the posted networks. A built-in one, such as `host`, becomes the network mode, not an attachment."""
    attachments = []
    mode = ""
    for attachment in spec.networks:
        network = find_network(attachment.network.key, networks)
        if network.name in BUILT_IN_NETWORKS:
            mode = network.name
        else:
            attachments.append(
                attrs.evolve(attachment, network=network.spec_for_stack(stack_of(spec.labels), manifest))
            )
    return attrs.evolve(spec, networks=tuple(attachments), network_mode=mode)


def _with_publish_mode(port: PortConfig, is_container: bool) -> PortConfig:
    """Set the publish mode: the host process forwards TCP ports, and the container engine publishes UDP ports."""
    mode = PublishMode.INGRESS if port.protocol == "tcp" else PublishMode.HOST
    choices = () if port.published_port else EPHEMERAL_PORTS
    return attrs.evolve(
        port,
        publish_mode=mode if is_container else PublishMode.UNSET,
        published_range=choices,
        asked_for_host_mode=port.publish_mode is PublishMode.HOST,
    )


def check_spec(spec: ServiceSpec, stored: ServiceSpec | None = None) -> None:
    """Raise ApiError if the spec breaks a rule of this API. `client.checks` has the rules for every change.

    The mounts and constraints of `stored`, the service's current spec, are not checked. They may come from a project
    file or from Python, which allow more, such as relative paths.
    """
    task = spec.task_template
    old_task = stored.task_template if stored else TaskSpec()
    if stored is None and not task.is_container and not task.container_spec.args:
        raise ApiError("a process needs a command after the image name")
    try:
        _check_program(task.container_spec)
        for mount in task.container_spec.mounts:
            if mount not in old_task.container_spec.mounts:
                _check_mount(mount, task.is_container)
        for constraint in task.placement.constraints:
            if constraint not in old_task.placement.constraints:
                check_constraint(constraint)
    except ValueError as error:
        raise ApiError(str(error)) from None
    if not all(0 <= config.max_failure_ratio <= 1 for config in (spec.update_config, spec.rollback_config)):
        raise ApiError("invalid MaxFailureRatio: expected 0 to 1")
    if spec.rollback_config.failure_action is FailureAction.ROLLBACK:
        raise ApiError("invalid RollbackConfig.FailureAction: expected pause or continue")
    if reason := why_limited_to_one_task(spec):
        raise ApiError(f"{spec.name}: {reason}")


def _check_program(program: ContainerSpec) -> None:
    if program.network_mode and program.networks:
        raise ValueError(f"network {program.network_mode} cannot be combined with other networks")
    check = enabled_health_check(program)
    if check and check.test != (CheckKind.TCP,):
        kind, *command = check.test
        if kind not in tuple(CheckKind) or not command:
            raise ValueError("invalid Healthcheck.Test: expected NONE, or CMD or CMD-SHELL and a command")


def _check_mount(mount: Mount, is_container: bool) -> None:
    if "{{" in mount.target:
        raise ValueError("templates in a mount's target are not supported")
    check_template(mount.source)
    if not posixpath.isabs(mount.target):
        raise ValueError(f"invalid mount target {mount.target!r}: expected an absolute path")
    if mount.type is MountType.BIND and not posixpath.isabs(mount.source):
        raise ValueError(f"invalid mount source {mount.source!r}: expected an absolute path")
    if not is_container:
        if mount.type is not MountType.VOLUME:
            raise ValueError("a process can only mount named volumes")
        check_name(mount.source, "volume name")
