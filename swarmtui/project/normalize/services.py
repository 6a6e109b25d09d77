"""Rewrites a project's merged services into `cluster.toml` form.

It selects the services by profile, collects the images to build, and writes out the Compose defaults that differ from
cluster.toml's: a service is not restarted, and the port `8000` is the one on which the program itself listens.
"""

import re
from collections.abc import Collection, Mapping
from contextlib import suppress
from typing import Any

from msgspec import Struct

from swarmtui.objects.compose_containers import COMPOSE_LABEL, NAME_LABEL
from swarmtui.objects.service_calls import UDP_PORTS_LABEL
from swarmtui.objects.states import Runtime
from swarmtui.parsing.command_text import TASK_PORT
from swarmtui.parsing.located import Located
from swarmtui.parsing.merging import EXTENSION_KEY, SERVICE, as_table, merged
from swarmtui.parsing.tables import as_scalar_text, is_false
from swarmtui.project.compose.build import Build, default_image, read_build
from swarmtui.project.compose.ports import normalize_ports, udp_targets, without_replaced_ports
from swarmtui.project.loader import ProjectReader, is_cluster_file
from swarmtui.project.normalize.containers import (
    as_items,
    normalize_mounts,
    normalize_networks,
    volume_keys_needing_engine,
    with_name_aliases,
)
from swarmtui.project.normalize.default_platform import default_platform, with_default_platform
from swarmtui.project.normalize.literals import preserve_literals
from swarmtui.project.normalize.providers import is_only_provided, without_dependencies_on

ALL_PROFILES = "*"

_OWN_CHECKS = ("http", "tcp", "output")
_CONTAINER_KEYS = ("image", "build", "runtime")
_ESCAPED_PORT = re.compile(r"(?<!\$)\$\$(?=PORT\b|\{PORT\})")
_COMMANDS = ("command", "entrypoint")
_UNSET_IF_EMPTY = ("restart", "stop_signal")
_OLDER_INITIAL_SYNC = "x-initialsync"  # the loader has made the keys lower case


class MovedServices(Struct, frozen=True):
    """The services whose container `x-swarmtui` has replaced with a process, by what that container came from."""

    from_build: frozenset[str] = frozenset()
    from_image: frozenset[str] = frozenset()


class ProjectServices(Struct, frozen=True):
    """The active services (`table`), the names of the `inactive` ones, and the images to build first."""

    table: Located | None = None
    inactive: tuple[str, ...] = ()
    builds: Mapping[str, Build] = {}
    profiles: frozenset[str] = frozenset()  # every profile that a service names
    provided: tuple[str, ...] = ()  # left out, because only a provider would create them
    moved: MovedServices = MovedServices()

    @property
    def names(self) -> tuple[str, ...]:
        return tuple(self.table.table()) if self.table is not None else ()


def normalize_services(
    root: Located,
    project: str,
    profiles: Collection[str],
    named: Collection[str],
    reader: ProjectReader,
    is_stack: bool,
) -> ProjectServices:
    """Normalize the services of the active `profiles`. Each service in `named` activates its own profiles too.

    `project` is used to name built images. As in Docker, the services of a stack restart by default.
    """
    services = root.get("services")
    if services is None or not isinstance(services.value, dict):
        return ProjectServices(services)
    profiles = {*profiles, *(profile for name in named for profile in _service_profiles(services.get(name)))}
    table: dict[str, Located] = {}
    inactive: list[str] = []
    provided: list[str] = []
    builds: dict[str, Build] = {}
    for name, service in services.table().items():
        if not isinstance(service.value, dict):
            table[name] = service if service.value is not None else service.with_value({})  # validated later
            continue
        if not is_in_active_profile(service, profiles):
            inactive.append(name)
            continue
        service = _merge_x_swarmtui(service.without("profiles"))
        service = service.without(*(key for key, item in service.table().items() if item.value is None))
        service = without_empty_settings(service)
        if is_only_provided(service):
            provided.append(name)
            continue
        service = with_default_platform(service, default_platform(reader.environment, is_stack=is_stack))
        if not is_cluster_file(service.source):
            if service.get("build"):
                image = service.get("image")
                image_name = str(image.value) if image is not None else default_image(project, name)
                builds[name] = read_build(service, f"services.{name}.build", image_name, reader, root, project)
                service = service.without("build").with_entries(image=image_name)
            if not is_stack:
                service = with_compose_label(service)
            service = _with_runtime(service)
            if is_stack and not service.get("restart"):
                service = service.with_entries(restart="always")
        table[name] = _to_cluster_file_form(service, f"services.{name}", root, reader)
    table = {name: without_dependencies_on(service, provided) for name, service in table.items()}
    for name, service in table.items():
        if depends_on := service.get("depends_on"):
            _refuse_inactive_dependencies(depends_on, name, services, inactive, reader)
    all_profiles = frozenset(profile for service in services.table().values() for profile in _service_profiles(service))
    moved = _find_moved(services.table(), table)
    return ProjectServices(services.with_value(table), tuple(inactive), builds, all_profiles, tuple(provided), moved)


