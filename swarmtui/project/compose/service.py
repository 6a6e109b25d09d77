"""Parses one Compose service into a `ServiceSpec`.

Every key of the Compose specification is either applied or reported as ignored. Any other key is an error.
"""

from collections.abc import Callable, Mapping
from typing import Any

import attrs

from swarmtui.objects.file_labels import NO_DOT_ENV_LABEL
from swarmtui.objects.fixed_ports import why_limited_to_one_task
from swarmtui.objects.health import checks_task_port, needs_task_port
from swarmtui.objects.image_label import image_label
from swarmtui.objects.jobs import check_job
from swarmtui.objects.notations import check_container_signal, check_service_name, check_signal, merge_env
from swarmtui.objects.quantities import parse_duration_ns
from swarmtui.objects.secret_references import CONFIG, SECRET, reference_errors
from swarmtui.objects.specs import ContainerSpec, EndpointSpec, ServiceSpec, TaskSpec
from swarmtui.objects.states import MountType, Runtime
from swarmtui.objects.templates import VOLUME_VARIABLE_PREFIX, as_template, check_template, check_variable, volumes_in
from swarmtui.parsing.command_text import read_argv, read_container_argv, read_program
from swarmtui.parsing.env_file import read_env_file, read_raw_env_file
from swarmtui.parsing.tables import (
    FileTable,
    InvalidClusterFile,
    Problems,
    as_entries,
    as_pairs,
    as_scalar_text,
    describe_value,
    is_false,
)
from swarmtui.parsing.text_files import invalid_utf8_message
from swarmtui.project.compose.container_options import (
    skip_container_options,
    with_container_options,
    with_implied_dependencies,
)
from swarmtui.project.compose.depends_on import read_dependencies
from swarmtui.project.compose.deploy import read_placement, read_restart_policy, read_update_config
from swarmtui.project.compose.engine_values import as_list
from swarmtui.project.compose.healthcheck import read_health
from swarmtui.project.compose.ignored import unusable_steps_warning
from swarmtui.project.compose.keys import DEPLOY_KEYS, IGNORED_KEYS, MISPLACED_KEYS, SERVICE_KEYS
from swarmtui.project.compose.modes import read_mode
from swarmtui.project.compose.ports import read_ports
from swarmtui.project.compose.pre_start import UnusableSteps, read_steps
from swarmtui.project.compose.resources import read_resources
from swarmtui.project.compose.secrets import ValueSource, read_references, secret_variables
from swarmtui.project.compose.volumes import read_mounts

NO_ENTRYPOINT = ("",)  # tells the engine to ignore the image's entrypoint
RESERVED_VARIABLES = ("PORT", "PYTHONUNBUFFERED")
RESERVED_VARIABLE_PREFIX = "SWARMTUI_"

_NO_PORT_HINT = 'publish one with ports, or specify it: tcp = 5432, http = "http://localhost:9200/"'
ReadFile = Callable[[str], str]
"""Returns the text of a file, given its path relative to the project. Raises OSError."""


class MissingEnvFile(InvalidClusterFile):
    """Such files are seldom in Git, so the lack of one matters only to a command that needs its service's variables."""


@attrs.frozen
class ServiceInputs:
    """The variables, files, secrets and configs that a service may refer to.

    `for_all` is None unless an option such as `--env-file` replaces the project's `.env`. It then holds the variables
    that every process service receives instead. `notes` collects warnings, as an ordered set.
    """

    environment: Mapping[str, str]
    read_file: ReadFile | None = None
    for_all: Mapping[str, str] | None = None
    notes: dict[str, None] = attrs.field(factory=dict, eq=False)
    sources: tuple[ValueSource, ...] = ()


def read_service(name: str, value: object, path: str, inputs: ServiceInputs, problems: Problems) -> ServiceSpec:
    """Parse the service at `path` into a spec, adding errors to `problems`.

    Raises InvalidClusterFile if an invalid value has no default with which parsing could continue.
    """
    try:
        check_service_name(name)
    except ValueError as error:
        raise InvalidClusterFile(path, str(error)) from None
    table = FileTable(value, path, SERVICE_KEYS, problems, MISPLACED_KEYS, IGNORED_KEYS)
    deploy = table.table("deploy", DEPLOY_KEYS, ("endpoint_mode",))
    runtime = table.choice("runtime", Runtime, Runtime.PROCESS)
    is_container = runtime is Runtime.CONTAINER
    program = _read_container(name, table, inputs) if is_container else _read_process(table, inputs)
    task = TaskSpec(
        container_spec=_with_secrets_and_configs(program, table, inputs),
        resources=read_resources(table, deploy),
        restart_policy=read_restart_policy(table, deploy),
        placement=read_placement(deploy, lambda warning: inputs.notes.setdefault(f"{name}: {warning}")),
        runtime=runtime,
    )
    ports = read_ports(table, is_container)
    if checks_task_port(task.container_spec.healthcheck) and not needs_task_port(ports, task.container_spec):
        table.refuse("healthcheck", "checks the task's port, but the service has none", _NO_PORT_HINT)
    if not task.container_spec.image:
        task = attrs.evolve(task, container_spec=attrs.evolve(task.container_spec, image=image_label(task)))
    spec = ServiceSpec(
        name=name,
        labels=deploy.pairs("labels"),
        task_template=task,
        mode=read_mode(table, deploy),
        update_config=read_update_config(deploy, "update_config"),
        rollback_config=read_update_config(deploy, "rollback_config"),
        endpoint_spec=EndpointSpec(ports),
        depends_on=with_implied_dependencies(read_dependencies(table), task.container_spec),
    )
    if why := why_limited_to_one_task(spec):
        table.refuse("ports", why)
    try:
        check_job(spec)
    except ValueError as error:
        table.refuse("deploy", str(error))
    return spec


