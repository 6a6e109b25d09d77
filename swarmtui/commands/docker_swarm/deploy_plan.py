"""Compares a translated project with what a Docker swarm has. No I/O.

`docker stack deploy` stops at the first service that Docker refuses and leaves the stack half updated, so the common
causes are found here first.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from itertools import product
from typing import Any

import attrs

from swarmtui.objects.stacks import prefix_of, stack_of
from swarmtui.project.export.conversions import Conversion
from swarmtui.project.export.mounts import is_bind, mount_source, volume_key
from swarmtui.project.export.stack_file import SwarmFile, docker_refuses_name

NAME_LENGTH_MAX = 63
PORT_DIGITS_MAX = 5
BUILT_IN_NETWORKS = ("host", "bridge", "none")


@attrs.define
class Plan:
    """The plan of a deploy. Any entry in `errors` prevents it.

    `tables` is the stack file, unescaped. `existing` is the swarm's JSON by kind (such as `services`) and name.
    `changes` are the lines of the diff that are not about a service's fields.
    """

    stack: str
    tables: dict[str, Any] = attrs.field(repr=False)
    existing: Mapping[str, Mapping[str, Any]] = attrs.field(repr=False)
    conversions: list[Conversion] = attrs.field(factory=list)
    changes: list[str] = attrs.field(factory=list)
    warnings: list[str] = attrs.field(factory=list)
    errors: list[str] = attrs.field(factory=list)
    removals: list[tuple[str, Mapping[str, Any]]] = attrs.field(factory=list)  # kind and JSON
    sends_logins: bool = False

    @property
    def env_to_redact(self) -> dict[str, list[str]]:
        """The variables of all services as a spec's `Env`, used to redact docker's error messages."""
        tables = (service.get("environment", {}) for service in self.tables["services"].values())
        return {"Env": [f"{name}={value}" for table in tables for name, value in table.items()]}

    def full_name(self, key: str) -> str:
        return prefix_of(self.stack) + key

    def stack_objects(self, kind: str) -> dict[str, Any]:
        return {name: one for name, one in self.existing[kind].items() if stack_of(get_labels(one)) == self.stack}

    def add_removal(self, kind: str, docker_object: Mapping[str, Any]) -> None:
        self.removals.append((kind, docker_object))
        self.changes.append(f"remove {kind} {docker_object['Spec']['Name']}")


def get_labels(docker_object: Mapping[str, Any]) -> Mapping[str, str]:
    return docker_object["Spec"].get("Labels") or {}


def plan_services(plan: Plan, file: SwarmFile, *, prune: bool) -> None:
    deployed = plan.stack_objects("services")
    # Prune here, because Docker's own --prune would also remove the services of an inactive profile.
    for name in sorted(deployed.keys() - map(plan.full_name, (*plan.tables["services"], *file.left_out))):
        if prune:
            plan.add_removal("service", deployed[name])
        else:
            plan.warnings.append(f"{name} is not in the file and keeps running; remove it with --prune")
    for key, service in plan.tables["services"].items():
        name = plan.full_name(key)
        if name in deployed:
            _check_mode(plan, key, service.get("deploy", {}), deployed[name])
        elif name in plan.existing["services"]:
            plan.errors.append(f"{key}: a service named {name} exists outside this stack")
        elif len(name) > NAME_LENGTH_MAX or docker_refuses_name(name):
            rule = f"use at most {NAME_LENGTH_MAX} characters and no dot, and end with a letter or digit"
            plan.errors.append(f"{key}: invalid service name {name!r}: {rule}")
        plan.warnings += [f"{key}: {text}" for text in _mount_warnings(plan, service, deployed.get(name))]
    _check_ports(plan)
    _check_external_objects(plan)


def _check_mode(plan: Plan, key: str, deploy: Mapping[str, Any], deployed: Mapping[str, Any]) -> None:
    (old,), mode = deployed["Spec"]["Mode"], deploy.get("mode", "replicated")
    if mode.replace("-", "") != old.lower():
        plan.errors.append(
            f"{key}: Docker cannot change a service's mode to {mode}; remove {plan.full_name(key)} first"
        )
    elif mode.endswith("job"):
        plan.warnings.append(f"{key}: Docker runs a job again at every deploy")


def _mount_warnings(plan: Plan, service: Mapping[str, Any], deployed: Mapping[str, Any] | None) -> Iterator[str]:
    container = deployed["Spec"]["TaskTemplate"]["ContainerSpec"] if deployed else {}
    mounted = {mount.get("Source") for mount in container.get("Mounts", ())}
    for mount in service.get("volumes", ()):
        if is_bind(mount):
            yield f"bind mount {mount_source(mount)} is not copied; it must exist on every node that runs the service"
        elif source := volume_key(mount):
            volume = plan.tables["volumes"][source]
            name = external_name(source, volume) or volume.get("name") or plan.full_name(source)
            if name not in mounted:
                yield f"the data in volume {source} stays on this machine"
            is_local = volume.get("driver", "local") == "local" and not volume.get("driver_opts")
            if is_local and not service.get("deploy", {}).get("placement", {}).get("constraints"):
                yield f"each node has its own volume {name}, empty at first; add a placement constraint to stay on one"


def _check_ports(plan: Plan) -> None:
    """Warn about public ports and report conflicts. Two services may share a port only if both use host mode."""
    names = set(map(plan.full_name, plan.tables["services"]))
    owners = {
        (port.get("PublishedPort"), port.get("Protocol"), port.get("PublishMode")): name
        for name, one in plan.existing["services"].items()
        if name not in names and ("service", one) not in plan.removals
        for port in one.get("Endpoint", {}).get("Ports", ())
    }
    for key, service in plan.tables["services"].items():
        for port in service.get("ports", ()):
            published, protocol, mode = _read_port(port)
            what = f"port {published}/{protocol}" if published else "a port that Docker chooses"
            nodes = "the nodes that run it" if mode == "host" else "every node"
            plan.warnings.append(f"{key}: {what} is public on all addresses of {nodes}")
            numbers, rivals = _port_numbers(published), {"ingress"} if mode == "host" else {"ingress", "host"}
            for owner in sorted({owners[one] for one in product(numbers, [protocol], rivals) if one in owners}):
                plan.errors.append(f"{key}: {what} is already published by {owner}")
            owners |= dict.fromkeys(product(numbers, [protocol], [mode]), plan.full_name(key))


def _read_port(port: str | Mapping[str, Any]) -> tuple[str, str, str]:
    """Return the published port or range, the protocol and the mode."""
    if isinstance(port, str):
        numbers, _, protocol = port.partition("/")
        return numbers.rpartition(":")[0], protocol or "tcp", "ingress"
    return str(port.get("published") or ""), port.get("protocol", "tcp"), port.get("mode", "ingress")


def _port_numbers(published: str) -> range:
    ends = published.split("-")
    is_valid = all(end.isdecimal() and len(end) <= PORT_DIGITS_MAX for end in ends)
    return range(int(ends[0]), int(ends[-1]) + 1) if is_valid else range(0)


def _check_external_objects(plan: Plan) -> None:
    for kind in ("network", "secret", "config"):
        for key, declared in plan.tables.get(f"{kind}s", {}).items():
            name = external_name(key, declared)
            if name and name not in plan.existing[f"{kind}s"] and not (kind == "network" and name in BUILT_IN_NETWORKS):
                create = f"--driver overlay {name}" if kind == "network" else f"{name} FILE"
                plan.errors.append(
                    f"external {kind} {name} is not in the swarm; on a manager, run: docker {kind} create {create}"
                )


def external_name(key: str, declared: Mapping[str, Any]) -> str:
    """Return the name of an external object, or "" if the stack creates it."""
    external = declared.get("external")
    return str((external if isinstance(external, dict) else declared).get("name", key)) if external else ""
