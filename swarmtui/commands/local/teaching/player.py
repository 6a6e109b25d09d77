"""Runs a lesson's steps on its cluster, both in the console and for `--check`."""

import itertools
import shlex
from collections.abc import Awaitable, Callable, Sequence

import attrs
import trio

from swarmtui.client import Cluster
from swarmtui.client.errors import ClientError
from swarmtui.commands.cluster.waiting.step_limit import step_limit
from swarmtui.commands.framework.errors import CommandFailed
from swarmtui.commands.framework.request_log import RequestLog, latest_for_a_key
from swarmtui.commands.local.teaching.readings import HOST_TIMEOUT_S, Readings
from swarmtui.commands.local.teaching.visitor import Visitor
from swarmtui.lessons.lesson import LessonStep, Statement, split_client
from swarmtui.lessons.needs import describe_needs
from swarmtui.lessons.variables import (
    ERROR,
    FAILED_VISITS,
    NONE,
    OUTCOME,
    LessonCondition,
    Variables,
    fill_placeholders,
)
from swarmtui.wire.host_calls import FaultReport

POLL_INTERVAL_S = 0.1
STUDENT_POLL_INTERVAL_S = 0.3  # while waiting for the student, who may take minutes
REQUIRE_ATTEMPTS = 5  # so that one slow response does not fail a lesson

RunCommand = Callable[[Cluster, Sequence[str], RequestLog], Awaitable[str]]
"""Runs a command line and returns its error message, or "" on success."""

CommandListener = Callable[[Sequence[str]], Awaitable[None]]


class RuleBroken(Exception):
    def __init__(self, rule: str) -> None:
        super().__init__(f"a rule was broken: {rule}")
        self.rule = rule


class Player:
    """Plays lesson steps. `variables` holds the latest values, and `activity` says what it is doing now.

    If `is_patient`, a step waits for what it requires, and `needs` says meanwhile what is missing.
    """

    def __init__(self, run_command: RunCommand) -> None:
        self.variables: Variables = {}
        self.activity = ""
        self.request_log = RequestLog()
        self.is_patient = False
        self.needs: Sequence[str] = ()
        self.rules: Sequence[Statement] = ()  # checked at each poll
        self.readings = Readings()
        self.visitor: Visitor | None = None
        self._own_faults: Sequence[FaultReport] = ()  # the faults after the lesson's last commands
        self._run_command = run_command
        self._before_command: CommandListener | None = None
        self._remembered: dict[str, str] = {}  # the values that steps have saved with `remember`, by their new names

    def set_patient(self, is_patient: bool) -> None:
        self.is_patient = is_patient

    def call_before_commands(self, listener: CommandListener) -> None:
        self._before_command = listener

    async def run_client(self, cluster: Cluster, task_status: trio.TaskStatus[None] = trio.TASK_STATUS_IGNORED) -> None:
        """Until cancelled, run the requests that outlast their step, and the visitor."""
        async with trio.open_nursery() as nursery:
            self.request_log.nursery = nursery
            if self.visitor is not None:
                nursery.start_soon(self.visitor.run)
            task_status.started()
            try:
                await trio.sleep_forever()
            finally:
                self.request_log.nursery = None

    async def poll(self, cluster: Cluster) -> Variables:
        """Refresh the lesson's variables. Raises RuleBroken."""
        variables = {**await self.readings.read(cluster), **self._remembered}
        if request := latest_for_a_key(self.request_log.requests):
            variables[OUTCOME] = request.outcome
        if self.visitor is not None:
            variables[FAILED_VISITS] = str(self.visitor.failed)
        self.variables = variables
        for rule in self.rules:
            if rule.is_disproved(variables):
                raise RuleBroken(fill_placeholders(rule.text, variables))
        return variables

    async def play(self, step: LessonStep, cluster: Cluster) -> None:
        """Play one step. Its time limit is extended when the cluster runs in slow motion. Raises CommandFailed."""
        self.activity = "checking the cluster"
        try:
            variables = await self._require(step.requires, cluster)
            self._remembered |= {name: variables.get(variable, NONE) for name, variable in step.remember}
            with step_limit(cluster.clock, step.within_s) as limit:
                await self._run_commands(step, variables, cluster)
                if step.commands or step.until:
                    await self._wait_for_conditions(step, cluster)
        except (ClientError, CommandFailed) as error:
            raise CommandFailed(f"{self.activity}: {error}") from None
        if limit.cancelled_caught:
            raise CommandFailed(f"timed out after {step.within_s:g} s {self.activity}")

    async def _run_commands(self, step: LessonStep, variables: Variables, cluster: Cluster) -> None:
        for command in step.run:
            if error_text := await self._run(command, variables, cluster):
                raise CommandFailed(error_text)
        for command in step.fails:
            error_text = await self._run(command, variables, cluster)
            if not error_text:
                raise CommandFailed("it succeeded, but should have failed")
            self._remembered[ERROR] = error_text
        if step.commands:
            self._own_faults = (await cluster.host.report(HOST_TIMEOUT_S)).faults

    async def _run(self, command: str, variables: Variables, cluster: Cluster) -> str:
        """Fill in a command's placeholders and run it. Return its error message, or "" on success."""
        client, words = split_client(shlex.split(command))
        words = [fill_placeholders(word, {**variables, **self._remembered}) for word in words]
        self.activity = f"running {shlex.join(words)}"
        if self._before_command is not None:
            await self._before_command(words)
        return await self._run_command(cluster, words, attrs.evolve(self.request_log, client=client))

    async def _wait_for_conditions(self, step: LessonStep, cluster: Cluster) -> None:
        while True:
            variables = await self.poll(cluster)
            unmet = next((condition for condition in step.until if not condition.holds(variables)), None)
            if unmet is None:
                return
            self.activity = f"waiting for {unmet.describe(variables)}"
            await trio.sleep(POLL_INTERVAL_S)

    async def _require(self, conditions: Sequence[LessonCondition], cluster: Cluster) -> Variables:
        """Return the variables once all conditions hold. Unless patient, raises CommandFailed after a few polls."""
        try:
            for attempt in itertools.count(1):
                variables = await self.poll(cluster)
                needs = describe_needs(conditions, variables, self.readings.faults, self._own_faults)
                if not needs:
                    break
                if attempt < REQUIRE_ATTEMPTS:
                    await trio.sleep(POLL_INTERVAL_S)
                elif self.is_patient:
                    self.needs = needs
                    await trio.sleep(STUDENT_POLL_INTERVAL_S)
                else:
                    raise CommandFailed(f"expected {needs[0]}")
        finally:
            self.needs = ()
        return variables
