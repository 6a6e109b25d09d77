"""One service as a Compose file writes it, read into a `ServiceSpec`.

The keys are those of the Compose specification that mean something for a local process. Those that do not are skipped and
named; a key that Compose does not know is refused.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping
from typing import Any

import attrs

from swarmtui.objects.containers import (
    NO_ENTRYPOINT,
    parse_container_port,
    read_container_port,
    read_mounts,
    read_words,
)
from swarmtui.objects.dependencies import read_dependencies
from swarmtui.objects.fixed_ports import why_one_task
from swarmtui.objects.health import has_own_port, needs_own_port, read_health
from swarmtui.objects.jobs import check_job
from swarmtui.objects.notations import (
    check_constraint,
    check_service_name,
    check_signal,
    check_spread,
    image_label,
    merge_env,
    parse_port,
    without_own_variables,
)
from swarmtui.objects.quantities import parse_duration_ns
from swarmtui.objects.secret_references import CONFIG, SECRET, reference_faults
from swarmtui.objects.specs import (
    PORT_MAX,
    REPLICAS_MAX,
    ContainerSpec,
    EndpointSpec,
    Placement,
    PortConfig,
    RestartPolicy,
    ServiceSpec,
    TaskSpec,
    UpdateConfig,
)
from swarmtui.objects.states import FailureAction, MountType, RestartCondition, Runtime, UpdateOrder
from swarmtui.objects.templates import as_template, check_template
from swarmtui.parsing.command_text import read_argv, read_program
from swarmtui.parsing.env_file import read_env_file
from swarmtui.parsing.tables import (
    InvalidClusterFile,
    Problems,
    Table,
    as_entries,
    as_integer,
    as_scalar_text,
    as_text,
    shown,
)
from swarmtui.parsing.text_files import foreign_byte
from swarmtui.project.compose.keys import DEPLOY_KEYS, MEANINGLESS, NOT_HERE, SERVICE_KEYS, UPDATE_KEYS
from swarmtui.project.compose.modes import read_mode
from swarmtui.project.compose.resources import read_resources
from swarmtui.project.compose.secrets import ValueSource, read_references, secret_variables

ATTEMPTS_MAX = 2**31 - 1

_WHICH_PORT = 'publish one with ports, or name it: tcp = 5432, http = "http://localhost:9200/"'
ReadFile = Callable[[str], str]
"""Gives the text of a file named beside the cluster file; raises OSError."""


@attrs.frozen
class Surroundings:
    """What a service's file may refer to: variables, and files beside it. `for_all` are variables that every service is given.
    `notes` gathers warnings about these, each once."""

    environment: Mapping[str, str]
    read_file: ReadFile | None = None
    for_all: Mapping[str, str] = {}
    notes: dict[str, None] = attrs.field(factory=dict, eq=False)
    sources: tuple[ValueSource, ...] = ()  # the file's secrets and configs


def read_service(name: str, value: object, path: str, surroundings: Surroundings, problems: Problems) -> ServiceSpec:
    """`[services.NAME]` at `path` as a spec, what is wrong with it added to `problems`; raises InvalidClusterFile where nothing can
    be read in the place of a value."""
    try:
        check_service_name(name)
    except ValueError as error:
        raise InvalidClusterFile(path, str(error)) from None
    table = Table(value, path, SERVICE_KEYS, problems, NOT_HERE, MEANINGLESS)
    deploy = table.table("deploy", DEPLOY_KEYS, ("endpoint_mode",))
    runtime = table.choice("runtime", Runtime, Runtime.PROCESS)
    is_container = runtime is Runtime.CONTAINER
    program = _container(table, surroundings) if is_container else _process(table, surroundings)
    task = TaskSpec(
        container_spec=_with_files(program, table, surroundings),
        resources=read_resources(table, deploy),
        restart_policy=_restart_policy(table, deploy),
        placement=_placement(deploy),
        runtime=runtime,
    )
    ports = _ports(table, is_container)
    if needs_own_port(task.container_spec.healthcheck) and not has_own_port(ports, task.container_spec):
        table.refuse("healthcheck", "asks at the task's port, and the service has none", _WHICH_PORT)
    if not task.container_spec.image:
        task = attrs.evolve(task, container_spec=attrs.evolve(task.container_spec, image=image_label(task)))
    spec = ServiceSpec(
        name=name,
        labels=deploy.pairs("labels"),
        task_template=task,
        mode=read_mode(table, deploy),
        update_config=_update_config(deploy, "update_config"),
        rollback_config=_update_config(deploy, "rollback_config"),
        endpoint_spec=EndpointSpec(ports),
        depends_on=read_dependencies(table),
    )
    if why := why_one_task(spec):
        table.refuse("ports", why)
    try:
        check_job(spec)
    except ValueError as error:
        table.refuse("deploy", str(error))
    return spec


# ------------------------------------------------------------------------------------------------------- the program


def _process(table: Table, surroundings: Surroundings) -> ContainerSpec:
    none: tuple[str, ...] = ()
    args = table.read("entrypoint", read_program, none)
    args += table.read("command", read_argv if args else read_program, none)
    if not args and "command" not in table and "entrypoint" not in table:
        table.refuse("command", "is missing", 'write the program to run, such as ["python", "app.py"]')
    env = merge_env(
        _entries(without_own_variables(read_env_files(table, surroundings))), _environment(table, surroundings)
    )
    spec = _common(table, ContainerSpec(image=table.text("image", ""), args=args, env=env), is_container=False)
    named = tuple(one for one in spec.mounts if one.type is MountType.VOLUME and one.source and not one.external)
    if named != spec.mounts:  # a process sees the machine's files where they are
        table.problems.skipped.update(key for key in ("volumes", "tmpfs") if key in table)
    return attrs.evolve(spec, mounts=named)


def _container(table: Table, surroundings: Surroundings) -> ContainerSpec:
    """Its variables are those that it names alone, its command the image's unless it says another one."""
    if not table.text("image", ""):
        table.refuse("image", "is missing", 'a container is made of one, such as "redis:7"')
    named = attrs.evolve(surroundings, for_all={})
    spec = ContainerSpec(
        image=table.text("image", ""),
        command=table.read("entrypoint", lambda value: read_words(value) or NO_ENTRYPOINT, ()),
        stop_signal="",  # the image's
        args=table.read("command", read_words, ()),
        env=merge_env(_entries(read_env_files(table, named)), _environment(table, surroundings)),
    )
    return _common(table, spec, is_container=True)


