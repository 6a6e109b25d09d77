"""Compares the specs that a deploy would post with the services and tasks of a Docker swarm."""

import json
from collections import defaultdict
from collections.abc import Collection, Iterator, Mapping, Sequence
from typing import Any

import attrs

from swarmtui.commands.docker_swarm.volumes.pins import PinPlan
from swarmtui.docker_swarm.client import DockerSwarm, filters
from swarmtui.docker_swarm.engine import version_numbers
from swarmtui.docker_swarm.fields import JsonFields
from swarmtui.docker_swarm.replacement import (
    CurrentTask,
    Replacement,
    depends_on_login,
    may_have_older_login,
    may_keep_old_ports,
    predict_replacement,
)
from swarmtui.docker_swarm.spec_diff import FieldChange, changed_fields
from swarmtui.docker_swarm.spec_fields import field_name
from swarmtui.docker_swarm.stored_spec import StoredForm
from swarmtui.health.stalled_update import stalled_update_trouble, unreported_update_note
from swarmtui.health.verdict import judge_services
from swarmtui.objects.records import Node, Service

LIVE_DESIRED_STATES = ("new", "pending", "assigned", "accepted", "ready", "running")
UNFINISHED_UPDATES = ("updating", "paused", "rollback_started", "rollback_paused")

Json = Mapping[str, Any]


@attrs.frozen
class ServiceDiff:
    """How a deploy changes one service."""

    name: str
    fields: tuple[FieldChange, ...]
    replacement: Replacement | None  # which tasks are replaced; None for a new service
    ignored_fields: tuple[str, ...] = ()  # those that the engine is too old for
    keeps_old_ports: bool = False  # a task may be kept although its ports change; see `ports`
    is_scaled_up: bool = False
    ended_task_ids: frozenset[str] = frozenset()  # the tasks that are replaced, or all after a scale to 0
    uncertain_task_ids: frozenset[str] = frozenset()  # those that are replaced if the registry login has been renewed

    @property
    def starts_tasks(self) -> bool:
        return self.replacement is not Replacement.NONE or self.is_scaled_up


@attrs.frozen
class Deployed:
    """A stack's current state, as unredacted JSON."""

    services: Mapping[str, Json] = attrs.field(repr=False)  # by name
    tasks: Mapping[str, Sequence[Json]] = attrs.field(repr=False)  # by service ID
    outdated_task_ids: Collection[str]  # the tasks that an unfinished update has not reached
    nodes: Mapping[str, Node]  # by ID
    form: StoredForm  # converts specs to the form in which Docker stores them, so that they can be compared


async def read_deployed_stack(
    swarm: DockerSwarm, services: Mapping[str, Json], networks: Collection[str], pins: PinPlan
) -> Deployed:
    """Read the services' tasks, nodes and networks. `networks` are the names or IDs that the new specs refer to.

    The nodes have the labels that `pins` will write first. Without those, a new pin would seem to replace every task.
    """
    ids = [service["ID"] for service in services.values()]
    tasks = []
    if ids:
        tasks = await swarm.get_unredacted("/tasks", filters(service=ids))
    by_service = defaultdict(list)
    for task in tasks:
        by_service[task["ServiceID"]].append(task)
    templates = [*(service["Spec"]["TaskTemplate"] for service in services.values()), *(task["Spec"] for task in tasks)]
    targets = {*networks, *(network["Target"] for template in templates for network in template.get("Networks", ()))}
    form = StoredForm(version_numbers(swarm.api_version), await swarm.network_names(targets))
    nodes = pins.labelled(await swarm.nodes())
    outdated = await _outdated_task_ids(swarm, services, tasks)
    return Deployed(services, by_service, outdated, {node.id: node for node in nodes}, form)


def has_unfinished_update(service: Json) -> bool:
    return (service.get("UpdateStatus") or {}).get("State") in UNFINISHED_UPDATES


async def _outdated_task_ids(swarm: DockerSwarm, services: Mapping[str, Json], tasks: Sequence[Json]) -> set[str]:
    ids = [service["ID"] for service in services.values() if has_unfinished_update(service)]
    if not ids:
        return set()
    up_to_date = await swarm.get("/tasks", {"filters": json.dumps({"service": ids, "_up-to-date": ["true"]})})
    return {task["ID"] for task in tasks if task["ServiceID"] in ids} - {task["ID"] for task in up_to_date}


