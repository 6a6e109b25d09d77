"""Checks what the commands say against what the processes did. It imports no code of the product."""

import json
import math
import re

import trio

from tests.system.virtual.commands import Result
from tests.system.virtual.programs.behaviours import ERROR, MISSING_PROGRAM, Application, Run
from tests.system.virtual.programs.cases import Case
from tests.system.virtual.programs.deployment import NODES, Deployment
from tests.system.virtual.programs.last_lines import check_last_line
from tests.system.virtual.world import World

REPORT_DELAY_S = 0.5  # no command can know yet of what happened this recently
CALM_S = 35.0  # after this long without an exit, a crash loop is over
CAUSES = {
    "exits-0": "exit(ed)? (with code )?0|exiting repeatedly",
    "never-healthy": "unhealthy",
    "turns-unhealthy": "unhealthy",
    "cannot-start": MISSING_PROGRAM,
    "unplaceable": "no suitable node|no node meets",
}
NODE_CAUSES = "is down|went down|drained|was restarted|killed"
NEVER_WORK = ("exits-0", "fails-at-once", "never-healthy", "cannot-start", "unplaceable")


class Judge:
    """`absent` names the nodes that the scenario has drained or killed. `has_lost_node` stays set once they return."""

    def __init__(self, world: World, case: Case, application: Application, deployment: Deployment) -> None:
        self.absent: set[str] = set()
        self.has_lost_node = False
        self._world = world
        self._case = case
        self._application = application
        self._deployment = deployment

    @property
    def _wanted(self) -> int:
        return NODES - len(self.absent) if self._case.is_global else self._deployment.replicas

    @property
    def _is_server(self) -> bool:
        """Whether the manual says that an exit with code 0 fails the case's update."""
        case = self._case
        if case.is_job or case.stage == "create":
            return False
        return case.action == "rollback" or case.order == "start-first"

    def _has_completed(self, run: Run) -> bool:
        may_end = self._case.is_job or not self._case.restart.startswith("any")
        return run.exit_code == 0 and may_end

    def _slots_that_work(self, version: str, *, grace_s: float = 0.0) -> set[str]:
        """Return the slots in which this version runs, or ran `grace_s` ago, or has completed."""
        slots = set()
        for run in self._application.runs:
            was_alive = run.is_alive or trio.current_time() - run.task.ended_at < grace_s
            is_up = was_alive and (run.was_healthy or self._case.is_job or not self._case.has_check)
            if run.version == version and (is_up or self._has_completed(run)):
                slots.add(run.slot)
        return slots

    def check_result(self, line: str, result: Result, version: str) -> None:
        """A failure names its cause. After a success the version runs or has completed, or the command says why not."""
        said = result.out + result.error
        if result.code:
            cause = CAUSES.get(self._case.program, ERROR)
            if self.has_lost_node:
                cause += f"|{NODE_CAUSES}"
            assert result.code == 1, f"`{line}` exited with {result.code}: {result.error}"
            assert self._case.program != "stays-up" or self.has_lost_node, f"`{line}` failed: {result.error}"
            assert re.search(cause, result.error), f"`{line}` failed without naming its cause: {result.error}"
            return
        if self._case.is_global and self._case.program == "unplaceable" and "no node meets" in said:
            return
        working = self._slots_that_work(version, grace_s=REPORT_DELAY_S)
        wanted = 1 if self._case.is_job and line.startswith("up") else self._wanted  # `up` does not wait for a job
        assert len(working) >= wanted, f"`{line}` succeeded, but version {version} works only in {working}: {said}"

    async def check_next_status(self, line: str, result: Result) -> None:
        """The command's last line agrees with `status`, unless a process has started or ended in between."""
        status = json.loads(await self._world.must("status --format json"))
        if self._is_quiet():
            check_last_line(line, result, status, self._deployment.name)

    def check_cost(self, old_runs: list[Run], result: Result) -> None:
        """A version that never works ends only as many old processes as the update's settings allow."""
        case = self._case
        if case.is_job or case.program not in NEVER_WORK or (case.is_global and case.program == "unplaceable"):
            return
        ended = [run for run in old_runs if not run.is_alive and run.task.node not in self.absent]
        if case.program == "exits-0" and not self._is_server and not case.restart.startswith("any"):
            said = result.out + result.error
            assert result.code or "none runs now" in said, f"a script replaced running tasks without a word: {said}"
            return
        if case.order == "start-first":
            allowed = 0
        elif case.action == "continue" or case.parallelism == "0":
            allowed = NODES
        else:
            allowed = int(case.parallelism) + math.floor(float(case.ratio) * NODES)
        assert len(ended) <= allowed, f"the update ended {len(ended)} working processes, and may end {allowed}"

    def check_retry_cost(self, old_runs: list[Run]) -> None:
        """Retrying a paused update with a version that never works ends no old process."""
        if self._case.program in NEVER_WORK:
            assert all(run.is_alive for run in old_runs), "the retry ended a working process"

    async def check_reports(self) -> None:
        """The counts of `status` and `service ls` are those of the processes, and HEALTHY means that all work."""
        await self._world.until(self._is_quiet, 30, "a moment in which no process starts or ends")
        running = self._count_running()
        status = await self._world.must("status")
        (listed,) = await self._world.rows("service ls")
        (inspected,) = json.loads(await self._world.must(f"service inspect {self._deployment.name}"))
        if running != self._count_running() or not self._is_quiet():
            await self.check_reports()
            return
        assert listed["Replicas"].startswith(f"{running}/"), f"{running} run, but `service ls` says {listed}"
        if counted := re.search(r"^services: \S+ (\d+)/", status, re.MULTILINE):
            assert int(counted[1]) == running, f"{running} run, but: {status}"
        if not self._case.is_job and not self.absent:
            variables = inspected["Spec"]["TaskTemplate"]["ContainerSpec"]["Env"]
            version = dict(variable.split("=", 1) for variable in variables)["VERSION"]
            self._check_headline(status, version)
            self._check_restart_count(status, version)

    def _is_quiet(self) -> bool:
        moments = [run.task.ended_at or run.task.started_at for run in self._application.runs]
        return trio.current_time() - max(moments, default=-math.inf) > REPORT_DELAY_S

    def _count_running(self) -> int:
        return sum(run.was_healthy or not self._case.has_check for run in self._application.alive())

    def _check_headline(self, status: str, version: str) -> None:
        is_called_healthy = "HEALTHY" in status.splitlines()[0].replace(",", " ").split()
        if is_called_healthy and "no node meets" in status:
            assert not self._application.alive(), f"processes run, but: {status}"
            return
        runs = [run for run in self._application.runs if run.version == version]
        good_slots = {run.slot for run in runs if run.is_healthy or self._has_completed(run)}
        if is_called_healthy:
            may_be_undetected = self._case.program == "turns-unhealthy" and self._count_running() == self._wanted
            assert len(good_slots) >= self._wanted or may_be_undetected, f"only {good_slots} work, but: {status}"
        old_runs = [run for run in runs if run.is_healthy and trio.current_time() - run.task.started_at > CALM_S]
        if len(old_runs) == len(self._application.alive()) == self._wanted:
            assert is_called_healthy, f"all have run for {CALM_S:g} s, but: {status}"

    def _check_restart_count(self, status: str, version: str) -> None:
        counted = re.search(r"crashing: (\d+) restarts", status)
        is_first_loop = self._case.then == "fix" and not self._application.is_repaired
        if counted and is_first_loop:  # the other steps may begin a new count
            slots = [run.slot for run in self._application.runs if run.version == version]
            restarts = len(slots) - len(set(slots))
            assert self._case.has_check or int(counted[1]) == restarts, f"there were {restarts} restarts, but: {status}"

    def check_recovered(self, line: str, result: Result, version: str) -> None:
        assert result.code == 0, f"the cause is gone, but `{line}` exited with {result.code}: {result.error}"
        self.check_result(line, result, version)

    def has_reached(self, version: str) -> bool:
        """Whether every slot runs this version or has completed it, and nothing else runs."""
        alive = self._application.alive()
        is_tidy = len(alive) <= self._wanted and all(run.version == version and run.is_healthy for run in alive)
        return is_tidy and len(self._slots_that_work(version)) >= self._wanted