def _common(table: Table, spec: ContainerSpec, *, is_container: bool) -> ContainerSpec:
    directory = table.text("working_dir", "")
    texts = (
        ("command", spec.args),
        ("entrypoint", spec.command),
        ("environment", spec.env),
        ("working_dir", (directory,)),
    )
    for key, words in texts:
        for text in words:
            try:
                check_template(text)
            except ValueError as error:
                table.refuse(key, str(error))
    return attrs.evolve(
        spec,
        dir=directory,
        labels=table.pairs("labels"),
        stop_signal=table.read("stop_signal", check_signal, spec.stop_signal),
        stop_grace_period_ns=table.read("stop_grace_period", parse_duration_ns, ContainerSpec().stop_grace_period_ns),
        healthcheck=read_health(table, is_container),
        user=table.read("user", as_scalar_text, ""),
        mounts=read_mounts(table),
        tty=table.flag("tty", False),
        open_stdin=table.flag("stdin_open", False),
    )


def _with_files(spec: ContainerSpec, table: Table, surroundings: Surroundings) -> ContainerSpec:
    secrets, configs = (read_references(table, kind, surroundings.sources) for kind in (SECRET, CONFIG))
    spec = attrs.evolve(spec, secrets=secrets, configs=configs)
    for fault in reference_faults(spec):
        table.refuse("secrets" if secrets else "configs", fault)
    return spec