def _read_process(table: FileTable, inputs: ServiceInputs) -> ContainerSpec:
    """Read the spec of a service that runs as a process. Its `entrypoint` and `command` are joined into `args`."""
    no_args: tuple[str, ...] = ()
    args = table.read("entrypoint", read_program, no_args)
    read_command = read_argv if args else read_program
    args += table.read("command", read_command, no_args)
    if not args and "command" not in table and "entrypoint" not in table:
        table.refuse("command", "is missing", 'specify the program to run, such as ["python", "app.py"]')
    from_files = _as_env_entries(without_reserved_variables(read_env_files(table, inputs)))
    env = merge_env(from_files, _read_environment(table, inputs))
    process = ContainerSpec(image=table.text("image", ""), args=args, env=env)
    spec = _with_common_keys(table, process, is_container=False)
    named_volumes = tuple(
        mount for mount in spec.mounts if mount.type is MountType.VOLUME and mount.source and not mount.external
    )
    if named_volumes != spec.mounts:  # a process uses the machine's files directly, so other mounts are ignored
        table.problems.skipped.update(table.at(key) for key in ("volumes", "tmpfs") if key in table)
    # A process cannot mount a volume at its target. Unless it is told the volume's path, it will write elsewhere.
    if any(not mount.read_only for mount in named_volumes) and not _mentions_a_volume(spec):
        table.problems.skipped.add(table.at("volumes") + ".target")
    skip_container_options(table)
    if inputs.for_all is not None:
        spec = attrs.evolve(spec, labels={**spec.labels, NO_DOT_ENV_LABEL: "true"})
    return attrs.evolve(spec, mounts=named_volumes)


def written_entrypoint(tables: Mapping[str, Any], name: str) -> tuple[str, ...]:
    """Return the `entrypoint` of a process from a valid project's `tables`, or () if it has none."""
    table = FileTable(tables.get("services", {}).get(name, {}), name, SERVICE_KEYS, Problems())
    return table.read("entrypoint", read_program, tuple[str, ...]())


def _mentions_a_volume(spec: ContainerSpec) -> bool:
    return any(volumes_in(text) or VOLUME_VARIABLE_PREFIX in text for text in (*spec.args, *spec.env, spec.dir))


def _read_container(name: str, table: FileTable, inputs: ServiceInputs) -> ContainerSpec:
    """Read a container's spec. Unlike a process, it gets no `for_all` variables and needs no command."""
    if not table.text("image", ""):
        table.refuse("image", "is missing", 'a container needs an image, such as "redis:7"')
    from_files = read_env_files(table, attrs.evolve(inputs, for_all={}))
    unset = _unset_variable_names(table, inputs)  # as in Compose, a name without a value unsets the variable
    spec = ContainerSpec(
        image=table.text("image", ""),
        command=table.read("entrypoint", lambda value: read_container_argv(value) or NO_ENTRYPOINT, ()),
        stop_signal="",  # use the image's signal
        args=table.read("command", read_container_argv, ()),
        env=merge_env(_as_env_entries(from_files), unset, _read_environment(table, inputs)),
    )
    spec = _with_common_keys(table, spec, is_container=True)
    try:
        spec = attrs.evolve(spec, pre_start=read_steps(table.raw("pre_start", [])))
    except UnusableSteps as error:
        inputs.notes.setdefault(unusable_steps_warning(name, str(error)))
    return with_container_options(spec, table, inputs.read_file, inputs.environment)


def _with_common_keys(table: FileTable, spec: ContainerSpec, *, is_container: bool) -> ContainerSpec:
    """Return `spec` with the settings that processes and containers have in common."""
    directory = table.text("working_dir", "")
    texts = (
        ("command", spec.args, check_template),
        ("entrypoint", spec.command, check_template),
        ("environment", spec.env, check_variable),
        ("working_dir", (directory,), check_template),
    )
    for key, words, check in texts:
        for text in words:
            try:
                check(text)
            except ValueError as error:
                table.refuse(key, str(error))
    return attrs.evolve(
        spec,
        dir=directory,
        labels=table.pairs("labels"),
        stop_signal=table.read(
            "stop_signal", check_container_signal if is_container else check_signal, spec.stop_signal
        ),
        stop_grace_period_ns=table.read("stop_grace_period", parse_duration_ns, ContainerSpec().stop_grace_period_ns),
        healthcheck=read_health(table, is_container),
        user=table.read("user", as_scalar_text, ""),
        mounts=read_mounts(table),
        tty=table.flag("tty", False),
        open_stdin=table.flag("stdin_open", False),
    )


