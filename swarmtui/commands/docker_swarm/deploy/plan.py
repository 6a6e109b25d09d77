"""Compares a translated project with what a Docker swarm has. No I/O.

`docker stack deploy` stops at the first service that Docker refuses and leaves the stack half updated, so conflicts
with the swarm's objects are found here first. `checks` validates the specs themselves.
"""

from collections.abc import Collection, Iterable, Iterator, Mapping
from graphlib import CycleError, TopologicalSorter
from itertools import product
from typing import Any

import attrs

from swarmtui.commands.framework.options.risk import Hazard
from swarmtui.docker_swarm.validation import name_refusals
from swarmtui.objects.specs import Dependency
from swarmtui.objects.stacks import prefix_of, stack_of
from swarmtui.project.export.conversions import Conversion
from swarmtui.project.export.mounts import is_bind, mount_source, mount_target, volume_key
from swarmtui.project.export.stack_file import SwarmFile

IMAGE_LABEL = "com.docker.stack.image"  # the docker command records the image of the file there
PORT_DIGITS_MAX = 5
BUILT_IN_NETWORKS = ("host", "bridge", "none")
AT_ONCE_ADVICE = "send all services at once with --no-ordered"

PortOwners = dict[tuple[int, str, str], str]  # service names by port, protocol and mode


@attrs.frozen
class Stage:
    """The services that a deploy sends together, once their `dependencies` are met. All names are the swarm's."""

    services: tuple[str, ...]
    dependencies: tuple[Dependency, ...]


@attrs.define
class DeployPlan:
    """The plan of a deploy. Any entry in `errors` prevents it, and so do `hazards` unless the user accepts them.

    `tables` is the stack file, unescaped. `existing` is the swarm's JSON by kind (such as `services`) and name.
    `changes` are the lines of the diff that are not about a service's fields.
    """

    stack: str
    tables: dict[str, Any] = attrs.field(repr=False)
    existing: Mapping[str, Mapping[str, Any]] = attrs.field(repr=False)
    conversions: list[Conversion] = attrs.field(factory=list)  # where the deploy differs from docker's own
    changes: list[str] = attrs.field(factory=list)
    warnings: list[str] = attrs.field(factory=list)
    errors: list[str] = attrs.field(factory=list)
    hazards: list[Hazard] = attrs.field(factory=list)
    errors_if_sent: dict[str, str] = attrs.field(factory=dict)  # by service; they do not apply to an unchanged one
    removals: list[tuple[str, Mapping[str, Any]]] = attrs.field(factory=list)  # kind and JSON
    sends_logins: bool = False  # whether docker is run with --with-registry-auth
    reset_images: Collection[str] = ()  # the services whose image was set by hand, and which get the file's again
    stages: list[Stage] = attrs.field(factory=list)

    @property
    def env_to_redact(self) -> dict[str, list[str]]:
        """The variables of all services as a spec's `Env`, used to redact docker's error messages."""
        tables = (service.get("environment", {}) for service in self.tables["services"].values())
        return {"Env": [f"{name}={value}" for table in tables for name, value in table.items()]}

    def full_name(self, key: str) -> str:
        """Return the name that the swarm has for a key of the file: `shop_web` for `web`."""
        return prefix_of(self.stack) + key

    def with_only(self, names: Collection[str]) -> DeployPlan:
        """Return the plan with only these services in its stack file."""
        services = {key: service for key, service in self.tables["services"].items() if self.full_name(key) in names}
        return attrs.evolve(self, tables=self.tables | {"services": services})

    def stages_after(self, name: str) -> int:
        """Return how many stages follow that of the service."""
        return next((count for count, stage in enumerate(reversed(self.stages)) if name in stage.services), 0)

    def volume_name(self, key: str, declared: Mapping[str, Any]) -> str:
        return external_name(key, declared) or declared.get("name") or self.full_name(key)

    def stack_objects(self, kind: str) -> dict[str, Any]:
        """Return the swarm's objects of this kind that belong to the stack, by name."""
        return {
            name: docker_object
            for name, docker_object in self.existing[kind].items()
            if stack_of(get_labels(docker_object)) == self.stack
        }

    def add_removal(self, kind: str, docker_object: Mapping[str, Any]) -> None:
        self.removals.append((kind, docker_object))
        self.changes.append(f"remove {kind} {docker_object['Spec']['Name']}")


def get_labels(docker_object: Mapping[str, Any]) -> Mapping[str, str]:
    return docker_object["Spec"].get("Labels") or {}


