"""Follows a stack on a Docker swarm until each of its services is healthy or has failed."""

from __future__ import annotations

import json
import math
from collections.abc import Collection, Sequence

import trio

from swarmtui.commands.docker_swarm.deploy.health import ServiceHealth, TaskReport, has_ended
from swarmtui.commands.docker_swarm.waiting import OUTAGE_MAX_S
from swarmtui.commands.framework.errors import CommandFailed, TryLater
from swarmtui.commands.framework.output import Failure, Line, Note, Output
from swarmtui.docker_swarm.client import DockerSwarm, filters
from swarmtui.docker_swarm.errors import SwarmError
from swarmtui.health.slot_progress import SlotMark, SlotProgress
from swarmtui.objects.stacks import STACK_LABEL

POLL_S = 0.5


class StackWatch:
    """Waits for a deployed stack. Call `record_earlier_exits` before the deploy, so that old failures are ignored."""

    def __init__(self, swarm: DockerSwarm, stack: str, out: Output, *, quiet: bool) -> None:
        self._swarm = swarm
        self._stack = stack
        self._out = out
        self._quiet = quiet
        self._label_filter = [f"{STACK_LABEL}={stack}"]
        self._earlier_exit_ids: set[str] = set()
        self._states: list[SlotProgress] = []  # of the services, at the last successful poll
        self._outage_error = ""

    async def record_earlier_exits(self) -> None:
        tasks = await self._swarm.get("/tasks", filters(label=self._label_filter))
        self._earlier_exit_ids = {task["ID"] for task in tasks if has_ended(task)}

    async def wait(self, names: Collection[str], limit_s: float) -> None:
        """Wait until the services are healthy, or raise CommandFailed. Raises TryLater if the swarm is unreachable."""
        with trio.move_on_after(limit_s) as timeout:
            await self._poll_until_settled([ServiceHealth(name, self._earlier_exit_ids) for name in names])
        see = f"see: swarmtui stack ps --no-trunc {self._stack}"
        if self._outage_error:
            raise TryLater(f"stack {self._stack} was deployed, but its state is unknown: {self._outage_error}")
        unhealthy = [state for state in self._states if state.mark is not SlotMark.RUNNING]
        for state in unhealthy:
            self._out.show(Failure(f"{state.name}: {state.text}"))
        if timeout.cancelled_caught:
            raise CommandFailed(f"stack {self._stack} is not healthy after {limit_s:g} s, and Docker continues; {see}")
        if unhealthy:
            raise CommandFailed(f"the deploy of stack {self._stack} failed; {see}")
        self._out.show(Line(f"stack {self._stack} is healthy"))

    async def _poll_until_settled(self, services: Sequence[ServiceHealth]) -> None:
        """Poll until every service is healthy or has failed, or the swarm has not answered for OUTAGE_MAX_S."""
        answered_at = trio.current_time()
        while trio.current_time() - answered_at < OUTAGE_MAX_S:
            try:
                states = await self._poll_services(services)
            except SwarmError as error:
                if not self._outage_error:
                    self._out.show(Note(f"{error}; still waiting"))
                self._outage_error = str(error)
                for service in services:
                    service.restart_timers()
            else:
                for state in states:
                    if not self._quiet and state not in self._states and state.mark is not SlotMark.FAILED:
                        self._out.show(Line(f"{state.name}: {state.text}"))
                marks = [state.mark for state in states]
                previous_marks = [state.mark for state in self._states]
                # A failure must last for two polls, because the service may recover once another one is healthy.
                is_settled = {*marks} <= {SlotMark.RUNNING, SlotMark.FAILED} and marks == previous_marks
                self._states = states
                self._outage_error = ""
                answered_at = trio.current_time()
                if is_settled or {*marks} == {SlotMark.RUNNING}:
                    return
            await trio.sleep(POLL_S)

    async def _poll_services(self, services: Sequence[ServiceHealth]) -> list[SlotProgress]:
        # Read the services after the tasks, so that a rollback is noticed: it makes old tasks look up to date.
        tasks = await self._swarm.get("/tasks", filters(label=self._label_filter))
        up_to_date = await self._swarm.get(
            "/tasks", {"filters": json.dumps({"label": self._label_filter, "_up-to-date": ["true"]})}
        )
        nodes_json = await self._swarm.get("/nodes")
        node_states = {node["ID"]: node["Status"]["State"] for node in nodes_json}
        paused = {
            node["ID"]: node.get("Description", {}).get("Hostname", node["ID"])
            for node in nodes_json
            if node["Spec"].get("Availability") == "pause"
        }
        services_json = await self._swarm.get("/services", filters(label=self._label_filter))
        services_by_name = {service["Spec"]["Name"]: service for service in services_json}

        up_to_date_ids = {task["ID"] for task in up_to_date}
        states = []
        # Skip the unfinished tasks on lost nodes: Docker reports them as running until the node returns.
        tasks = [
            task
            for task in tasks
            if has_ended(task) or not task.get("NodeID") or node_states.get(task["NodeID"]) == "ready"
        ]
        tasks.sort(key=lambda task: task["CreatedAt"])
        for health in services:
            if (service := services_by_name.get(health.name)) is None:
                states.append(SlotProgress(health.name, SlotMark.FAILED, "the service was removed"))
                continue
            if "unknown" in node_states.values():  # a new leader has not heard from every node yet
                health.restart_timers()
            service_tasks = (task for task in tasks if task["ServiceID"] == service["ID"])
            reports = [TaskReport.read(task, service, task["ID"] in up_to_date_ids, paused) for task in service_tasks]
            states.append(health.observe(service, reports, trio.current_time(), _last_healthy_at(services)))
        return states


def _last_healthy_at(services: Sequence[ServiceHealth]) -> float:
    return max((service.healthy_at for service in services if service.healthy_at is not None), default=-math.inf)
