"""Decides from the Engine's JSON whether a deployed service is healthy, still starting, or has failed. No I/O.

Docker decides which tasks are up to date, because that depends on fields that swarmtui's records do not have.
"""

from __future__ import annotations

import math
from collections import Counter
from collections.abc import Collection, Mapping, Sequence
from typing import Any

import attrs

from swarmtui.health.convergence import paused_node_text
from swarmtui.health.slot_progress import SlotMark, SlotProgress

# The bounds on how long tasks must stay up (the service's `monitor` period).
STEADY_MIN_S = 1.0
STEADY_MAX_S = 5.0
STUCK_S = 15.0  # longer than a removed service normally takes to free its ports and reservations
CRASH_LOOP_EXITS = 3

_FAILED = ("failed", "rejected")
_ENDED = (*_FAILED, "complete", "shutdown", "orphaned", "remove")


@attrs.frozen
class TaskReport:
    """The fields of a task's JSON that determine its service's health."""

    id: str
    slot: str  # the slot's number, or for a global service the node's ID
    state: str
    desired: str  # the desired state
    error: str
    job_iteration: int
    is_current: bool  # whether Docker counts the task as up to date with its service's spec
    paused_node: str = ""  # the name of its node, if that is paused and the service is global

    @classmethod
    def read(
        cls, task: Mapping[str, Any], service: Mapping[str, Any], is_current: bool, paused_nodes: Mapping[str, str]
    ) -> TaskReport:
        """Read a task. `paused_nodes` has the names of the nodes whose availability is `pause`, by ID."""
        is_global = any(mode.startswith("Global") for mode in service["Spec"]["Mode"])
        return cls(
            task["ID"],
            str(task.get("NodeID") if is_global else task.get("Slot", 0)),
            task["Status"]["State"],
            task["DesiredState"],
            task["Status"].get("Err", ""),
            task.get("JobIteration", {}).get("Index", 0),
            is_current,
            paused_nodes.get(task.get("NodeID", ""), "") if is_global else "",
        )

    @property
    def is_live(self) -> bool:
        return self.state not in _ENDED and self.desired not in ("shutdown", "remove")

    @property
    def is_unplaceable(self) -> bool:
        return self.is_live and self.state == "pending" and bool(self.error)


def has_ended(task: Mapping[str, Any]) -> bool:
    return task["Status"]["State"] in _ENDED


@attrs.frozen
class _TaskCounts:
    """A summary of a service's tasks at one poll."""

    ready_ids: frozenset[str]  # the up-to-date tasks that are running, or have completed for good
    wanted: int  # the number of tasks that the service should have
    is_converged: bool  # the wanted tasks are ready, and no other task is starting or stopping
    state_word: str  # as in `2/3 running`; or else `completed` or `updated`
    activity: str  # the tasks that are on their way, as in `1 preparing, 2 stopping`
    obstacle: str  # why the service is stuck; "" while there is activity


def _count_tasks(service: Mapping[str, Any], tasks: Sequence[TaskReport]) -> _TaskCounts:
    ((mode, sizes),) = service["Spec"]["Mode"].items()  # has one entry, such as {"Replicated": {"Replicas": 3}}
    is_job = mode.endswith("Job")
    restart_condition = (service["Spec"]["TaskTemplate"].get("RestartPolicy") or {}).get("Condition") or "any"
    live = [task for task in tasks if task.is_live]
    # A slot is represented by its newest live task, or else by its newest task.
    latest_by_slot = {task.slot: task for task in (*tasks, *live) if task.desired != "remove"}.values()
    current = [task for task in latest_by_slot if task.is_current]
    ended = [task for task in current if task.state in (*_FAILED, "complete")]
    completed = [task for task in ended if task.state == "complete" and (is_job or restart_condition != "any")]
    running = [task for task in current if task.state == task.desired == "running"]
    used_slots = {task.slot for task in (*live, *ended)}
    # A global service states no number, so it wants one task for each node on which it has one.
    wanted_count = sizes.get("Replicas", sizes.get("TotalCompletions", len(used_slots)))
    ready = frozenset(task.id for task in (*running, *completed))

    activity = [task.state for task in live if not task.is_unplaceable and not task.state == task.desired == "running"]
    activity += ["stopping" for task in tasks if task.state == "running" and not task.is_live]
    obstacles = [task.error for task in current if task.is_unplaceable]
    is_short = len({task.slot for task in (*live, *completed)}) < wanted_count  # fewer slots are filled than wanted
    given_up = [task for task in ended if is_short and task.desired == "shutdown" and task not in completed]
    obstacles += [f"not restarted after: {task.error or 'exit code 0'}" for task in given_up]
    outdated = [task for task in live if not task.is_current]
    if all(task.paused_node for task in outdated):  # Docker's update skips these nodes, and has done the others
        obstacles += [paused_node_text(task.paused_node) for task in outdated]
    has_old_tasks = any(task.state == "running" and not task.is_current for task in tasks)
    has_no_node = mode.startswith("Global") and not wanted_count
    if has_no_node:
        obstacles.append("no node is eligible")
    if is_job or (completed and not running):
        word = "completed"
    elif has_old_tasks:
        word = "updated"
    else:
        word = "running"
    has_wanted_tasks = len(running) == len(live) <= wanted_count <= len(ready)
    return _TaskCounts(
        ready,
        wanted_count,
        is_converged=has_wanted_tasks and not activity and not has_no_node,
        state_word=word,
        activity=", ".join(f"{number} {state}" for state, number in sorted(Counter(activity).items())),
        obstacle="" if activity else "; ".join(dict.fromkeys(obstacles)),
    )


