"""The diff of a deploy, as lines for people and as JSON."""

from collections.abc import Collection, Iterator, Mapping, Sequence
from typing import Any

import attrs

from swarmtui.commands.docker_swarm.deploy.diff import ServiceDiff
from swarmtui.commands.docker_swarm.deploy.plan import Stage
from swarmtui.docker_swarm.replacement import UNCERTAIN_REPLACEMENT, Replacement
from swarmtui.docker_swarm.spec_fields import value_text
from swarmtui.objects.dependencies import describe_waiting
from swarmtui.objects.states import DependencyCondition

REPLACEMENT_TEXTS = {
    Replacement.NONE: "no task is replaced",
    Replacement.SOME: "some tasks are replaced",
    Replacement.ALL: "every task is replaced",
    Replacement.JOB: "the job runs again",
}
UNCERTAIN = "maybe"  # in JSON
ROLLBACK_NOTE = "an update of a service overwrites the spec that a rollback returns to"


@attrs.frozen
class DeployReport:
    """The diff of one deploy.

    `changes` covers objects other than services. `conversions` lists, by service, how the result differs from `docker
    stack deploy`.
    """

    stack: str
    files: Sequence[str]
    changes: Sequence[str]
    services: Sequence[ServiceDiff]
    conversions: Mapping[str, Sequence[str]]
    stages: Sequence[Stage]

    def lines(self) -> list[str]:
        lines = [f"read {', '.join(self.files)}", *self.changes]
        for service in self.services:
            lines += [_heading(service), *(f"  {line}" for line in self._detail_lines(service))]
        kept = {service.name for service in self.services if _gets_no_new_task(service)}
        if len(self.stages) > 1:
            lines += [describe_stage(number, stage, kept) for number, stage in enumerate(self.stages, start=1)]
        if any(_action_name(service) == "update" for service in self.services):
            lines.append(ROLLBACK_NOTE)
        return lines

    def json(self) -> dict[str, Any]:
        services = [
            {
                "Name": service.name,
                "Action": _action_name(service),
                "Replaces": UNCERTAIN if _is_uncertain(service) else service.replacement or Replacement.NONE,
                "Fields": [{"Field": change.name, "Old": change.old, "New": change.new} for change in service.fields],
                "Conversions": list(self.conversions.get(service.name, ())),
            }
            for service in self.services
        ]
        fields = {"Stack": self.stack, "Files": list(self.files), "Changes": list(self.changes), "Services": services}
        return fields | {"Stages": [list(stage.services) for stage in self.stages]}

    def _detail_lines(self, service: ServiceDiff) -> Iterator[str]:
        for change in service.fields:
            yield change.text if service.replacement else f"{change.name}: {value_text(change.field, change.new)}"
        yield from self.conversions.get(service.name, ())


def describe_stage(number: int, stage: Stage, kept: Collection[str]) -> str:
    """Say what the stage waits for. The services in `kept` get no new task, so such a migration does not run again."""
    dependencies = dict.fromkeys(attrs.evolve(dependency, required=True) for dependency in stage.dependencies)
    migrations = (dependency for dependency in dependencies if dependency.condition is DependencyCondition.COMPLETED)
    not_run = [dependency for dependency in migrations if dependency.service in kept]
    parts = [f"stage {number}: {', '.join(stage.services)}"]
    if awaited := [dependency for dependency in dependencies if dependency not in not_run]:
        parts.append(describe_waiting(awaited))
    parts += [f"{dependency.service} does not run again, so its last run decides" for dependency in not_run]
    return "; ".join(parts)


def _gets_no_new_task(service: ServiceDiff) -> bool:
    is_scaled = any(change.field[0] == "Mode" for change in service.fields)
    return service.replacement is Replacement.NONE and not is_scaled


def _action_name(service: ServiceDiff) -> str:
    if service.replacement is None:
        return "create"
    return "update" if service.fields or service.replacement is not Replacement.NONE else "keep"


def _is_uncertain(service: ServiceDiff) -> bool:
    return service.replacement is Replacement.NONE and bool(service.uncertain_task_ids)


def _heading(service: ServiceDiff) -> str:
    if _is_uncertain(service):
        return f"update service {service.name}: {UNCERTAIN_REPLACEMENT}"
    effect = f": {REPLACEMENT_TEXTS[service.replacement]}" if service.replacement else ""
    return f"{_action_name(service)} service {service.name}{effect}"
