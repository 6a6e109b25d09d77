"""What `run` does. `plan_run` turns the facts into steps or a refusal. It does no I/O.

It refuses for the same reasons as `up`, judged for the service and its dependencies before any of them starts.
"""

import attrs

from swarmtui.commands.framework.refusal import CommandRefusal
from swarmtui.commands.local.up.plan import DataFacts, Prepare, creation_steps, data_refusal


@attrs.frozen(kw_only=True)
class RunFacts:
    """What `plan_run` decides by. `prepare` gathers it."""

    data: DataFacts
    has_dependencies: bool = False  # and --no-deps was not given
    needs_cluster_volumes: bool = False  # the service uses a volume that belongs to the cluster
    uses_free_ports: bool = False


@attrs.frozen
class RunPlan:
    """The steps before the command is executed."""

    prepare: tuple[Prepare, ...] = ()
    starts_dependencies: bool = False  # with an `up`, and a `down` afterwards if the cluster was not running


def plan_run(facts: RunFacts) -> RunPlan | CommandRefusal:
    if refusal := data_refusal(facts.data):
        return refusal
    if facts.has_dependencies:
        return RunPlan(starts_dependencies=True)
    # Volumes and moved ports must belong to a cluster, but it need not run.
    needs_cluster = facts.needs_cluster_volumes or facts.uses_free_ports
    needs_new_cluster = needs_cluster and not facts.data.state.has_cluster
    return RunPlan(creation_steps(facts.data.state) if needs_new_cluster else ())