class ServiceHealth:
    """Follows one service over several polls. `earlier_exit_ids` are the tasks that had ended before the deploy."""

    def __init__(self, name: str, earlier_exit_ids: Collection[str]) -> None:
        self.name = name
        self.healthy_at: float | None = None  # when the service first became healthy
        self._seen_exit_ids = set(earlier_exit_ids)
        self._exit_counts = Counter[str]()  # by slot; counted here because Docker deletes old tasks
        self._last_exit_at = -math.inf
        self._last_error = ""
        self._counts: _TaskCounts | None = None
        self._unchanged_since = 0.0

    def restart_timers(self) -> None:
        """Restart the timers after an outage, because time without a leader says nothing about the service."""
        self._counts = None

    def observe(
        self, service: Mapping[str, Any], tasks: Sequence[TaskReport], now: float, others_healthy_at: float = -math.inf
    ) -> SlotProgress:
        """Record a poll, with `tasks` oldest first. The mark is RUNNING if healthy, FAILED if it cannot recover.

        Swarm has no `depends_on`, so a service may crash until its database is up. It is in a crash loop only if it
        also exited after `others_healthy_at`.
        """
        if job := service.get("JobStatus"):
            tasks = [task for task in tasks if task.job_iteration == job["JobIteration"].get("Index", 0)]
        counts = _count_tasks(service, tasks)
        if counts != self._counts:
            self._counts = counts
            self._unchanged_since = now
        self._record_exits(tasks, counts, now)
        mark, reason = self._evaluate_health(service, counts, now - self._unchanged_since, others_healthy_at)
        if mark is SlotMark.RUNNING and self.healthy_at is None:
            self.healthy_at = now
        text = f"{len(counts.ready_ids)}/{counts.wanted} {counts.state_word}"
        if reason:
            text += f"; {reason}"
        return SlotProgress(self.name, mark, text)

    def _record_exits(self, tasks: Sequence[TaskReport], counts: _TaskCounts, now: float) -> None:
        """Count the new exits: tasks that failed, or exited with 0 although they should keep running."""
        for task in tasks:
            is_restarted = task.state == "complete" and task.is_current and task.id not in counts.ready_ids
            if (task.state in _FAILED or is_restarted) and task.id not in self._seen_exit_ids:
                self._seen_exit_ids.add(task.id)
                if task.is_current:
                    self._exit_counts[task.slot] += 1
                self._last_exit_at = now
                self._last_error = task.error or "exit code 0"

    def _evaluate_health(
        self, service: Mapping[str, Any], counts: _TaskCounts, unchanged_s: float, others_healthy_at: float
    ) -> tuple[SlotMark, str]:
        """Return the service's mark and the reason to show beside it."""
        update = service.get("UpdateStatus") or {}
        state = update.get("State")
        error = f": {self._last_error}" if self._last_error else ""
        if state == "paused" and counts.is_converged and counts.state_word == "completed":
            state = "completed"  # not a failure: Docker also pauses an update when a one-off task exits quickly
        is_stable = counts.is_converged and unchanged_s >= _stability_period_s(service)
        if state == "rollback_started" and is_stable and "Global" in service["Spec"]["Mode"]:
            state = "rollback_completed"  # Docker never says so if the service had no task left
        if state in ("paused", "rollback_paused", "rollback_completed"):
            return SlotMark.FAILED, f"{update.get('Message', state)}{error}"
        if counts.obstacle and not counts.is_converged:
            mark = SlotMark.FAILED if unchanged_s >= STUCK_S else SlotMark.WAITING
            return mark, counts.obstacle
        if state == "rollback_started":
            return SlotMark.MOVING, f"rolling back{error}"
        if is_stable:
            return (SlotMark.MOVING, "update in progress") if state == "updating" else (SlotMark.RUNNING, "")
        if max(self._exit_counts.values(), default=0) >= CRASH_LOOP_EXITS and self._last_exit_at > others_healthy_at:
            return SlotMark.FAILED, f"keeps failing{error}"
        activity = "verifying" if counts.is_converged else counts.activity or "waiting for Docker"
        if error:
            activity += f"; last exit{error}"
        return SlotMark.MOVING, activity


def _stability_period_s(service: Mapping[str, Any]) -> float:
    monitor_ns: int = (service["Spec"].get("UpdateConfig") or {}).get("Monitor", 0)
    return min(max(monitor_ns / 1e9, STEADY_MIN_S), STEADY_MAX_S) if monitor_ns else STEADY_MAX_S
