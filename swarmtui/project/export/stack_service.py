"""Translates one service for Docker Swarm, with a note for each unsupported setting."""

from __future__ import annotations

import ipaddress
import os
import re
from collections.abc import Collection
from contextlib import suppress
from typing import Any

import attrs

from swarmtui.objects.templates import as_template
from swarmtui.parsing.located import Written, written
from swarmtui.parsing.merging import OWN_KEY, SERVICE, as_table, merged
from swarmtui.parsing.tables import Problems, Table, as_scalar_text, refusal_at
from swarmtui.project.compose.deploy import read_condition, read_restart
from swarmtui.project.compose.keys import MEANINGLESS, NOT_HERE, SERVICE_KEYS
from swarmtui.project.compose.ports import with_published_port
from swarmtui.project.compose.secrets import ValueSource
from swarmtui.project.compose.service import Surroundings, read_env_files
from swarmtui.project.compose.volumes import is_path
from swarmtui.project.loader import ProjectReader
from swarmtui.project.normalize.containers import items_of
from swarmtui.project.normalize.services import with_variables

_RESOURCES = {
    "mem_limit": ("limits", "memory"),
    "mem_reservation": ("reservations", "memory"),
    "cpus": ("limits", "cpus"),
    "pids_limit": ("limits", "pids"),
}
_OWN_TEMPLATE = re.compile(r"\{\{-?\s*(\.Task\.Port|\.Volume|add)\b")
_OWN_CHECKS = ("http", "tcp", "output")


@attrs.frozen
class Translation:
    """What the services of one project are translated with. `directory` is the project's; `awaited` names the services that others
    wait for to complete, `secret_variables` those that hold a secret. `notes` gathers what the reader must know."""

    reader: ProjectReader
    problems: Problems
    surroundings: Surroundings
    directory: str
    awaited: Collection[str]
    secret_variables: Collection[str]
    to_deploy: bool
    sources: list[ValueSource] = attrs.field(factory=list)
    notes: list[str] = attrs.field(factory=list)
    published: set[str] = attrs.field(factory=set)  # by the services translated so far

    def path(self, text: str, place: Written) -> str:
        """Whole, so that the printed file may be saved anywhere. Raises InvalidClusterFile."""
        if "\0" in text:
            raise refusal_at(place, "", "a path must not contain a NUL character")
        return os.path.normpath(os.path.join(self.directory, place.source.directory, os.path.expanduser(text)))


def swarm_service(name: str, service: Written, how: Translation) -> Written:
    """Keys that are merely unknown to the swarm are still in it. Raises InvalidClusterFile."""
    key, said = f"services.{name}", list[str]()
    service = with_variables(service, key, how.reader, has_port=False)
    table = Table(service.plain(), key, SERVICE_KEYS, how.problems, NOT_HERE, MEANINGLESS)
    service = _with_environment(service, table, how, said)
    service = _with_deploy(service, table, name in how.awaited, said)
    mounts = list({_target(item): _mount(item, how) for item in items_of(service.get("volumes"))}.values())
    mounts += [_tmpfs(item) for item in items_of(service.get("tmpfs"))]
    ports = [port for item in items_of(service.get("ports")) if (port := _port(item, how.published, said)) is not None]
    service = service.without("tmpfs").with_keys(volumes=service.with_value(mounts), ports=service.with_value(ports))
    if networks := service.get("networks"):
        service = service.with_keys(networks=as_table(networks, "networks"))
    if (health := service.get("healthcheck")) and any(check in health.table() for check in _OWN_CHECKS):
        said.append("healthcheck is left out: Docker supports only healthcheck.test")
        service = service.without("healthcheck")
    if any("{{." in str(table.raw(word, "")) for word in ("command", "entrypoint", "working_dir")):
        said.append("Docker expands templates such as {{.Task.Slot}} in environment, but not in a command")
    if service.get("build") and not how.to_deploy:
        said.append(
            f"Docker Swarm does not build images: push {table.raw('image')} to a registry that all nodes can reach"
        )
    if service.get("depends_on"):
        said.append("depends_on is left out: Docker Swarm starts all services at once")
    how.notes.extend(f"{name}: {text}" for text in said)
    return service.without("build", "depends_on")


def _with_environment(service: Written, table: Table, how: Translation, said: list[str]) -> Written:
    """With what its env files say, which Docker would read by other rules."""
    variables: dict[str, Any] = dict(read_env_files(table, how.surroundings))
    for name in sorted(variables.keys() & how.secret_variables):
        said.append(f"{name} from env_file is left out: it contains a secret")
        del variables[name]
    own = as_table(service.get("environment") or service.with_value({}), "environment")
    if own.value is not None and not isinstance(own.value, dict):
        table.refuse("environment", "must be a table, or a list of KEY=value")
    for name, item in own.table().items():
        variables[name] = item.source.environment.get(name) if item.value is None else item.plain()
    for name, value in list(variables.items()):
        if isinstance(value, str) and _OWN_TEMPLATE.search(value):
            said.append(f"environment {name} is left out: Docker does not support its template")
            del variables[name]
        elif isinstance(value, str):
            variables[name] = as_template(value)
    return service.without("env_file").with_keys(environment=variables)