def plan_services(plan: DeployPlan, file: SwarmFile, *, prune: bool) -> None:
    """Check the file's services against the swarm's. With `prune`, plan to remove those that the file no longer has."""
    deployed = plan.stack_objects("services")
    # Prune here, because Docker's own --prune would also remove the services of an inactive profile.
    for name in sorted(deployed.keys() - map(plan.full_name, (*plan.tables["services"], *file.omitted_services))):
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
        else:
            plan.errors += [f"{key}: {reason}" for reason in name_refusals("service", name)]
        plan.warnings += [f"{key}: {text}" for text in _mount_warnings(plan, service, deployed.get(name))]
    _check_ports(plan)
    _check_pruned_ports(plan)
    _check_moved_ports(plan)
    _check_external_objects(plan)


def keep_order_of_mounts(plan: DeployPlan) -> None:
    """Give each service's mounts the order that they have in the swarm, because a new order would replace its tasks."""
    deployed = plan.stack_objects("services")
    for key, service in plan.tables["services"].items():
        if (name := plan.full_name(key)) not in deployed:
            continue
        container = deployed[name]["Spec"]["TaskTemplate"].get("ContainerSpec", {})
        targets = [mount["Target"] for mount in container.get("Mounts", ())]
        mounts = {mount_target(mount): mount for mount in service.get("volumes", ())}
        if mounts and sorted(mounts) == sorted(targets):
            service["volumes"] = [mounts[target] for target in targets]


def former_stack_warnings(plan: DeployPlan, former_names: Collection[str]) -> Iterator[str]:
    """Warn if the stack is new, and the swarm has one that is named after this project's file or directory."""
    stacks = {stack_of(get_labels(service)) for service in plan.existing["services"].values()}
    if plan.stack in stacks:
        return
    for name in sorted(stacks.intersection(former_names) - {""}):
        yield (
            f"{plan.stack} is a new stack, named after the project; "
            f"to update the stack {name} instead, run: stack deploy {name}"
        )


def _check_mode(plan: DeployPlan, key: str, deploy: Mapping[str, Any], deployed: Mapping[str, Any]) -> None:
    (old_mode,) = deployed["Spec"]["Mode"]
    mode = deploy.get("mode", "replicated")
    if mode.replace("-", "") != old_mode.lower():
        plan.errors.append(
            f"{key}: Docker cannot change a service's mode to {mode}; remove {plan.full_name(key)} first"
        )
    elif mode.endswith("job"):
        plan.warnings.append(f"{key}: Docker runs a job again at every deploy")


def _mount_sources(task: Mapping[str, Any]) -> set[str]:
    return {mount.get("Source", "") for mount in task.get("ContainerSpec", {}).get("Mounts", ())}


def _mount_warnings(plan: DeployPlan, service: Mapping[str, Any], deployed: Mapping[str, Any] | None) -> Iterator[str]:
    task = deployed["Spec"]["TaskTemplate"] if deployed else {}
    mounted = _mount_sources(task)
    for mount in service.get("volumes", ()):
        if is_bind(mount):
            yield f"bind mount {mount_source(mount)} is not copied; it must exist on every node that runs the service"
        elif key := volume_key(mount):
            name = plan.volume_name(key, plan.tables["volumes"][key])
            if name not in mounted:
                yield f"no data is copied from this machine to volume {key}"


def _check_ports(plan: DeployPlan) -> None:
    """Warn about public ports and report conflicts."""
    names = set(map(plan.full_name, plan.tables["services"]))
    other_services = [service for name, service in plan.existing["services"].items() if name not in names]
    owners = _port_owners(service for service in other_services if ("service", service) not in plan.removals)
    for key, service in plan.tables["services"].items():
        for port in service.get("ports", ()):
            published, protocol, mode = _read_port(port)
            port_text = f"port {published}/{protocol}" if published else "a port that Docker chooses"
            nodes = "the nodes that run it" if mode == "host" else "every node"
            plan.warnings.append(f"{key}: {port_text} is public on all addresses of {nodes}")
            for owner in sorted(_conflicting_owners(port, owners)):
                plan.errors.append(f"{key}: {port_text} is already published by {owner}")
            owners |= dict.fromkeys(product(_port_numbers(published), [protocol], [mode]), plan.full_name(key))


