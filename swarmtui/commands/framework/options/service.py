"""Defines Docker's options for `service create` and `service update`, and applies them to a spec.

`create` builds a new spec from its options. `update` changes only the fields whose options were given.
"""

import enum
import shlex
from collections.abc import Callable, Iterable, Mapping, Sequence
from typing import Any

import attrs

from swarmtui.commands.framework.command import Arguments, Parameter, flag, option
from swarmtui.commands.framework.errors import CommandFailed, WrongUsage
from swarmtui.commands.framework.index import USE_DOCKER_COMMAND
from swarmtui.commands.framework.options.health import HEALTH, with_health_options
from swarmtui.commands.framework.options.mode import JOB, MODE, new_service_mode, with_job_options
from swarmtui.commands.framework.options.ports import (
    PUBLISH,
    PUBLISH_ADD,
    PUBLISH_RM,
    edited_ports,
    parse_ports,
    with_ports,
)
from swarmtui.commands.framework.options.scale import REPLICAS
from swarmtui.commands.framework.options.secrets import CREATE_FILES, UPDATE_FILES, with_secret_options
from swarmtui.commands.framework.options.update import POLICIES, with_update_options
from swarmtui.docker_swarm.image_reference import is_image_reference
from swarmtui.objects.constraints import check_constraint, parse_constraint, spelling_warnings
from swarmtui.objects.fixed_ports import why_limited_to_one_task
from swarmtui.objects.image_label import with_image_label
from swarmtui.objects.notations import check_service_name, check_signal, merge_env, parse_replicas
from swarmtui.objects.quantities import parse_duration_ns, parse_memory_bytes, parse_nano_cpus
from swarmtui.objects.specs import ContainerSpec, ServiceSpec, TaskSpec, replicas_of
from swarmtui.objects.states import RestartCondition, Runtime
from swarmtui.objects.templates import as_template, check_template, check_variable
from swarmtui.parsing.env_file import read_env_file
from swarmtui.parsing.tables import as_choice
from swarmtui.parsing.text_files import invalid_utf8_message
from swarmtui.project.compose.deploy import parse_preference
from swarmtui.project.compose.modes import with_setting
from swarmtui.project.compose.resources import parse_pids
from swarmtui.project.compose.service import ServiceInputs

Spec = ServiceSpec


def enum_parser[E: enum.StrEnum](choices: type[E]) -> Callable[[str], E]:
    return lambda text: as_choice(text, choices)


def parse_label(text: str) -> tuple[str, str]:
    key, _, value = text.partition("=")
    if not key:
        raise ValueError(f"invalid label {text!r}: expected KEY=VALUE")
    return key, value


CONTAINER_LABEL = option("--container-label", "Task label", metavar="KEY=VALUE", repeated=True, reader=parse_label)
LABEL = option("-l --label", "Service label", metavar="KEY=VALUE", repeated=True, reader=parse_label)


def parse_env(text: str) -> str:
    if not text.partition("=")[0]:
        raise ValueError("the variable has no name: expected KEY=VALUE")
    check_variable(text)
    return text


def parse_command(text: str) -> tuple[str, ...]:
    words = tuple(shlex.split(text))
    if not words:
        raise ValueError("the command must name a program")
    return words


ARGS = option("--args", "Full command, split by shell rules", metavar="COMMAND", reader=parse_command)


def parse_attempts(text: str) -> int:
    if not text.isdecimal():
        raise ValueError(f"invalid count {text!r}: expected a whole number, or 0 for no limit")
    return int(text)


# Options shared by `create` and `update`. None has a default, so that `update` keeps omitted settings.
COMMON: tuple[Parameter, ...] = (
    option("-w --workdir", "Working directory (default: the image's, or the cluster file's directory)", metavar="DIR"),
    REPLICAS,
    *JOB,
    option("--replicas-max-per-node", "Maximum tasks per node, 0 for no limit", metavar="N", reader=parse_replicas),
    option(
        "--restart-condition",
        "When to restart a task that exits",
        metavar="none|on-failure|any",
        reader=enum_parser(RestartCondition),
    ),
    option("--restart-delay", "Delay between restart attempts", metavar="DURATION", reader=parse_duration_ns),
    option("--restart-max-attempts", "Maximum restarts, 0 for no limit", metavar="N", reader=parse_attempts),
    option("--restart-window", "Window in which restarts are counted", metavar="DURATION", reader=parse_duration_ns),
    option("--stop-grace-period", "Time to wait before killing a task", metavar="DURATION", reader=parse_duration_ns),
    option("--stop-signal", "Signal that stops a task", metavar="SIGNAL", reader=check_signal),
    option("--limit-cpu", "Limit CPUs, 0 for no limit", metavar="CPUS", reader=parse_nano_cpus),
    option("--limit-memory", "Limit memory, 0 for no limit", metavar="SIZE", reader=parse_memory_bytes),
    option("--limit-pids", "Limit processes and threads, 0 for no limit", metavar="N", reader=parse_pids),
    *HEALTH,
    *POLICIES,
    option("--reserve-cpu", "Reserve CPUs", metavar="CPUS", reader=parse_nano_cpus),
    option("--reserve-memory", "Reserve memory", metavar="SIZE", reader=parse_memory_bytes),
    flag("-d --detach", "Return immediately instead of waiting for the service to converge"),
    flag("-q --quiet", "Suppress progress output"),
)

