"""Judges the student's turn in an exercise by the cluster's state, whichever commands have led to it.

An exercise without trials is solved as soon as its goals hold. One with trials is tested when the student asks for it.
A failed test costs nothing: its nodes are started again, and the turn goes on. Only a broken rule ends the turn.
"""

import math
import shlex
from collections.abc import Sequence

import trio

from swarmtui.client import Cluster
from swarmtui.client.errors import ClientError
from swarmtui.commands.framework.errors import CommandFailed
from swarmtui.commands.local.teaching.player import STUDENT_POLL_INTERVAL_S, Player
from swarmtui.commands.local.teaching.readings import HOST_TIMEOUT_S
from swarmtui.lessons.lesson import Exercise, LessonStep, Trial
from swarmtui.lessons.variables import NONE, Variables, fill_placeholders
from swarmtui.wire.host_calls import Power

STEADY_POLLS = 4  # the goals must hold this many times in a row, as a task that crashes runs for a moment
GOALS_GRACE_S = 5.0  # how long a test waits for the goals, as the student may ask for it during an election

Marks = tuple[bool, ...]
"""For each goal of an exercise, whether it holds."""


class NotSolved(CommandFailed):
    """The message tells the student what is still wrong. If that is an open goal, `marks` says which goals held."""

    def __init__(self, message: str, marks: Marks | None = None) -> None:
        super().__init__(message)
        self.marks = marks