def _environment(table: Table, surroundings: Surroundings) -> tuple[str, ...]:
    """`{KEY = value}` or `["KEY=value", "KEY"]`; the bare name takes the value it has here, if it has one."""
    value = table.raw("environment", {})
    if isinstance(value, list):
        entries: list[str] = table.read("environment", as_entries, [])
        filled = [
            entry if "=" in entry else f"{entry}={surroundings.environment[entry]}"
            for entry in entries
            if "=" in entry or entry in surroundings.environment
        ]
    else:
        filled = [f"{key}={text}" for key, text in table.pairs("environment").items()]
    for entry in filled:
        key = entry.partition("=")[0]
        if not key:
            table.refuse("environment", "has an entry without a name", "write KEY=value")
        elif "\0" in entry:
            table.refuse("environment", f"{key!r} holds a zero byte")
    return tuple(filled)


def _entries(variables: Mapping[str, str]) -> tuple[str, ...]:
    return tuple(f"{key}={as_template(text)}" for key, text in variables.items())


def read_env_files(table: Table, surroundings: Surroundings) -> dict[str, str]:
    value = table.raw("env_file", [])
    variables = dict(surroundings.for_all)
    for item in value if isinstance(value, list) else [value]:
        name, may_lack = (item.get("path"), item.get("required") is False) if isinstance(item, dict) else (item, False)
        try:
            variables |= _env_file(name, surroundings)
        except OSError as error:
            if not (may_lack and isinstance(error, FileNotFoundError)):
                table.refuse("env_file", f"{name!r} cannot be read: {error.strerror or error}")
        except ValueError as error:
            table.refuse("env_file", str(error))
    secret = secret_variables(surroundings.sources)  # a spec is stored as it is
    return {key: text for key, text in variables.items() if key not in secret}


def _env_file(name: object, surroundings: Surroundings) -> dict[str, str]:
    if not isinstance(name, str):
        raise ValueError(f"must be a file's name or a list of them, not {shown(name)}")
    if surroundings.read_file is None:
        raise ValueError(f"{name!r} cannot be read here")
    read = read_env_file(surroundings.read_file(name), surroundings.environment)
    if read.faults:
        raise ValueError(f"{name!r}: {'; '.join(read.faults)}")
    for key, text in read.variables.items():
        if foreign_byte(text):
            raise ValueError(f"{name!r}: {key} holds a byte that is no UTF-8; save the file as UTF-8")
    surroundings.notes.update(dict.fromkeys(f"{name}: {note}" for note in read.notes))
    return read.variables


# --------------------------------------------------------------------------------------------------- how it is deployed


def _restart_policy(service: Table, deploy: Table) -> RestartPolicy:
    """`deploy.restart_policy` says all that `restart` can, and stands above it."""
    plain = service.read("restart", read_restart, RestartPolicy())
    if "restart_policy" not in deploy:
        return plain
    table = deploy.table("restart_policy", ("condition", "delay", "max_attempts", "window"))
    return RestartPolicy(
        condition=table.choice("condition", RestartCondition, RestartCondition.ANY),
        delay_ns=table.read("delay", parse_duration_ns, None),
        max_attempts=table.integer("max_attempts", 0, high=ATTEMPTS_MAX),
        window_ns=table.read("window", parse_duration_ns, 0),
    )


_RESTARTS = {
    "no": RestartCondition.NONE,
    "always": RestartCondition.ANY,
    "unless-stopped": RestartCondition.ANY,
    "on-failure": RestartCondition.ON_FAILURE,
}


def read_restart(value: Any) -> RestartPolicy:
    """Compose's short form; `on-failure:3` gives up after three."""
    word, colon, attempts = ("no" if value is False else str(value)).strip().lower().partition(":")
    if word not in _RESTARTS or (colon and (word != "on-failure" or not attempts.isdecimal())):
        raise ValueError(f"must be one of {', '.join(_RESTARTS)} or on-failure:3, not {shown(value)}")
    return RestartPolicy(_RESTARTS[word], max_attempts=as_integer(attempts or 0, 0, ATTEMPTS_MAX))