CREATE: tuple[Parameter, ...] = (
    option("--name", "Service name", metavar="NAME", reader=check_service_name),
    MODE,
    option(
        "-e --env",
        "Set an environment variable; KEY alone copies it from your shell",
        metavar="KEY=VALUE",
        repeated=True,
        reader=parse_env,
    ),
    option("--env-file", "Read environment variables from a file", metavar="FILE", repeated=True),
    *CREATE_FILES,
    flag("-t --tty", "Give each task a terminal, for `attach`"),
    LABEL,
    CONTAINER_LABEL,
    option("--constraint", "Placement constraint", metavar="EXPR", repeated=True, reader=check_constraint),
    option("--placement-pref", "spread=node.labels.NAME", metavar="PREF", repeated=True, reader=parse_preference),
    PUBLISH,
    *COMMON,
)

UPDATE: tuple[Parameter, ...] = (
    ARGS,
    option("--image", "Image, or a process's version label", metavar="IMAGE"),
    option("--env-add", "Add or change a variable", metavar="KEY=VALUE", repeated=True, reader=parse_env),
    option("--env-rm", "Remove a variable", metavar="KEY", repeated=True),
    *UPDATE_FILES,
    option("--label-add", "Add or change a label", metavar="KEY=VALUE", repeated=True, reader=parse_label),
    option("--label-rm", "Remove a label", metavar="KEY", repeated=True),
    option(
        "--container-label-add", "Add or change a task label", metavar="KEY=VALUE", repeated=True, reader=parse_label
    ),
    option("--container-label-rm", "Remove a task label", metavar="KEY", repeated=True),
    option("--constraint-add", "Add a constraint", metavar="EXPR", repeated=True, reader=check_constraint),
    option("--constraint-rm", "Remove a constraint", metavar="EXPR", repeated=True),
    option("--placement-pref-add", "Add a preference", metavar="PREF", repeated=True, reader=parse_preference),
    option("--placement-pref-rm", "Remove a preference", metavar="PREF", repeated=True, reader=parse_preference),
    PUBLISH_ADD,
    PUBLISH_RM,
    flag("--force", "Replace every task even if nothing changed"),
    flag("--rollback", "Roll back to the previous spec, like service rollback"),
    flag("--with-registry-auth", "With --docker, send your registry login even without --image"),
    *COMMON,
)


# Docker's options that only the docker command has.
_CONTAINER_FLAGS = (
    "-u --cap-add --cap-drop --credential-spec --endpoint-mode --generic-resource --group --host --hostname --init "
    "--isolation --log-driver --log-opt --mount --read-only --sysctl --ulimit "
    "--user --dns --dns-option --dns-search --oom-score-adj --entrypoint --network "
    "--with-registry-auth --no-resolve-image"
)
# Those that `docker service update` has as a pair, such as `--mount-add` and `--mount-rm`.
_EDITABLE_CONTAINER_FLAGS = (
    "--cap --credential-spec --dns --dns-option --dns-search --generic-resource --group "
    "--host --mount --network --sysctl --ulimit"
)


def _add_and_rm_flags(names: str) -> Iterable[str]:
    return (f"{name}-{verb}" for name in names.split() for verb in ("add", "rm"))


FOREIGN: Mapping[str, str] = dict.fromkeys(
    (*_CONTAINER_FLAGS.split(), *_add_and_rm_flags(_EDITABLE_CONTAINER_FLAGS), "-t", "--tty"), USE_DOCKER_COMMAND
)

NO_INPUTS = ServiceInputs({})


