"""Finds the settings of a file that Docker would refuse or silently ignore. No I/O.

Docker ignores changes to an existing network or volume. That is a hazard if the file asks for a restriction, or for
another place for the data, and otherwise a warning.
"""

from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from typing import Any

from swarmtui.commands.docker_swarm.deploy.diff import ServiceDiff
from swarmtui.commands.docker_swarm.deploy.plan import DeployPlan, external_name
from swarmtui.commands.docker_swarm.deploy.preview import Preview
from swarmtui.commands.docker_swarm.deploy.translation import UnsetVariable
from swarmtui.commands.framework.options.risk import Hazard
from swarmtui.docker_swarm.fields import JsonFields
from swarmtui.docker_swarm.specs import read_ports
from swarmtui.docker_swarm.validation import network_refusals, service_refusals
from swarmtui.objects.constraints import meets_placement
from swarmtui.objects.records import Node
from swarmtui.objects.specs import Placement
from swarmtui.objects.stacks import stack_of
from swarmtui.objects.states import PublishMode
from swarmtui.objects.volume_pins import without_pins
from swarmtui.parsing.tables import as_pairs
from swarmtui.project.export.conversions import ConversionReason
from swarmtui.project.export.stack_file import SwarmFile

Json = Mapping[str, Any]


def check_specs(plan: DeployPlan, preview: Preview, api_version: tuple[int, ...]) -> None:
    """Add an error for each reason why Docker would refuse a service or a new network."""
    ingress = [network for network in plan.existing["networks"].values() if network.get("Ingress")]
    ingress_names = {network[field] for network in ingress for field in ("Name", "Id")}
    for name, spec in sorted(preview.specs.items()):
        reasons = list(service_refusals(spec))
        if any(network["Target"] in ingress_names for network in spec["TaskTemplate"].get("Networks", ())):
            reasons.append("a service cannot join the ingress network")
        ports = read_ports(JsonFields(spec)["EndpointSpec"])
        is_new = name not in plan.existing["services"]  # Docker does not check this in an update
        if is_new and not ingress and any(port.publish_mode is PublishMode.INGRESS for port in ports):
            reasons.append("the swarm has no ingress network, so a port can only be published in host mode")
        plan.errors += [f"{name.removeprefix(plan.full_name(''))}: {reason}" for reason in reasons]
    for network in preview.networks:
        plan.errors += [f"network {network['Name']}: {reason}" for reason in network_refusals(network, api_version)]


def placement_warnings(spec: Json, nodes: Collection[Node]) -> Iterator[str]:
    constraints = tuple(without_pins(JsonFields(spec)["TaskTemplate"]["Placement"].text_list("Constraints")))
    if constraints and not any(meets_placement(node, Placement(constraints=constraints)) for node in nodes):
        # When Docker stops a running task depends on the update's order and parallelism, and on later changes of nodes.
        yield (
            f"{spec['Name']}: no node meets {' and '.join(constraints)}; "
            "no new task can start, and Docker may stop any that is running"
        )


def check_unsupported_runs(plan: DeployPlan, file: SwarmFile) -> None:
    """Add an error for each step, schedule or process that a swarm would never run."""
    leave_out = "leave it out of the deploy with a profile, or move it to another file"
    reasons = {
        "pre_start": "Docker Swarm would not run its pre_start steps; move them to a service that it awaits with "
        f"the condition service_completed_successfully, or {leave_out}",
        "image": f"Docker Swarm would not run a process; give it an image, or {leave_out}",
        "schedule": f"Docker Swarm would not run it on its schedule; {leave_out}",
    }
    plan.errors += [f"{service}: {reasons[key]}" for service, key in file.unsupported_runs]


def check_emptied_variables(plan: DeployPlan, services: Mapping[str, Json], shell: Mapping[str, str]) -> None:
    """Add an error for each empty variable that an earlier deploy seems to have filled from the shell, as docker does.

    `services` are the swarm's, unredacted and by name.
    """
    for key, service in plan.tables["services"].items():
        pairs = deployed_variables(services.get(plan.full_name(key), {}))
        for name, value in service.get("environment", {}).items():
            if value == "" and shell.get(name) and f"{name}={shell[name]}" in pairs:
                plan.errors.append(
                    f"{key}: {name} is empty in the file, but the deployed service has this shell's value; "
                    f"to keep that, write ${{{name}}} as its value; to empty it, unset it in the shell"
                )


def check_unset_variables(plan: DeployPlan, unset: Iterable[UnsetVariable], services: Mapping[str, Json]) -> None:
    """Add a hazard for each variable that is not set, unless the services have the values that result already."""

    def is_deployed(key: str, name: str) -> bool:
        value = plan.tables["services"][key]["environment"][name]
        return f"{name}={value}" in deployed_variables(services.get(plan.full_name(key), {}))

    for variable in unset:
        if not variable.uses or not all(is_deployed(key, name) for key, name in variable.uses):
            plan.hazards.append(variable.hazard)