def _find_moved(written: Mapping[str, Located], normalized: Mapping[str, Located]) -> MovedServices:
    processes = [name for name, service in normalized.items() if service.get("image") is None]
    from_build = frozenset(name for name in processes if written[name].get("build") is not None)
    from_image = frozenset(name for name in processes if written[name].get("image") is not None)
    return MovedServices(from_build, from_image - from_build)


def with_relative_source_paths(root: Located) -> Located:
    """Make the file paths of secrets and configs relative to the project's directory."""
    for key in ("secrets", "configs"):
        sources = root.get(key)
        if not sources or not sources.table():
            continue
        new_sources = dict(sources.table())
        for name, source in sources.table().items():
            if path := source.get("file"):
                new_sources[name] = source.with_entries(file=_relative_to_project(path))
        root = root.with_entries(**{key: sources.with_value(new_sources)})
    return root


def _refuse_inactive_dependencies(
    depends_on: Located, name: str, services: Located, inactive: Collection[str], reader: ProjectReader
) -> None:
    for dependency, options in as_table(depends_on, "depends_on").table().items():
        required = options.get("required")
        if dependency in inactive and (required is None or not is_false(required.value)):
            profile = _service_profiles(services.get(dependency))[0]
            problem = f"{dependency} belongs to an inactive profile"
            reader.refuse(depends_on, f"services.{name}.depends_on", problem, f"use --profile {profile}")


def is_in_active_profile(service: Located, profiles: Collection[str]) -> bool:
    service_profiles = _service_profiles(service)
    return not service_profiles or any(profile in profiles for profile in (ALL_PROFILES, *service_profiles))


def _service_profiles(service: Located | None) -> list[str]:
    """Return a service's profiles. A service without any is always active."""
    profiles = service.get("profiles") if service is not None else None
    if profiles is None or profiles.value is None:
        return []
    names = profiles.plain() if isinstance(profiles.value, list) else [profiles.value]
    return [str(name) for name in names]


def _merge_x_swarmtui(service: Located) -> Located:
    """Merge a service's `x-swarmtui` table into it. A command there replaces the container with a process."""
    extension = service.get(EXTENSION_KEY)
    if extension is None or not extension.table():
        return service
    if any(key in extension.table() for key in _COMMANDS):
        service = service.without(*_COMMANDS, "working_dir")
        if not is_cluster_file(service.source):
            service = service.without(*_CONTAINER_KEYS)
    check = service.get("healthcheck")
    later_check = extension.get("healthcheck")
    if check is not None and later_check is not None and any(key in later_check.table() for key in _OWN_CHECKS):
        service = service.with_value({**service.table(), "healthcheck": check.without("test")})  # it is for Compose
    ports = service.get("ports")
    later_ports = extension.get("ports")
    if (ports or later_ports) and not is_cluster_file(service.source):
        extension = extension.with_entries(**{key: _with_port_unescaped(extension.get(key)) for key in _COMMANDS})
    if ports is not None and later_ports is not None and isinstance(ports.value, list):
        is_container = any(key in service.table() or key in extension.table() for key in _CONTAINER_KEYS)
        kept_ports = without_replaced_ports(ports, later_ports, is_container=is_container)
        service = service.with_value({**service.table(), "ports": kept_ports})
    return merged(service.without(EXTENSION_KEY), extension, SERVICE)


