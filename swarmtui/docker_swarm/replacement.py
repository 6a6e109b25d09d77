"""Predicts which tasks Docker replaces when a service is updated, by the rule of swarmkit's `IsTaskDirty`.

The new spec is compared with each task's own spec, because after a paused update the tasks have different specs.

Docker keeps a task whose placement differs from its service's, or whose registry login does, but not one that differs
in both. The API shows no login, so the fate of such a task cannot be predicted.
"""

import enum
from collections.abc import Mapping, Sequence
from typing import Any

import attrs

from swarmtui.docker_swarm.fields import JsonFields
from swarmtui.objects.constraints import meets_placement
from swarmtui.objects.records import Node
from swarmtui.objects.specs import Placement

UNCERTAIN_REPLACEMENT = "a task is replaced if the registry login has been renewed since it started"


class Replacement(enum.StrEnum):
    NONE = "none"
    SOME = "some"
    ALL = "all"
    JOB = "job"  # Docker runs a job again at every update


@attrs.frozen
class CurrentTask:
    """A task that an update may replace, with the relevant parts of its spec in Docker's stored form."""

    template: Mapping[str, Any] = attrs.field(repr=False)
    endpoint: Mapping[str, Any] | None
    node: Node | None
    may_have_older_login: bool = False


def predict_replacement(spec: Mapping[str, Any], tasks: Sequence[CurrentTask]) -> Replacement:
    """Predict which tasks an update to `spec` replaces. `spec` must be in Docker's stored form."""
    if any(mode.endswith("Job") for mode in spec["Mode"]):
        return Replacement.JOB
    replaced_count = sum(_needs_replacement(task, spec) for task in tasks)
    if not replaced_count or _is_stopped(spec):
        return Replacement.NONE
    return Replacement.ALL if replaced_count == len(tasks) else Replacement.SOME


def depends_on_login(spec: Mapping[str, Any], task: CurrentTask) -> bool:
    """Whether an update to `spec` keeps the task only if that has the same registry login as the service will have."""
    is_kept = predict_replacement(spec, [task]) is Replacement.NONE and not _is_stopped(spec)
    return is_kept and _differs_only_in_placement(task.template, spec["TaskTemplate"])


def may_have_older_login(task: Mapping[str, Any], service: Mapping[str, Any]) -> bool:
    """Whether the service has been written since the task was created. Both are Docker's JSON."""
    fields = JsonFields(service)
    if "PreviousSpec" not in fields and "UpdateStatus" not in fields:
        return False
    # Every write clears the status of the update. `UpdatedAt` is later, because the end of the update sets it too.
    written_at = fields["UpdateStatus"].time("StartedAt") or fields.time("UpdatedAt")
    return JsonFields(task).time("CreatedAt") < written_at


def _is_stopped(spec: Mapping[str, Any]) -> bool:
    return bool(spec["Mode"].get("Replicated") == {"Replicas": 0})


def may_keep_old_ports(spec: Mapping[str, Any], tasks: Sequence[CurrentTask]) -> bool:
    """Whether an update to `spec`, or its rollback, may keep a task although its ports change.

    Docker keeps a task, with its old ports, if only the placement has changed and the task's node still fits. This
    function ignores which node that is. Even if the update moves the task, its new node may also meet the old
    constraints, and then a rollback keeps it.
    """
    return predict_replacement(spec, tasks) is not Replacement.JOB and any(
        _differs_only_in_placement(task.template, spec["TaskTemplate"])
        and _endpoint_settings(task.endpoint) != _endpoint_settings(spec.get("EndpointSpec"))
        for task in tasks
    )


def _differs_only_in_placement(old: Mapping[str, Any], new: Mapping[str, Any]) -> bool:
    return old != new and {**old, "Placement": None} == {**new, "Placement": None}


def _endpoint_settings(endpoint: Mapping[str, Any] | None) -> tuple[str, set[frozenset[tuple[str, Any]]]]:
    endpoint = endpoint or {}
    return endpoint.get("Mode", "vip"), {frozenset(port.items()) for port in endpoint.get("Ports", ())}


def _needs_replacement(task: CurrentTask, spec: Mapping[str, Any]) -> bool:
    template = spec["TaskTemplate"]
    if task.template == template:
        return task.endpoint != spec.get("EndpointSpec")
    if not _differs_only_in_placement(task.template, template) or task.node is None:
        return True
    # If the node still fits, Docker keeps the task without looking at its ports.
    return not meets_placement(
        task.node, Placement(constraints=tuple(template.get("Placement", {}).get("Constraints", ())))
    )
