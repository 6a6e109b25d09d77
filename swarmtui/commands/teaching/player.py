"""Runs a lesson's steps on its cluster, both in the console and for `--check`."""

from __future__ import annotations

import shlex
from collections.abc import Awaitable, Callable, Sequence

import trio

from swarmtui.client import Cluster
from swarmtui.client.errors import ClientError
from swarmtui.commands.framework.errors import CommandFailed
from swarmtui.commands.framework.request_log import RequestLog
from swarmtui.commands.teaching.node_values import NodeValues
from swarmtui.lessons.lesson import LessonStep
from swarmtui.lessons.variables import NONE, OUTCOME, LessonCondition, Variables, collect_variables, fill_placeholders
from swarmtui.util.exception_groups import open_unwrapping_nursery
from swarmtui.wire.host_calls import FaultReport
from swarmtui.wire.node_calls import Consistency, ListRecords, NodeReport

POLL_INTERVAL_S = 0.1
REPORT_TIMEOUT_S = 1.0
REQUIRE_ATTEMPTS = 5  # so that one slow response does not fail a lesson
EVERYTHING = ListRecords(("node", "service", "task", "kv"), Consistency.STALE)

RunCommand = Callable[[Cluster, Sequence[str], RequestLog], Awaitable[str]]
"""Runs a command line and returns its error message, or "" on success."""


async def _manager_reports(cluster: Cluster, faults: Sequence[FaultReport]) -> list[NodeReport]:
    """Return the reports of the managers that respond. A paused one is not asked, as every page would wait for it."""
    paused = {name for fault in faults if fault.kind == "pause" for name in fault.nodes}
    reports = []

    async def ask(name: str) -> None:
        if (report := await cluster.report(name, REPORT_TIMEOUT_S)) is not None:
            reports.append(report)

    async with open_unwrapping_nursery() as nursery:
        for manager in cluster.manifest.managers:
            if manager.name not in paused:
                nursery.start_soon(ask, manager.name)
    return reports


class Player:
    """Plays lesson steps. `variables` holds the latest values, and `activity` says what it is doing now."""

    def __init__(self, run_command: RunCommand) -> None:
        self.variables: Variables = {}
        self.activity = ""
        self.request_log = RequestLog()
        self.values = NodeValues(self.request_log)
        self._run_command = run_command
        self._remembered: dict[str, str] = {}  # the values that steps have saved with `remember`, by their new names

    async def run_client(self, cluster: Cluster, task_status: trio.TaskStatus[None] = trio.TASK_STATUS_IGNORED) -> None:
        """Until cancelled, run the requests that outlast their step, and poll each manager's value of the key."""
        async with trio.open_nursery() as nursery:
            self.request_log.nursery = nursery
            task_status.started()
            try:
                await self.values.follow(cluster)
            finally:
                self.request_log.nursery = None

    async def poll(self, cluster: Cluster) -> Variables:
        """Refresh the lesson's variables from the most up-to-date manager. This needs no quorum."""
        faults = (await cluster.host.report()).faults
        reports = await _manager_reports(cluster, faults)
        newest = max(reports, key=lambda report: report.applied, default=None)
        response = None
        if newest is not None:
            response = await cluster.read_one(newest.name, EVERYTHING)
        records = response.records if response is not None else ()
        self.variables = {**collect_variables(reports, records, faults), **self._remembered}
        if self.request_log.requests:
            self.variables = {**self.variables, OUTCOME: self.request_log.requests[-1].outcome}
        return self.variables

    async def play(self, step: LessonStep, cluster: Cluster) -> None:
        """Play one step. Its time limit is extended when the cluster runs in slow motion. Raises CommandFailed."""
        self.activity = "checking the cluster"
        try:
            with cluster.clock.move_on_after(step.within_s):
                variables = await self._assert_conditions(step.requires, cluster)
                self._remembered |= {name: variables.get(variable, NONE) for name, variable in step.remember}
                for command in step.run:
                    if error_text := await self._run(command, variables, cluster):
                        raise CommandFailed(error_text)
                for command in step.fails:
                    if not await self._run(command, variables, cluster):
                        raise CommandFailed("it succeeded, but should have failed")
                if step.commands or step.until:
                    await self._wait_for_conditions(step, cluster)
                return
        except (ClientError, CommandFailed) as error:
            raise CommandFailed(f"{self.activity}: {error}") from None
        raise CommandFailed(f"timed out after {step.within_s:g} s {self.activity}")

    async def _run(self, command: str, variables: Variables, cluster: Cluster) -> str:
        """Fill in a command's placeholders and run it. Return its error message, or "" on success."""
        words = [fill_placeholders(word, {**variables, **self._remembered}) for word in shlex.split(command)]
        self.activity = f"running {shlex.join(words)}"
        return await self._run_command(cluster, words, self.request_log)

    async def _wait_for_conditions(self, step: LessonStep, cluster: Cluster) -> None:
        while True:
            variables = await self.poll(cluster)
            unmet = next((condition for condition in step.until if not condition.holds(variables)), None)
            if unmet is None:
                return
            self.activity = f"waiting for {unmet.describe(variables)}"
            await trio.sleep(POLL_INTERVAL_S)

    async def _assert_conditions(self, conditions: Sequence[LessonCondition], cluster: Cluster) -> Variables:
        """Return the variables once all conditions hold. Raises CommandFailed if they do not within a few polls."""
        for _ in range(REQUIRE_ATTEMPTS):
            variables = await self.poll(cluster)
            unmet = [condition for condition in conditions if not condition.holds(variables)]
            if not unmet:
                return variables
            await trio.sleep(POLL_INTERVAL_S)
        raise CommandFailed(f"expected {unmet[0].describe(variables)}")
