"""Makes plans from specs and records, without a cluster."""

import attrs

from swarmtui.commands.cluster.query.views import TableSnapshot
from swarmtui.commands.local.apply.inputs import ApplyFacts, ApplyRequest, Verb
from swarmtui.commands.local.apply.plan import plan_apply
from swarmtui.project.cluster_file import nodes_only_file


def plan(wanted, stored=(), tasks=(), facts=None, verb=Verb.UP, others=(), jobs=None, **options):
    services = {spec.name: spec for spec in wanted}
    file = attrs.evolve(nodes_only_file("shop", 1, 0), services=services, inactive_services=others, jobs=jobs or {})
    tables = TableSnapshot(0, False, services=tuple(stored), tasks=tuple(tasks))
    return plan_apply(
        ApplyRequest(verb=verb, file=file, **options), ApplyFacts(tables=tables, wanted_specs=services, **facts or {})
    )


def decide(file, *stored, **options):
    (decision,) = plan([file], stored, **options).decisions
    return decision