def _with_port_unescaped(command: Located | None) -> Located | None:
    """Let `$$PORT` mean the task's port. Compose warns of an unset `$PORT`, even in a table that it ignores."""
    if command is None or not isinstance(command.value, str | list):
        return command
    if isinstance(command.value, list):
        return command.with_value([_with_port_unescaped(word) for word in command.value])
    return command.with_value(_ESCAPED_PORT.sub("$", command.value))


def without_empty_settings(service: Located) -> Located:
    """Drop the keys whose empty value means the default, as in Compose. `${RESTART:-}` gives such a value."""
    empty = [key for key, item in service.table().items() if key in _UNSET_IF_EMPTY and item.value == ""]
    return service.without(*empty)


def _with_runtime(service: Located) -> Located:
    """Mark a service with an image as a container, and rename Compose's own `runtime` key to `oci_runtime`."""
    service = service.without("runtime").with_entries(oci_runtime=service.get("runtime"))
    return with_name_aliases(service).with_entries(runtime=Runtime.CONTAINER.value) if service.get("image") else service


def _to_cluster_file_form(service: Located, key: str, root: Located, reader: ProjectReader) -> Located:
    """Return a service with its commands interpolated, its paths relative to the project and its defaults explicit."""
    changed: dict[str, Any] = {}
    runtime = service.get("runtime")
    is_container = runtime is not None and runtime.value == Runtime.CONTAINER
    has_port = bool(service.get("ports")) and not is_container
    service = interpolate_service(service, key, reader, has_port=has_port)
    if environment := service.get("environment"):
        port = environment.get("PORT")
        if port and port.source.is_procfile and _has_auto_port(service):
            environment = environment.without("PORT")  # a fixed PORT would override the task's own port
        # Only an image or an env file can set a variable that a name without a value would unset.
        may_unset = is_container or bool(service.get("env_file"))
        changed["environment"] = _fill_valueless_variables(environment, reader.environment, may_unset=may_unset)
    if develop := service.get("develop"):
        watch = develop.get("watch")
        if watch and isinstance(watch.value, list):
            relative_rules = [_relative_to_project(_with_initial_sync(rule)) for rule in watch.value]
            changed["develop"] = develop.with_entries(watch=watch.with_value(relative_rules))
    if not is_container:
        for ignored in volume_keys_needing_engine(service, root):
            reader.record_ignored_key(f"{key}.volumes.{ignored}")
    if is_container:
        changed["volumes"] = normalize_mounts(service, root)
        changed["networks"] = normalize_networks(service)
    elif directory := service.get("working_dir"):
        changed["working_dir"] = _relative_to_project(directory)
    elif service.source.directory:
        changed["working_dir"] = service.source.directory
    if not is_cluster_file(service.source):
        if ports := service.get("ports"):
            changed["ports"] = ports.with_value(normalize_ports(ports, f"{key}.ports", is_container, reader))
            if not is_container:
                changed["labels"] = _labels_with_udp_ports(service, ports)
        if "restart" not in service.table() and not (service.get("deploy") or service).get("restart_policy"):
            changed["restart"] = "no"
        return preserve_literals(service.with_entries(**changed), is_container=is_container)
    return service.with_entries(**changed)


def _labels_with_udp_ports(process: Located, ports: Located) -> Located | None:
    """Record the UDP ports that `normalize_ports` drops, because other processes reach it there."""
    numbers = udp_targets(ports)
    labels = as_table(process.get("labels") or process.with_value({}), "labels")
    if not numbers or not isinstance(labels.value, dict | None):  # invalid labels are rejected later
        return None
    return labels.with_entries(**{UDP_PORTS_LABEL: " ".join(numbers)})


def _with_initial_sync(rule: Located) -> Located:
    """Rename a watch rule's `x-initialSync` to `initial_sync`. As in Compose, either can turn it on."""
    older = rule.get(_OLDER_INITIAL_SYNC)
    if older is None or is_false(older.value):
        return rule
    return rule.without(_OLDER_INITIAL_SYNC).with_entries(initial_sync=older)


