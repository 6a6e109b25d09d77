"""Makes Docker replace the tasks that would otherwise keep their old ports.

Suppose that a deploy changes both the ports and the placement of a service, and nothing else. Docker then keeps each
task whose node meets the new placement, without comparing its ports, so the task stays on the old ones.

A forced update would replace these tasks, but `docker stack deploy` cannot request one. Sending one after the deploy
would overwrite the spec that a rollback returns to. So the deploy itself changes a container label, which makes Docker
replace every task. The label is a counter. Later deploys must repeat its value, because removing the label would
replace the tasks again.
"""

from collections.abc import Collection

from swarmtui.commands.docker_swarm.deploy.plan import DeployPlan
from swarmtui.parsing.tables import as_pairs
from swarmtui.project.export.conversions import Conversion, ConversionReason

PORT_CHANGES_LABEL = "swarmtui.port-changes"


def label_port_changes(plan: DeployPlan, to_replace: Collection[str] = ()) -> None:
    """Copy each deployed service's counter into the stack file, and increase it for the services in `to_replace`.

    `to_replace` holds full names, with the stack's prefix. A service that has never needed the label gets none.
    """
    deployed = plan.stack_objects("services")
    for key, service in plan.tables["services"].items():
        if (name := plan.full_name(key)) not in deployed:
            continue
        labels = deployed[name]["Spec"]["TaskTemplate"].get("ContainerSpec", {}).get("Labels") or {}
        deployed_count = labels.get(PORT_CHANGES_LABEL, "")
        count = int(deployed_count) if deployed_count.isdecimal() else 0
        if name in to_replace:
            count += 1
        if count:
            service["labels"] = as_pairs(service.get("labels", {})) | {PORT_CHANGES_LABEL: str(count)}
            conversion = Conversion(key, "labels", ConversionReason.PORTS)  # explains the label in the diff
            if conversion not in plan.conversions:  # one plan may be labelled twice
                plan.conversions.append(conversion)
