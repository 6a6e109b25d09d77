"""Refuses a deploy that would give a container more access than its file allows."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Any

from swarmtui.commands.docker_swarm.deploy_diff import ServiceDiff
from swarmtui.commands.docker_swarm.deploy_plan import Plan
from swarmtui.project.export.conversions import Reason
from swarmtui.project.export.stack_file import SwarmFile
from swarmtui.project.export.wider_access import UNSUPPORTED


def check_restrictions(plan: Plan, file: SwarmFile) -> None:
    """Add an error for each restriction that Docker would ignore. Deployed services already run without them."""
    deployed = plan.in_stack("services")
    for service, key in file.ignored_restrictions:
        if plan.name_of(service) not in deployed:
            plan.errors.append(f"{service}: {key} {UNSUPPORTED}; remove it to deploy without it")


def check_subpaths(plan: Plan, posted: Mapping[str, Any], diffs: Sequence[ServiceDiff]) -> None:
    """Add an error for each subpath that an older Docker would drop, mounting the whole volume. `posted` is by name."""
    too_old = {diff.name for diff in diffs if any(field.endswith("Subpath") for field in diff.dropped)}
    for key, service in plan.tables["services"].items():
        name = plan.name_of(key)
        mounts = posted[name]["TaskTemplate"]["ContainerSpec"].get("Mounts", ())
        kept = {one["Target"] for one in mounts if one.get("VolumeOptions", {}).get("Subpath") and name not in too_old}
        for mount in service.get("volumes", ()):
            has_subpath = isinstance(mount, dict) and mount.get("source") and mount.get("volume", {}).get("subpath")
            if has_subpath and mount.get("target") not in kept:
                needs = "needs Docker Engine 26 and the docker command 28"
                plan.errors.append(f"{key}: the subpath of volume {mount['source']} {needs}, and {Reason.WIDER_ACCESS}")