def build_spec(
    arguments: Arguments,
    name: str,
    inputs: ServiceInputs = NO_INPUTS,
    warn: Callable[[str], None] = lambda text: None,
) -> Spec:
    """Build the spec for `service create`, passing warnings to `warn`. Raises WrongUsage or CommandFailed."""
    image = arguments.get_text("image")
    is_container = not arguments.get_texts("command")
    if is_container and not image:
        raise WrongUsage(
            "missing image or command; for a process, put it after --, "
            "for example: service create --name web -- sleep 1000"
        )
    if is_container and not is_image_reference(image):
        raise WrongUsage(f"invalid image {image!r}; to run a program on this machine, put it after --")
    if image and not is_container:
        warn(f"{name} runs as a process on this machine, and {image} is only its label; for a container, omit the --")
    args = arguments.get_texts("container_command" if is_container else "command")
    _check_command(args)
    spec = Spec(
        name=name,
        labels=dict(arguments.repeated(LABEL)),
        task_template=TaskSpec(
            container_spec=ContainerSpec(
                image=image,
                args=args,
                env=merge_env(
                    _env_from_files(arguments.get_texts("env_file"), inputs, warn),
                    _env_from_arguments(arguments.get_texts("env"), inputs),
                ),
                labels=dict(arguments.repeated(CONTAINER_LABEL)),
                tty=arguments.get_flag("tty"),
                stop_signal="" if is_container else ContainerSpec().stop_signal,  # empty means the image's
            ),
            runtime=Runtime.CONTAINER if is_container else Runtime.PROCESS,
        ),
        mode=new_service_mode(arguments),
    )
    spec = _with_common_options(spec, arguments)
    constraints = arguments.get_texts("constraint")
    preferences = arguments.get_texts("placement_pref")
    for warning in spelling_warnings(constraints):
        warn(warning)
    # A constraint keeps its spelling, because the docker command removes one only by its exact text.
    placement = attrs.evolve(spec.task_template.placement, constraints=constraints, preferences=preferences)
    spec = with_ports(spec, parse_ports(arguments.repeated(PUBLISH), is_container))
    template = attrs.evolve(spec.task_template, placement=placement)
    return _check_fixed_port(attrs.evolve(spec, task_template=with_image_label(template)))


def updated_spec(spec: Spec, arguments: Arguments, inputs: ServiceInputs = NO_INPUTS) -> Spec:
    """Apply the options of `service update` to `spec`. Raises WrongUsage."""
    container = spec.task_template.container_spec
    args = arguments.get_texts("command") or arguments.get(ARGS) or ()
    _check_command(args)
    new_container = attrs.evolve(
        container,
        args=args or container.args,
        image=arguments.get_text("image") or container.image,
        env=merge_env(
            _without_keys(container.env, arguments.get_texts("env_rm")),
            _env_from_arguments(arguments.get_texts("env_add"), inputs),
        ),
        labels=_edit_labels(container.labels, arguments, "container_label"),
    )
    placement = spec.task_template.placement
    placement = attrs.evolve(
        placement,
        constraints=_edited_constraints(placement.constraints, arguments),
        preferences=_edit_list(placement.preferences, arguments, "placement_pref"),
    )
    force_update = spec.task_template.force_update
    if arguments.get_flag("force"):
        force_update += 1
    template = attrs.evolve(
        spec.task_template, container_spec=new_container, placement=placement, force_update=force_update
    )
    new_spec = attrs.evolve(spec, labels=_edit_labels(spec.labels, arguments, "label"), task_template=template)
    new_spec = _with_common_options(new_spec, arguments)
    new_spec = with_ports(new_spec, edited_ports(spec, arguments))
    template = with_image_label(new_spec.task_template, before=spec.task_template)
    return _check_fixed_port(attrs.evolve(new_spec, task_template=template))


def scaled_spec(spec: Spec, replicas: int) -> Spec:
    return _check_fixed_port(_with_replicas(spec, replicas))


def _with_replicas(spec: Spec, replicas: int) -> Spec:
    if replicas_of(spec.mode) is None:
        raise CommandFailed(f"{spec.name}: scale can only be used with replicated mode; it runs one task on every node")
    return attrs.evolve(spec, mode=with_setting(spec.mode, "replicas", replicas))


def _check_fixed_port(spec: Spec) -> Spec:
    """Return the spec, or raise if its replicas would compete for one fixed port."""
    if why := why_limited_to_one_task(spec):
        raise CommandFailed(f"{spec.name}: {why}")
    return spec