def _check_pruned_ports(plan: DeployPlan) -> None:
    """Report the ports that a stage needs before --prune has freed them, which it does just before the last stage."""
    owners = _port_owners(docker_object for kind, docker_object in plan.removals if kind == "service")
    for key, service in plan.tables["services"].items():
        if not plan.stages_after(plan.full_name(key)):
            continue
        for owner in sorted({*_conflicting_owners(port, owners) for port in service.get("ports", ())}):
            plan.errors.append(
                f"{key}: it takes a port from {owner}, which is pruned only at the last stage; "
                f"first remove that with: swarmtui service rm {owner}; or {AT_ONCE_ADVICE}"
            )


def _check_moved_ports(plan: DeployPlan) -> None:
    """Report ports that move between the file's services. Docker updates them one by one, in a random order."""
    services = {plan.full_name(key): service for key, service in plan.tables["services"].items()}
    owners = _port_owners(service for name, service in plan.stack_objects("services").items() if name in services)
    takes_from: dict[str, set[str]] = {}  # for each service, the others that now have one of its ports
    for name, service in services.items():
        takes_from[name] = set()
        for port in service.get("ports", ()):
            takes_from[name] |= _conflicting_owners(port, owners) - {name}
    advice = "first deploy the file without the ports that move"
    try:
        TopologicalSorter(takes_from).prepare()
    except CycleError as error:
        plan.errors.append(f"Docker cannot exchange ports between {', '.join(sorted({*error.args[1]}))}; {advice}")
        return
    for name, previous_owners in takes_from.items():
        for owner in sorted(previous_owners):
            if plan.stages_after(name) > plan.stages_after(owner):
                plan.errors.append(
                    f"{name} takes a port from {owner}, which is in a later stage; {advice}, or {AT_ONCE_ADVICE}"
                )
            elif plan.stages_after(name) == plan.stages_after(owner):
                plan.warnings.append(
                    f"{name} takes a port from {owner}, and fails if Docker updates it first; {advice}"
                )


def _port_owners(services: Iterable[Mapping[str, Any]]) -> PortOwners:
    """Like Docker, count the ports that a service has requested too, because they are allocated only later."""
    owners = {}
    for service in services:
        requested = service["Spec"].get("EndpointSpec", {}).get("Ports", ())
        allocated = service.get("Endpoint", {}).get("Ports", ())
        for port in (*requested, *allocated):
            owners[port.get("PublishedPort"), port.get("Protocol"), port.get("PublishMode")] = service["Spec"]["Name"]
    return owners


def _conflicting_owners(port: str | Mapping[str, Any], owners: PortOwners) -> set[str]:
    """Return the services that have this port. Two services may share a port only if both use host mode."""
    published, protocol, mode = _read_port(port)
    conflicting_modes = {"ingress"} if mode == "host" else {"ingress", "host"}
    return {owners[key] for key in product(_port_numbers(published), [protocol], conflicting_modes) if key in owners}


def _read_port(port: str | Mapping[str, Any]) -> tuple[str, str, str]:
    """Return the published port or range, the protocol and the mode."""
    if isinstance(port, str):
        numbers, _, protocol = port.partition("/")
        return numbers.rpartition(":")[0], protocol or "tcp", "ingress"
    return str(port.get("published") or ""), port.get("protocol", "tcp"), port.get("mode", "ingress")


def _port_numbers(published: str) -> range:
    """Return the numbers in `8080` or `8080-8082`, and none for any other text."""
    ends = published.split("-")
    is_valid = all(end.isdecimal() and len(end) <= PORT_DIGITS_MAX for end in ends)
    return range(int(ends[0]), int(ends[-1]) + 1) if is_valid else range(0)


def _check_external_objects(plan: DeployPlan) -> None:
    for kind in ("network", "secret", "config"):
        for key, declared in plan.tables.get(f"{kind}s", {}).items():
            name = external_name(key, declared)
            is_built_in = kind == "network" and name in BUILT_IN_NETWORKS
            if name and name not in plan.existing[f"{kind}s"] and not is_built_in:
                create = f"--driver overlay {name}" if kind == "network" else f"{name} FILE"
                plan.errors.append(
                    f"external {kind} {name} is not in the swarm; on a manager, run: docker {kind} create {create}"
                )


def external_name(key: str, declared: Mapping[str, Any]) -> str:
    """Return the name of an external object, or "" if the stack creates it."""
    external = declared.get("external")
    if not external:
        return ""
    table = external if isinstance(external, dict) else declared
    return str(table.get("name", key))