def check_rewritten_variables(plan: DeployPlan, file: SwarmFile, services: Mapping[str, Json]) -> None:
    """Add a hazard for each unquoted number that is deployed in Docker's spelling. It may be a password in use."""
    for (key, name), text in file.docker_readings.items():
        if f"{name}={text}" in deployed_variables(services.get(plan.full_name(key), {})):
            plan.hazards.append(
                Hazard(
                    f"{key}: {name} would change, because Docker has rewritten its unquoted value in an earlier deploy",
                    "put the value that it should have in quotes",
                )
            )


def deployed_variables(service: Json) -> tuple[str, ...]:
    return JsonFields(service)["Spec"]["TaskTemplate"]["ContainerSpec"].text_list("Env")


def check_networks(plan: DeployPlan, created: Sequence[tuple[str, str]]) -> None:
    """Report network conflicts and changes. `created` holds the (kind, name) of each object that Docker would add."""
    existing = plan.existing["networks"]
    for name in sorted(name for kind, name in created if kind == "network" and name in existing):
        plan.errors.append(f"a network named {name} exists outside this stack; to use it, declare it as external")
    declared_networks = {"default": {}} | plan.tables.get("networks", {})
    for key, declared in declared_networks.items():
        name = declared.get("name") or plan.full_name(key)
        if external_name(key, declared) or stack_of(existing.get(name, {}).get("Labels") or {}) != plan.stack:
            continue
        changed_keys = _changed_network_settings(declared, existing[name])
        problem = (
            f"network {name} differs from the file in {', '.join(changed_keys)}, and Docker cannot change a network"
        )
        advice = "give it a new name, or remove the stack first"
        if _lacks_restriction(declared, existing[name]):
            plan.hazards.append(Hazard(problem, advice))
        elif changed_keys:
            plan.warnings.append(f"{problem}; {advice}")


def _lacks_restriction(declared: Json, network: Json) -> bool:
    """Whether the network is more open than the file says."""
    lacks_isolation = declared.get("internal") and not network.get("Internal")
    admits_containers = declared.get("attachable") is False and network.get("Attachable")
    options = network.get("Options") or {}
    lacks_encryption = "encrypted" in as_pairs(declared.get("driver_opts", {})) and "encrypted" not in options
    return bool(lacks_isolation or admits_containers or lacks_encryption)


def _changed_network_settings(declared: Json, network: Json) -> list[str]:
    """Return the declared settings that differ. Options, labels and subnets that Docker added are ignored."""
    subnets = {pool["subnet"] for pool in declared.get("ipam", {}).get("config", ()) if "subnet" in pool}
    is_equal = {
        "driver": (declared.get("driver") or "overlay") == network["Driver"],
        "internal": bool(declared.get("internal")) == bool(network.get("Internal")),
        "attachable": bool(declared.get("attachable")) == bool(network.get("Attachable")),
        "driver_opts": as_pairs(declared.get("driver_opts", {})).items() <= (network.get("Options") or {}).items(),
        "labels": as_pairs(declared.get("labels", {})).items() <= network["Labels"].items(),
        "ipam": subnets <= {pool.get("Subnet") for pool in network.get("IPAM", {}).get("Config") or ()},
    }
    return [key for key in is_equal if not is_equal[key]]


def check_volume_subpaths(plan: DeployPlan, posted: Mapping[str, Any], diffs: Sequence[ServiceDiff]) -> None:
    """Add an error for each volume subpath that an older Docker would ignore. `posted` is keyed by service name."""
    too_old = {diff.name for diff in diffs if any(field.endswith("Subpath") for field in diff.ignored_fields)}
    for key, service in plan.tables["services"].items():
        name = plan.full_name(key)
        mounts = posted[name]["TaskTemplate"]["ContainerSpec"].get("Mounts", ())
        kept_targets = set()  # of the mounts whose subpath reaches the engine
        if name not in too_old:
            kept_targets = {mount["Target"] for mount in mounts if mount.get("VolumeOptions", {}).get("Subpath")}
        for mount in service.get("volumes", ()):
            has_subpath = isinstance(mount, dict) and mount.get("source") and mount.get("volume", {}).get("subpath")
            if has_subpath and mount.get("target") not in kept_targets:
                plan.errors.append(
                    f"{key}: the subpath of volume {mount['source']} needs Docker Engine 26 and the docker command 28, "
                    f"and {ConversionReason.WIDER_ACCESS}"
                )
