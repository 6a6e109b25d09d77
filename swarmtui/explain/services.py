"""Explains a service's failing update and its placement, by running the scheduler's checks on every node."""

import shlex
from collections import Counter
from collections.abc import Mapping, Sequence

from swarmtui.explain import rules
from swarmtui.explain.explanation import Explanation
from swarmtui.explain.facts import Facts
from swarmtui.objects.comparing.spec_merging import differing_keys
from swarmtui.objects.constraints import node_attribute
from swarmtui.objects.counting import count_replicas, down_nodes
from swarmtui.objects.dependencies import waits_for_port
from swarmtui.objects.events.data import Assignment
from swarmtui.objects.health import is_paused
from swarmtui.objects.jobs import describe_job, run_progress
from swarmtui.objects.records import Service, Task
from swarmtui.objects.slots.account import SlotAccount, account_for_slots
from swarmtui.objects.slots.crash_loops import find_crash_loop, list_exits
from swarmtui.objects.specs import GlobalMode, ServiceSpec
from swarmtui.objects.states import TaskState
from swarmtui.placement.choice import best_node, spread_keys
from swarmtui.placement.filters import why_refused
from swarmtui.placement.node_usage import NodeUsage, cluster_usage, is_active, service_version
from swarmtui.placement.rebalance import plan_moves, sample_task, why_no_rebalance

HEADINGS = ("NODE", "OWN", "ALL", "WHY")
TASKS_NAMED = 2  # the most tasks that are named in one node's row

PlacementCounts = Mapping[str, tuple[int, int]]


def placement_counts(facts: Facts, service_id: str) -> PlacementCounts:
    """Map each task ID to the task counts on its node when it was placed: (tasks of this service, all tasks)."""
    counts: dict[str, tuple[int, int]] = {}
    for event in facts.events:
        if event.object != service_id:
            continue
        if assignment := Assignment.from_event(event):
            pairs = zip(assignment.had[::2], assignment.had[1::2], strict=True)
            counts.update(zip(assignment.tasks, pairs, strict=True))
    return counts


def explain_service(service: Service, facts: Facts) -> Explanation:
    name = service.name
    tasks = list(facts.tasks.values())
    service_tasks = [task for task in tasks if task.service_id == service.id]
    halted = {node.id for node in facts.nodes.values() if node.name in facts.halted}
    running, desired = count_replicas(service, service_tasks, down_nodes(facts.nodes.values()), halted)
    slots = account_for_slots(service, service_tasks, facts.nodes.values(), halted)
    if service.left_out:
        answer = [f"{name} is stopped, because up did not start it."]
    elif service.stopped:
        answer = [f"{name} is stopped."]
    elif service.is_job:
        answer = [f"{name} is a job, whose tasks run until they are done; running now: {running}."]
    else:
        answer = [f"{name} runs {running} of {desired} tasks."]
    if not service.stopped:
        answer += _describe_outcome_and_failures(service, service_tasks, slots, running < desired, facts.now)
    if paused := [facts.task_name(task) for task in service_tasks if is_paused(task)]:
        answer.append(f"Paused: {', '.join(paused)}.")
    pending = Counter(
        task.status.error for task in service_tasks if is_active(task) and task.status.state is TaskState.PENDING
    )
    answer += [f"{count} cannot be placed: {error}." for error, count in pending.items() if error]
    starting = [
        task for task in service_tasks if is_active(task) and TaskState.PENDING < task.status.state < TaskState.RUNNING
    ]
    if starting:
        why = starting[0].status.error if waits_for_port(starting[0]) else "has a node but is not running yet"
        answer.append(f"{facts.task_name(starting[0])} {why}.")
    if not facts.leader:
        answer.append("There is no leader, so nothing is placed or replaced now.")
    update = describe_failing_update(service, slots, running < desired)
    if update and not any(pending):  # no task has a placement error, so the table of nodes would not help
        return Explanation(f"service {name}", [" ".join(answer), *update], [rules.UPDATE])
    answer += update
    if isinstance(service.mode, GlobalMode):
        answer.append("It is global: every eligible node runs one task.")
    if keys := spread_keys(sample_task(service)):
        answer.append(f"It is spread evenly by {', then by '.join(keys)} before nodes are compared.")
    if service.moves:
        answer.append("It is being rebalanced.")
    elif not why_no_rebalance(service):
        moves = plan_moves(service, facts.nodes.values(), tasks, facts.now)
        if moves:
            answer.append(
                f"Running tasks stay where they are; `swarmtui service rebalance {name}` would move {len(moves)}."
            )
    legend = f"OWN counts a node's tasks of {name}, ALL those of every service."
    return Explanation(
        f"service {name}", [" ".join(answer), legend], [rules.PLACEMENT], HEADINGS, node_rows(service, facts)
    )


def _describe_outcome_and_failures(
    service: Service, tasks: Sequence[Task], slots: Sequence[SlotAccount], lacks_tasks: bool, now: float
) -> list[str]:
    """Describe the last run or update, and any failures that explain missing tasks.

    `lacks_tasks` means that fewer tasks run than are desired.
    """
    sentences = []
    update = service.update_status
    failed = [task_exit for task_exit in list_exits(slots) if task_exit.failed]
    if service.is_job:
        run = run_progress(service, tasks)
        error = f" ({run.error})" if run.error else ""
        sentences.append(f"Its run: {describe_job(service, run)}{error}.")
    elif update is not None and (update.state.is_paused or update.state.is_rollback):
        sentences.append(f"Its last change: {update.message}.")
    loop = None if service.wants_none else find_crash_loop(slots, now)
    if loop:
        sentences.append(f"It is {loop.text(now)}.")
    elif given_up := [slot for slot in slots if slot.is_wanted and slot.failure and not service.is_job]:
        sentences.append(f"Its last failure: {given_up[-1].failure}.")
        if any(slot.has_failed_step for slot in given_up):
            sentences.append("Whatever the restart policy, the steps run again only at the next up or start.")
        else:
            sentences.append(f"The restart policy allows no new task in {len(given_up)} of its slots.")
    elif lacks_tasks and not sentences and failed:
        sentences.append(f"Its last failure: {failed[-1].why}.")
    return sentences