def _placement(deploy: Table) -> Placement:
    table = deploy.table("placement", ("constraints", "preferences", "max_replicas_per_node"))
    return Placement(
        constraints=table.read("constraints", _constraints, ()),
        preferences=table.read("preferences", _preferences, ()),
        max_replicas=table.integer("max_replicas_per_node", 0, high=REPLICAS_MAX),
    )


def _constraints(value: Any) -> tuple[str, ...]:
    if not isinstance(value, list):
        raise ValueError(f'must be a list such as ["node.labels.zone != c"], not {shown(value)}')
    return tuple(check_constraint(as_text(item)) for item in value)


def _preferences(value: Any) -> tuple[str, ...]:
    if not isinstance(value, list) or not all(isinstance(item, dict) and set(item) == {"spread"} for item in value):
        raise ValueError(f'must be a list such as [{{ spread = "node.labels.zone" }}], not {shown(value)}')
    return tuple(check_spread(as_text(item["spread"])) for item in value)


def _update_config(deploy: Table, key: str) -> UpdateConfig:
    table, default = deploy.table(key, UPDATE_KEYS), UpdateConfig()
    action = table.choice("failure_action", FailureAction, default.failure_action)
    if key == "rollback_config" and action is FailureAction.ROLLBACK:
        table.refuse("failure_action", "must be pause or continue: a rollback is not rolled back")
    return UpdateConfig(
        parallelism=table.integer("parallelism", default.parallelism, high=REPLICAS_MAX),
        delay_ns=table.read("delay", parse_duration_ns, default.delay_ns),
        failure_action=action,
        monitor_ns=table.read("monitor", parse_duration_ns, default.monitor_ns),
        max_failure_ratio=table.read("max_failure_ratio", _ratio, default.max_failure_ratio),
        order=table.choice("order", UpdateOrder, default.order),
    )


def _ratio(value: Any) -> float:
    try:
        ratio = -1.0 if isinstance(value, bool) else float(value)
    except (TypeError, ValueError):
        ratio = -1.0
    if not 0 <= ratio <= 1:
        raise ValueError(f"must be a number from 0 to 1, not {shown(value)}")
    return ratio


def _ports(table: Table, is_container: bool) -> tuple[PortConfig, ...]:
    value = table.raw("ports", [])
    if not isinstance(value, list):
        value = [value]  # one port is a list of one
    ports: list[PortConfig] = []
    for position, item in enumerate(value):
        path = table.at("ports") + (f"[{position}]" if len(value) > 1 or isinstance(item, dict) else "")
        with table.problems.collecting():
            if isinstance(item, dict):
                ports.append((read_container_port if is_container else _long_port)(item, path, table.problems))
            else:
                ports.append(_short_port(item, path, parse_container_port if is_container else parse_port))
    published = [(port.published_port, port.protocol) for port in ports]
    for port, _ in sorted({port for port in published if published.count(port) > 1}):
        table.refuse("ports", f"port {port} is published twice")
    return tuple(ports)


def _short_port(value: Any, path: str, parse: Callable[[Any], PortConfig]) -> PortConfig:
    try:
        return parse(value)
    except ValueError as error:
        raise InvalidClusterFile(path, str(error)) from None


def _long_port(value: object, path: str, problems: Problems) -> PortConfig:
    """Compose's long form: `{ published = 8080, target = 80 }`."""
    table = Table(
        value, path, ("published", "target", "protocol", "mode", "name", "app_protocol"), problems, skipped=("host_ip",)
    )
    published = table.integer("published", low=1, high=PORT_MAX)
    target = 0 if table.raw("target", "auto") == "auto" else table.integer("target", low=1, high=PORT_MAX)
    if table.text("protocol", "tcp") != "tcp":
        table.refuse("protocol", "only tcp can be published")
    return PortConfig(published, target)