def _with_deploy(service: Written, table: Table, is_awaited: bool, said: list[str]) -> Written:
    """Compose's short keys where the swarm looks for them, which stands above them."""
    deploy = service.get("deploy") or service.with_value({})
    short: dict[str, Any] = {"replicas": table.raw("scale", None)}
    for key, (part, amount) in _RESOURCES.items():
        if item := service.get(key):
            short.setdefault("resources", {}).setdefault(part, {})[amount] = item.plain()
    if not deploy.get("restart_policy") and (policy := table.read("restart", read_restart, None)):
        short["restart_policy"] = {"condition": policy.condition.value, "max_attempts": policy.max_attempts or None}
    deploy = merged(written(short, service.source, service.line), deploy, (*SERVICE, "deploy"))
    restart = deploy.get("restart_policy") or deploy.with_value({})
    if condition := restart.get("condition"):
        with suppress(ValueError):  # reported when the result is checked against Docker's schema
            restart = restart.with_keys(condition=read_condition(condition.plain()).value)
            deploy = deploy.with_keys(restart_policy=restart)
    has_schedule = service.get("schedule") or (service.get(OWN_KEY) or service).get("schedule")
    if (is_awaited or has_schedule) and (restart.get("condition") or restart.with_value("any")).value == "any":
        deploy = deploy.with_keys(restart_policy=restart.with_keys(condition="on-failure"))
    if has_schedule:  # not a job: one that was deployed with 0 tasks runs none when it is scaled
        said.append("Docker has no schedules: the job is exported with 0 replicas; scale it to 1 to run it once")
        deploy = deploy.with_keys(mode="replicated", replicas=0)
    if (mode := deploy.get("mode")) and str(mode.value).endswith("-job") and deploy.get("update_config"):
        said.append("update_config is left out: Docker does not allow it for a job")
        deploy = deploy.without("update_config")
    return service.without("scale", "restart", *_RESOURCES).with_keys(deploy=deploy)


def _target(mount: Written) -> str:
    """Compose keeps the last mount for a target; Docker Swarm would reject the service."""
    target = mount.plain().get("target") if mount.table() else str(mount.value).split(":")[:2][-1]
    return str(target).rstrip("/")


def _mount(item: Written, how: Translation) -> Written:
    if isinstance(item.value, str):
        source, colon, rest = item.value.partition(":")
        return item.with_value(f"{how.path(source, item)}:{rest}") if colon and is_path(source) else item
    kind, place = item.get("type"), item.get("source")
    if kind is not None and kind.value == "bind" and place is not None:
        return item.with_keys(source=how.path(str(place.value), place))
    return item.with_keys(type="volume") if kind is None and item.table() else item


def _tmpfs(item: Written) -> Written:
    """The swarm passes over the key `tmpfs` in silence, and obeys a mount of that type."""
    target, _, options = str(item.value).partition(":")
    said = dict(option.partition("=")[::2] for option in options.split(",") if option)
    return item.with_value({}).with_keys(type="tmpfs", target=target, tmpfs=said or None)


def _port(item: Written, taken: set[str], said: list[str]) -> Written | None:
    """The swarm publishes on every address of every node: what was meant for this machine alone must not end up there."""
    if isinstance(item.value, dict):
        address, target = str(item.plain().get("host_ip", "")), item.get("target")
        port = item.without("host_ip").with_keys(published=item.get("published") or target)
        shown = str(port.plain().get("published"))
        if not item.get("published") and shown in taken:
            port = port.without("published")
    elif isinstance(item.value, str | int):
        *before, published, inner = with_published_port(as_scalar_text(item.value)).rsplit(":", 2)
        address, shown = "".join(before).strip("[]"), published or inner
        port = item.with_value(f"{shown.partition('/')[0]}:{inner}")
        if shown == "0" or (shown in taken and with_published_port(str(item.value)) != item.value):
            port = item.with_value(inner)  # Docker chooses a free port
    else:
        return item
    if not address or _is_every_address(address):
        taken.add(shown)
        return port
    said.append(f"port {shown} is left out: it is bound to {address}, but Docker would publish it on every address")
    return None


def _is_every_address(address: str) -> bool:
    try:
        return ipaddress.ip_address(address).is_unspecified
    except ValueError:
        return False