def _with_common_options(spec: Spec, arguments: Arguments) -> Spec:
    replicas = arguments.get(REPLICAS)
    if replicas is not None:
        spec = _with_replicas(spec, replicas)
    template = spec.task_template
    container = _with_given_options(
        template.container_spec,
        arguments,
        dir="workdir",
        stop_signal="stop_signal",
        stop_grace_period_ns="stop_grace_period",
    )
    container = with_secret_options(with_health_options(container, arguments, template.is_container), arguments)
    restart = _with_given_options(
        template.restart_policy,
        arguments,
        condition="restart_condition",
        delay_ns="restart_delay",
        max_attempts="restart_max_attempts",
        window_ns="restart_window",
    )
    resources = attrs.evolve(
        template.resources,
        limits=_with_given_options(
            template.resources.limits, arguments, nano_cpus="limit_cpu", memory_bytes="limit_memory", pids="limit_pids"
        ),
        reservations=_with_given_options(
            template.resources.reservations, arguments, nano_cpus="reserve_cpu", memory_bytes="reserve_memory"
        ),
    )
    placement = _with_given_options(template.placement, arguments, max_replicas="replicas_max_per_node")
    template = attrs.evolve(
        template, container_spec=container, restart_policy=restart, resources=resources, placement=placement
    )
    spec = with_update_options(attrs.evolve(spec, task_template=template), arguments)
    return with_job_options(spec, arguments)


def _with_given_options(instance: Any, arguments: Arguments, **options: str) -> Any:
    """Copy `instance`, setting each field whose option was given. `options` maps field names to option names."""
    values = {field: arguments.by_name(name) for field, name in options.items()}
    changes = {field: value for field, value in values.items() if value is not None}
    return attrs.evolve(instance, **changes)


def _edited_constraints(constraints: Sequence[str], arguments: Arguments) -> tuple[str, ...]:
    for text in arguments.get_texts("constraint_rm"):
        if text not in constraints:  # one that is stored can be removed even if it is malformed
            _check_usage(check_constraint, text)
    return _edit_list(constraints, arguments, "constraint", lambda text: parse_constraint(text) or text)


def _edit_list(
    values: Sequence[str], arguments: Arguments, option_name: str, meaning: Callable[[str], object] = str
) -> tuple[str, ...]:
    """Apply the `-rm` and `-add` forms of an option. Two texts are equal if `meaning` returns the same for both."""
    removed = arguments.get_texts(f"{option_name}_rm")
    for value in removed:
        if meaning(value) not in map(meaning, values):
            raise CommandFailed(f"there is no {option_name.replace('_', ' ')} {value!r} to remove")
    new_values = [value for value in values if meaning(value) not in map(meaning, removed)]
    for value in arguments.get_texts(f"{option_name}_add"):
        if meaning(value) not in map(meaning, new_values):
            new_values.append(value)
    return tuple(new_values)


def _edit_labels(labels: Mapping[str, str], arguments: Arguments, option_name: str) -> dict[str, str]:
    """Add and remove labels. Removing a missing label is an error, as in `docker node update`."""
    removed = arguments.get_texts(f"{option_name}_rm")
    for key in removed:
        if key not in labels:
            raise CommandFailed(f"there is no label {key!r} to remove")
    remaining = {key: value for key, value in labels.items() if key not in removed}
    return remaining | dict(arguments.by_name(f"{option_name}_add") or ())


def _env_from_arguments(entries: Iterable[str], inputs: ServiceInputs) -> tuple[str, ...]:
    """Expand --env entries as Docker does: a bare KEY is copied from the caller's environment, or dropped if unset."""
    variables = []
    for entry in entries:
        if "=" in entry:
            variables.append(entry)
        elif (value := inputs.environment.get(entry)) is not None:
            if invalid_utf8_message(value):
                raise WrongUsage(f"the variable {entry} is not valid UTF-8")
            variables.append(f"{entry}={as_template(value)}")
    return tuple(variables)


def _env_from_files(names: Iterable[str], inputs: ServiceInputs, warn: Callable[[str], None]) -> tuple[str, ...]:
    entries: list[str] = []
    for name in names:
        try:
            text = inputs.read_file(name) if inputs.read_file else ""
            env_file = read_env_file(text, inputs.environment)
            if env_file.faults:
                raise ValueError(env_file.faults[0])
            for note in env_file.notes:
                warn(f"--env-file {name}: {note}")
            for key, value in env_file.variables.items():
                if invalid_utf8_message(value):
                    raise ValueError(f"{key} is not valid UTF-8; save the file as UTF-8")
                entries.append(parse_env(f"{key}={as_template(value)}"))
        except OSError as error:
            raise CommandFailed(f"cannot read --env-file {name}: {error.strerror}") from None
        except ValueError as error:
            raise WrongUsage(f"--env-file {name}: {error}") from None
    return tuple(entries)


def _without_keys(env: Iterable[str], keys: Sequence[str]) -> tuple[str, ...]:
    return tuple(entry for entry in env if entry.partition("=")[0] not in keys)


def _check_command(args: Sequence[str]) -> None:
    if args and not args[0]:
        raise WrongUsage("the command must name a program; its first argument is empty")
    for word in args:
        _check_usage(check_template, word)


def _check_usage(check: Callable[[str], object], text: str) -> None:
    try:
        check(text)
    except ValueError as error:
        raise WrongUsage(str(error)) from None
