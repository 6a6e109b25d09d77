"""Makes Docker replace the tasks that would otherwise keep their old ports.

Docker does not compare the ports of a task that differs from its service only in placement. `docker stack deploy`
cannot force an update, and a second update would overwrite the spec that a rollback returns to. So the deploy changes a
container label, which later deploys keep.
"""

from __future__ import annotations

from collections.abc import Collection

from swarmtui.commands.docker_swarm.deploy.plan import DeployPlan
from swarmtui.parsing.tables import as_pairs
from swarmtui.project.export.conversions import Conversion, ConversionReason

PORT_CHANGES_LABEL = "swarmtui.port-changes"


def label_port_changes(plan: DeployPlan, to_replace: Collection[str] = ()) -> None:
    """Give each service its deployed label, with a higher count if its full name is in `to_replace`."""
    deployed = plan.stack_objects("services")
    for key, service in plan.tables["services"].items():
        if (name := plan.full_name(key)) not in deployed:
            continue
        labels = deployed[name]["Spec"]["TaskTemplate"].get("ContainerSpec", {}).get("Labels") or {}
        text = labels.get(PORT_CHANGES_LABEL, "")
        count = int(text) if text.isdecimal() else 0
        if name in to_replace:
            count += 1
        if count:
            service["labels"] = as_pairs(service.get("labels", {})) | {PORT_CHANGES_LABEL: str(count)}
            if (conversion := Conversion(key, "labels", ConversionReason.PORTS)) not in plan.conversions:
                plan.conversions.append(conversion)