def _with_secrets_and_configs(spec: ContainerSpec, table: FileTable, inputs: ServiceInputs) -> ContainerSpec:
    secrets, configs = (read_references(table, kind, inputs.sources) for kind in (SECRET, CONFIG))
    spec = attrs.evolve(spec, secrets=secrets, configs=configs)
    for fault in reference_errors(spec):
        table.refuse("secrets" if secrets else "configs", fault)
    return spec


def _read_environment(table: FileTable, inputs: ServiceInputs) -> tuple[str, ...]:
    """Read `environment` as `KEY=value` entries. A bare `KEY` takes its value from the shell, or is dropped."""
    value = table.raw("environment", {})
    if isinstance(value, list):
        entries: list[str] = table.read("environment", as_entries, [])
        entries_with_value = (entry for entry in entries if "=" in entry or entry in inputs.environment)
        filled = [entry if "=" in entry else f"{entry}={inputs.environment[entry]}" for entry in entries_with_value]
    else:
        filled = [f"{key}={text}" for key, text in table.pairs("environment").items()]
    for entry in filled:
        key = entry.partition("=")[0]
        if not key:
            table.refuse("environment", "has an entry without a name", "expected KEY=value")
        elif "\0" in entry:
            table.refuse("environment", f"{key!r} contains a NUL character")
    return tuple(filled)


def _unset_variable_names(table: FileTable, inputs: ServiceInputs) -> list[str]:
    """Return the names in `environment` that have no value, either in the file or in the shell."""
    if not isinstance(table.raw("environment"), list):
        return []
    entries: list[str] = table.read("environment", as_entries, [])
    return [entry for entry in entries if entry and "=" not in entry and entry not in inputs.environment]


def _as_env_entries(variables: Mapping[str, str]) -> tuple[str, ...]:
    return tuple(f"{key}={as_template(text)}" for key, text in variables.items())


def read_env_files(table: FileTable, inputs: ServiceInputs) -> dict[str, str]:
    """Read a service's env files. As in Compose, a value may refer to its `environment` and to earlier files."""
    value = table.raw("env_file", [])
    variables = dict(inputs.for_all or {})
    service_environment = as_pairs(list(_read_environment(table, inputs))) if value else {}
    inputs = attrs.evolve(inputs, environment={**service_environment, **inputs.environment})
    for item in as_list(value):
        options = item if isinstance(item, dict) else {"path": item}
        name = options.get("path")
        is_optional = is_false(options.get("required"))
        try:
            syntax = options.get("format")
            variables |= _load_env_file(name, syntax, inputs, variables)
        except OSError as error:
            message = f"{name!r} cannot be read: {error.strerror or error}"
            if not isinstance(error, FileNotFoundError):
                table.refuse("env_file", message)
            elif not is_optional:
                table.problems.errors.append(MissingEnvFile(table.at("env_file"), message))
        except ValueError as error:
            table.refuse("env_file", str(error))
    secret_names = secret_variables(inputs.sources)  # must not enter a spec, which clients can read
    return {key: text for key, text in variables.items() if key not in secret_names}


def _load_env_file(name: object, syntax: object, inputs: ServiceInputs, earlier: Mapping[str, str]) -> dict[str, str]:
    """Read one env file. `syntax` is its `format`, and `earlier` holds the variables of the files before it."""
    if not isinstance(name, str):
        raise ValueError(f"must be a file name or a list of file names, not {describe_value(name)}")
    if inputs.read_file is None:
        raise ValueError(f"{name!r} cannot be read here")
    if syntax not in (None, "", "raw"):
        raise ValueError(f"unknown format {describe_value(syntax)}: expected raw")
    text = inputs.read_file(name)
    shell = inputs.environment
    env_file = read_raw_env_file(text, shell) if syntax else read_env_file(text, shell, earlier)
    if env_file.faults:
        raise ValueError(f"{name!r}: {'; '.join(env_file.faults)}")
    for key, text in env_file.variables.items():
        if invalid_utf8_message(text):
            raise ValueError(f"{name!r}: {key} contains invalid UTF-8; save the file as UTF-8")
    inputs.notes.update(dict.fromkeys(f"{name}: {note}" for note in env_file.notes))
    return env_file.variables


def without_reserved_variables(variables: dict[str, str]) -> dict[str, str]:
    """Drop the variables that swarmtui sets for each task, because an env file may not override them."""
    reserved = {key for key in variables if key in RESERVED_VARIABLES or key.startswith(RESERVED_VARIABLE_PREFIX)}
    return {key: value for key, value in variables.items() if key not in reserved}