def _has_auto_port(service: Located) -> bool:
    """Whether the service has a port whose target is `auto`, so that each task listens on its own $PORT."""
    ports = (item.plain() for item in as_items(service.get("ports")))
    return any(
        port.get("target", "auto") == "auto" if isinstance(port, dict) else ":auto" in str(port) for port in ports
    )


def interpolate_service(service: Located, key: str, reader: ProjectReader, *, has_port: bool) -> Located:
    """Interpolate the service's commands, and make its env and label files relative to the project's directory.

    With `has_port`, `$PORT` in a command becomes the task's own port.
    """
    changed: dict[str, Any] = {}
    for name in _COMMANDS:
        if command := service.get(name):
            changed[name] = _interpolate_command(command, f"{key}.{name}", has_port, reader)
    health = service.get("healthcheck")
    test = health.get("test") if health else None
    if health and test:
        test = _interpolate_command(test, f"{key}.healthcheck.test", has_port, reader)
        changed["healthcheck"] = health.with_entries(test=test)
    for name in ("env_file", "label_file"):
        if files := service.get(name):
            items = files.value if isinstance(files.value, list) else [files]
            changed[name] = files.with_value([_relative_to_project(item) for item in items])
    return service.with_entries(**changed)


def _interpolate_command(command: Located, key: str, has_port: bool, reader: ProjectReader) -> Located:
    """Interpolate a command. If the service has a port, `$PORT` becomes the task's own port."""
    environment = command.source.environment
    if has_port:
        environment = {**environment, "PORT": TASK_PORT}
    if isinstance(command.value, list):
        return command.with_value([reader.interpolate_value(word, key, environment) for word in command.value])
    return reader.interpolate_value(command, key, environment)


def _fill_valueless_variables(environment: Located, shell: Mapping[str, str], *, may_unset: bool) -> Located:
    """Fill in variables that have no value from the environment of the file that declares them.

    With `may_unset`, a variable that still has no value is kept as a bare name, which unsets the value from the image
    or an env file.
    """
    if isinstance(environment.value, list):
        return environment.with_value([_fill_from_include_env(entry, shell) for entry in environment.value])
    if not isinstance(environment.value, dict):
        return environment
    table = {
        name: item.with_value(item.source.environment.get(name)) if item.value is None else item
        for name, item in environment.table().items()
    }
    if may_unset and any(item.value is None for item in table.values()):
        with suppress(ValueError):  # reported when the table is read
            # Use the list form: only it can hold a name without a value, which unsets the variable.
            return environment.with_value([_as_entry(name, item) for name, item in table.items()])
    return environment.with_value(table)


def _fill_from_include_env(entry: Located, shell: Mapping[str, str]) -> Located:
    """Turn `NAME` into `NAME=value` if the variable is set only by the env file of an `include`."""
    name = str(entry.value)
    environment = entry.source.environment
    return entry.with_value(f"{name}={environment[name]}") if name in environment and name not in shell else entry


def _as_entry(name: str, item: Located) -> Located:
    return item.with_value(name if item.value is None else f"{name}={as_scalar_text(item.plain())}")


def _relative_to_project(path: Located) -> Located:
    """Make a path, or the `path` key of an env file or watch rule, relative to the project's directory."""
    if inner_path := path.get("path"):
        return path.with_entries(path=_relative_to_project(inner_path))
    return path.with_value(path.source.path(path.value)) if isinstance(path.value, str) else path


def with_compose_label(service: Located) -> Located:
    """Label a container as following Compose's rules (`objects.compose_containers`), unless the file sets the label."""
    labels = as_table(service.get("labels") or service.with_value({}), "labels")
    if not service.get("image") or not isinstance(labels.value, dict | None):  # invalid labels are rejected later
        return service
    added = {COMPOSE_LABEL: labels.get(COMPOSE_LABEL) or "true", NAME_LABEL: service.get("container_name")}
    return service.with_entries(labels=labels.with_entries(**added))