def diff_service(
    posted: Json, deployed: Deployed, credentials: Collection[str], *, sends_login: bool = False
) -> ServiceDiff:
    """Compare a posted spec with the deployed service, hiding `credentials` wherever they appear."""
    name = posted["Name"]
    new = deployed.form.stored_service(posted)
    ignored_fields = tuple(dict.fromkeys(map(field_name, deployed.form.unsupported_fields(posted))))
    if (service := deployed.services.get(name)) is None:
        fields = changed_fields({"Name": name}, new, credentials)
        # Hide the empty objects, except for the mode, where `Global: {}` is the whole setting.
        shown_fields = tuple(change for change in fields if change.new != {} or change.field[0] == "Mode")
        return ServiceDiff(name, shown_fields, None, ignored_fields)
    old = deployed.form.stored_service(service["Spec"])
    tasks_by_id = dict(_current_tasks(service, deployed))
    tasks = list(tasks_by_id.values())
    # A task with the old spec need not exist now, but a rollback would create one.
    after_rollback = CurrentTask(old["TaskTemplate"], old.get("EndpointSpec"), None)
    keeps_old_ports = bool(tasks) and may_keep_old_ports(new, [*tasks, after_rollback])
    fields = changed_fields(old, new, credentials)
    is_scaled_up = _replicas(new) > _replicas(old)
    is_stopped = _replicas(new) == 0 < _replicas(old)
    ended_ids = frozenset(
        id for id, task in tasks_by_id.items() if is_stopped or predict_replacement(new, [task]) is Replacement.ALL
    )
    replacement = predict_replacement(new, tasks)
    uncertain_ids = frozenset(
        id for id, task in tasks_by_id.items() if _is_uncertain(task, old, new, sends_login=sends_login)
    )
    return ServiceDiff(
        name, tuple(fields), replacement, ignored_fields, keeps_old_ports, is_scaled_up, ended_ids, uncertain_ids
    )


def _is_uncertain(task: CurrentTask, old: Json, new: Json, *, sends_login: bool) -> bool:
    if not depends_on_login(new, task):
        return False
    has_shown_same_login = depends_on_login(old, task)  # it has outlived such an update already
    return sends_login or (task.may_have_older_login and not has_shown_same_login)


def _replicas(spec: Json) -> int:
    return JsonFields(spec)["Mode"]["Replicated"].get("Replicas", 0)


async def find_stalled_updates(swarm: DockerSwarm, diffs: Sequence[ServiceDiff], deployed: Deployed) -> list[Service]:
    """Return the unchanged services whose update has stalled. Docker restarts its updater only for a different spec."""
    with_old_tasks = (diff for diff in diffs if diff.replacement in (Replacement.SOME, Replacement.ALL))
    ids = {deployed.services[diff.name]["ID"] for diff in with_old_tasks if not diff.fields}
    if not ids:
        return []
    snapshot = await swarm.snapshot(tasks=ids)
    services = (service for service in snapshot.services if service.id in ids)
    return [
        verdict.service
        for verdict in judge_services(services, snapshot.tasks, snapshot.nodes)
        if stalled_update_trouble(verdict.service, verdict.tasks, verdict.nodes, snapshot.time)
        or unreported_update_note(verdict.service, verdict.convergence, verdict.tasks, verdict.nodes, snapshot.time)
    ]


def without_replacements(diffs: Sequence[ServiceDiff], names: Collection[str]) -> list[ServiceDiff]:
    """Return the diffs, with those of these services saying that no task is replaced."""
    return [
        attrs.evolve(diff, replacement=Replacement.NONE, ended_task_ids=frozenset()) if diff.name in names else diff
        for diff in diffs
    ]


def _current_tasks(service: Json, deployed: Deployed) -> Iterator[tuple[str, CurrentTask]]:
    """Yield the tasks that an update may replace, with their IDs: the live ones, or else the latest."""
    tasks = [task for task in deployed.tasks.get(service["ID"], ()) if task["DesiredState"] != "remove"]
    live = [task for task in tasks if task["DesiredState"] in LIVE_DESIRED_STATES]
    if not live and service["Spec"]["Mode"].get("Replicated") != {"Replicas": 0}:
        live = sorted(tasks, key=lambda task: task["CreatedAt"])[-1:]
    for task in live:
        # The API does not show a task's ports, so take them from the service spec that created the task.
        spec = service.get("PreviousSpec", {}) if task["ID"] in deployed.outdated_task_ids else service["Spec"]
        endpoint = deployed.form.stored_service({"EndpointSpec": spec.get("EndpointSpec")}).get("EndpointSpec")
        node = deployed.nodes.get(task.get("NodeID", ""))
        template = deployed.form.stored_task(task["Spec"])
        yield task["ID"], CurrentTask(template, endpoint, node, may_have_older_login(task, service))