class Referee:
    """Plays a lesson's steps, and judges those that are exercises.

    `feedback` says why the last test failed, until a goal's mark changes. `results` has the outcome of each trial.
    `needed_no_solution` says that an exercise was solved before its solution was played.
    """

    def __init__(self, player: Player) -> None:
        self.is_testing = False
        self.feedback = ""
        self.results: dict[Trial, bool] = {}
        self.needed_no_solution = False
        self._player = player

    def request_test(self) -> None:
        self.is_testing = True
        self.feedback = ""

    def dismiss_feedback(self) -> None:
        self.feedback = ""

    async def play(self, step: LessonStep, cluster: Cluster, *, plays_solution: bool = False) -> None:
        """Return once the step is done or solved. Raises CommandFailed or RuleBroken."""
        self.is_testing = False
        self.feedback = ""
        self.results = {}
        await self._player.play(step, cluster)
        exercise = step.exercise
        if exercise is None:
            return
        self._player.rules = exercise.rules
        try:
            if plays_solution:
                self.needed_no_solution = await self._is_solved_already(exercise, cluster)
                for move in exercise.solution:
                    await self._player.play(move, cluster)
                await self._test(exercise, cluster, step.within_s, step.within_s)
            elif exercise.trials:
                await self._test_on_request(exercise, cluster, step.within_s)
            else:
                await self._wait_for_goals(exercise, cluster, math.inf)
        except ClientError as error:
            raise CommandFailed(str(error)) from None
        finally:
            self._player.rules = ()

    async def _is_solved_already(self, exercise: Exercise, cluster: Cluster) -> bool:
        if exercise.trials:  # its goals may hold from the start, because the trials decide
            return False
        variables = await self._player.poll(cluster)
        return all(goal.holds(variables) for goal in exercise.goals)

    async def _test_on_request(self, exercise: Exercise, cluster: Cluster, within_s: float) -> None:
        while True:
            while not self.is_testing:
                await self._player.poll(cluster)
                await trio.sleep(STUDENT_POLL_INTERVAL_S)
            try:
                await self._test(exercise, cluster, GOALS_GRACE_S, within_s)
                return
            except NotSolved as error:
                self.feedback = str(error)
                marks = error.marks
            finally:
                self.is_testing = False
            if marks is None:  # a trial has failed, and every goal held when it began
                marks = (True,) * len(exercise.goals)
                await self._wait_for_end_of_trial(exercise, cluster, within_s)
            await self._keep_feedback_while(marks, exercise, cluster)

    async def _keep_feedback_while(self, marks: Marks, exercise: Exercise, cluster: Cluster) -> None:
        while self.feedback:
            variables = await self._player.poll(cluster)
            if _marks(exercise, variables) != marks:
                self.dismiss_feedback()
                return
            await trio.sleep(STUDENT_POLL_INTERVAL_S)

    async def _wait_for_end_of_trial(self, exercise: Exercise, cluster: Cluster, limit_s: float) -> None:
        """Wait while a failed trial's nodes return, because the marks that they change do not outdate its feedback."""
        faults = await _fault_ids(cluster)
        deadline = trio.current_time() + limit_s
        steady_polls = 0
        while self.feedback and steady_polls < STEADY_POLLS and trio.current_time() < deadline:
            if all(_marks(exercise, await self._player.poll(cluster))):
                steady_polls += 1
            elif await _fault_ids(cluster) - faults:  # the student has already gone on
                return
            else:
                steady_polls = 0
            await trio.sleep(STUDENT_POLL_INTERVAL_S)

    async def _test(self, exercise: Exercise, cluster: Cluster, grace_s: float, recovery_s: float) -> None:
        """Raise NotSolved unless the goals hold and every trial passes. The last trial's nodes then stay dead."""
        self.results = {}
        if exercise.trials:
            await cluster.host.pace(1)  # in slow motion, a trial could fail only because an election takes too long
        await self._wait_for_goals(exercise, cluster, grace_s)
        for trial in exercise.trials:
            victims = await self._running_victims(trial, cluster)
            try:
                await self._run_trial(trial, victims, cluster)
            except NotSolved:
                await self._power("start", victims, cluster)
                raise
            if trial is not exercise.trials[-1]:
                await self._power("start", victims, cluster)
                await self._wait_for_goals(exercise, cluster, recovery_s)

    async def _running_victims(self, trial: Trial, cluster: Cluster) -> list[str]:
        names = fill_placeholders(trial.kill, self._player.variables).split()
        if NONE in names:
            raise NotSolved(f'The test "{trial.step.text}" found no node to kill.')
        nodes = (await cluster.host.report(HOST_TIMEOUT_S)).nodes
        return [node.name for node in nodes if node.name in names and node.power in (Power.RUNNING, Power.PAUSED)]

    async def _run_trial(self, trial: Trial, victims: Sequence[str], cluster: Cluster) -> None:
        otherwise = fill_placeholders(trial.otherwise, self._player.variables)
        await self._power("kill", victims, cluster)
        faults = await _fault_ids(cluster)
        try:
            await self._player.play(trial.step, cluster)
            has_passed = True
        except CommandFailed:
            has_passed = False
        if await _fault_ids(cluster) != faults:
            raise NotSolved("A fault began or ended during the test, so it does not count.")
        self.results[trial] = has_passed
        if not has_passed:
            raise NotSolved(otherwise)

    async def _power(self, action: str, nodes: Sequence[str], cluster: Cluster) -> None:
        if nodes:
            await self._player.play(LessonStep(run=(shlex.join([action, *nodes]),)), cluster)

    async def _wait_for_goals(self, exercise: Exercise, cluster: Cluster, limit_s: float) -> None:
        self._player.activity = "checking the goals"
        deadline = trio.current_time() + limit_s
        steady_polls = 0
        while True:
            variables = await self._player.poll(cluster)
            unmet = next((goal for goal in exercise.goals if not goal.holds(variables)), None)
            steady_polls = 0 if unmet else steady_polls + 1
            if steady_polls == STEADY_POLLS:
                return
            if unmet and trio.current_time() >= deadline:
                text = fill_placeholders(unmet.text, variables)
                raise NotSolved(f'This goal is still open: "{text}".', _marks(exercise, variables))
            await trio.sleep(STUDENT_POLL_INTERVAL_S)


def _marks(exercise: Exercise, variables: Variables) -> Marks:
    return tuple(goal.holds(variables) for goal in exercise.goals)


async def _fault_ids(cluster: Cluster) -> set[int]:
    return {fault.id for fault in (await cluster.host.report(HOST_TIMEOUT_S)).faults}