def node_rows(service: Service, facts: Facts) -> list[tuple[str, ...]]:
    """Return a row per node: why it was chosen, and whether it would get another task."""
    sample = sample_task(service)
    prior_counts = placement_counts(facts, service.id)
    usages = list(cluster_usage(facts.nodes.values(), facts.tasks.values()).nodes.values())
    best = best_node(sample, usages, facts.now)
    is_global = any(task.service_id == service.id and not task.slot for task in facts.tasks.values())
    rows: list[tuple[str, ...]] = []
    for usage in usages:
        service_tasks = [task for task in usage.tasks.values() if task.service_id == service.id and is_active(task)]
        placed = sorted(
            (task for task in service_tasks if task.status.state > TaskState.PENDING), key=lambda task: task.slot
        )
        counts = (str(len(service_tasks)), str(usage.active))
        if is_global:
            for task in service_tasks:  # do not count the task's own reservation against it
                usage.drop(task.id)
        refusal = why_refused(usage, sample)
        if is_global and placed:
            why = "chosen: eligible"
        elif is_global:
            why = f"not eligible: {refusal}" if refusal else "eligible"
        elif refusal or best is None:
            verdict = f"{_describe_placed_tasks(placed, prior_counts)}; no more" if placed else "not eligible"
            why = f"{verdict}: {refusal}"
        else:
            rank_text = _describe_rank(usage, best, sample, usages, facts.now)
            verdict = _describe_placed_tasks(placed, prior_counts) if placed else "eligible"
            why = f"{verdict}; {rank_text}"
        rows.append((usage.node.name, *counts, why))
    return rows


def _describe_placed_tasks(tasks: Sequence[Task], prior_counts: PlacementCounts) -> str:
    """Name the tasks for which a node was chosen, each with the node's task counts at that time, if known."""

    def describe_task(task: Task) -> str:
        if task.id in prior_counts:
            return f"{task.name} (it had {prior_counts[task.id][0]} own, {prior_counts[task.id][1]} in total)"
        return f"{task.name} (rebalanced)" if task.node_hint == task.node_id else task.name

    more = f" and {len(tasks) - TASKS_NAMED} more" if len(tasks) > TASKS_NAMED else ""
    return f"chosen for {', '.join(map(describe_task, tasks[:TASKS_NAMED]))}{more}"


def _describe_rank(usage: NodeUsage, best: NodeUsage, sample: Task, usages: Sequence[NodeUsage], now: float) -> str:
    """Describe the first scheduling criterion on which this node ranks below the best one."""
    node_criteria = _ranking_criteria(usage, sample, usages, now)
    best_criteria = _ranking_criteria(best, sample, usages, now)
    for (count, criterion), (best_count, _) in zip(node_criteria, best_criteria, strict=True):
        if count > best_count:
            return f"after {best.node.name}: {count} {criterion} versus {best_count}"
    return "first choice for the next task"


def _ranking_criteria(usage: NodeUsage, sample: Task, usages: Sequence[NodeUsage], now: float) -> list[tuple[int, str]]:
    """Return the counts by which the scheduler ranks a node, most important first, each with its description."""
    group_counts = []
    for key in spread_keys(sample):
        value = node_attribute(usage.node, key)
        usages = [other for other in usages if node_attribute(other.node, key) == value]
        group = f"in {key.rpartition('.')[2]} {value or '(not set)'}"
        group_counts.append((sum(other.active_task_count(sample.service_id) for other in usages), group))
    return [
        *group_counts,
        (usage.penalty(service_version(sample), now), "recent failures"),
        (usage.active_task_count(sample.service_id), "own"),
        (usage.active, "in total"),
    ]


def describe_failing_update(service: Service, slots: Sequence[SlotAccount], lacks_tasks: bool) -> list[str]:
    """Return paragraphs about the last update if it is paused or its tasks fail, or else an empty list.

    `lacks_tasks` means that fewer tasks run than are desired.
    """
    before = service.previous_spec
    status = service.update_status
    if before is None or service.stopped or service.is_job or service.restarted:
        return []
    if status is not None and status.state.is_rollback:
        return []
    has_paused = status is not None and status.state.is_paused
    has_new_tasks = before.task_template != service.spec.task_template
    if not has_paused:
        has_failing_tasks = lacks_tasks and has_new_tasks and any(task_exit.failed for task_exit in list_exits(slots))
        if not has_failing_tasks:
            return []
    changes = [_describe_change(key, before, service.spec) for key in differing_keys(before, service.spec)]
    if not changes and service.previous_image_id not in ("", service.image_id):
        changes = ["image (a newer one of the same name)"]
    if not changes:
        return []
    return [
        f"The last update changed: {', '.join(changes)}.",
        f"To roll it back, press B on the service in the console, or run `swarmtui service rollback {service.name}`.",
    ]


def _describe_change(key: str, before: ServiceSpec, after: ServiceSpec) -> str:
    """Describe one changed key. Values are shown only for the command and the image, since others may be secret."""
    old = _shown_value(key, before)
    new = _shown_value(key, after)
    return f"{key} (from `{old}` to `{new}`)" if old and new else key


def _shown_value(key: str, spec: ServiceSpec) -> str:
    container = spec.task_template.container_spec
    if key == "image":
        return container.image
    if key == "command":
        return shlex.join((*container.command, *container.args))
    return ""
