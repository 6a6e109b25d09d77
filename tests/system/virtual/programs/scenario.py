"""Plays one case: apply the program, take the next step, remove the cause, and apply once more."""

import random
from collections.abc import Callable

import trio

from tests.system.virtual.commands import Result
from tests.system.virtual.programs.behaviours import MISSING_PROGRAM, Application
from tests.system.virtual.programs.cases import Case
from tests.system.virtual.programs.deployment import MISSING_LABEL, NODES, Deployment
from tests.system.virtual.programs.promises import Judge
from tests.system.virtual.world import World, simulate

SETTLE_S = 20.0
RECOVERY_S = 45.0  # exceeds the longest restart delay
GOOD = "1"
TESTED = "2"
FIXED = "3"


class Scenario:
    def __init__(self, world: World, case: Case) -> None:
        self.results: list[tuple[str, Result]] = []
        self._world = world
        self._case = case
        self._chance = random.Random(case.seed)
        self._application = Application(world, is_job=case.is_job, is_global=case.is_global)
        self._deployment = Deployment(world, case)
        self._judge = Judge(world, case, self._application, self._deployment)

    async def play(self) -> None:
        await self._world.must("up -d")
        if self._case.stage == "update":
            await self._world.must(self._deployment.command_for(GOOD, "stays-up"))
            await self._world.until(lambda: self._judge.has_reached(GOOD), 10, "the first version")
            await trio.sleep(2)
        await self._apply_tested_version()
        await self._take_next_step()
        await self._recover()

    async def _run(self, line: str) -> Result:
        result = await self._world.run(line)
        self.results.append((line, result))
        return result

    async def _run_and_check(self, line: str, version: str) -> Result:
        result = await self._run(line)
        self._judge.check_result(line, result, version)
        await self._judge.check_next_status(line, result)
        return result

    async def _settle(self) -> None:
        await trio.sleep(SETTLE_S)
        await self._judge.check_reports()

    async def _apply_tested_version(self) -> None:
        old_runs = self._application.alive()
        async with trio.open_nursery() as nursery:
            if self._case.then == "kill-leader":
                nursery.start_soon(self._kill_leader_soon)
            result = await self._run_and_check(self._deployment.command_for(TESTED, self._case.program), TESTED)
        await self._settle()
        if old_runs:
            self._judge.check_cost(old_runs, result)

    async def _kill_leader_soon(self) -> None:
        await trio.sleep(self._chance.uniform(0.3, 3.0))
        leader = self._world.leader
        self._judge.absent.add(leader)
        self._judge.has_lost_node = True
        await self._world.must(f"kill -y {leader}")

    async def _take_next_step(self) -> None:
        case = self._case
        name = self._deployment.name
        if case.then == "repeat":
            await self._repeat()
        elif case.then == "rollback" and self._deployment.stored.previous_spec is not None:
            version = _version_of(self._deployment.stored.previous_spec)
            await self._run_and_check(f"service rollback {name}", version)
        elif case.then == "scale" and not case.is_global:
            self._deployment.replicas += self._chance.choice((-1, 1))
            version = _version_of(self._deployment.stored.spec)
            await self._run_and_check(f"service scale {name}={self._deployment.replicas}", version)
        elif case.then == "drain":
            node = self._chance.choice(sorted(self._world.nodes))
            self._judge.absent.add(node)
            self._judge.has_lost_node = True
            await self._run(f"drain -y {node}")
        else:
            return
        await self._settle()

    async def _repeat(self) -> None:
        """Apply the same version again while its cause remains."""
        old_runs = [run for run in self._application.alive() if run.version == GOOD]
        is_retry = self._is_paused and self._case.command != "update"
        await self._run_and_check(self._deployment.command_for(TESTED, self._case.program), TESTED)
        if is_retry:
            self._judge.check_retry_cost(old_runs)

    @property
    def _is_paused(self) -> bool:
        status = self._deployment.stored.update_status
        return status is not None and status.state.is_paused

    async def _recover(self) -> None:
        await self._restore_nodes()
        if self._case.then == "fix":
            version = FIXED
            line = self._deployment.command_for(FIXED, "stays-up")
        else:
            version = TESTED
            await self._remove_cause()
            line = self._command_that_retries()
        result = await self._run(line)
        self._judge.check_recovered(line, result, version)
        await self._judge.check_next_status(line, result)
        await self._world.until(lambda: self._judge.has_reached(version), RECOVERY_S, f"version {version} everywhere")
        await self._judge.check_reports()

    async def _restore_nodes(self) -> None:
        for node in self._judge.absent:
            await self._world.must("heal" if self._case.then == "kill-leader" else f"activate {node}")
            await trio.sleep(5)
        self._judge.absent.clear()

    async def _remove_cause(self) -> None:
        """Repair what is outside the service's spec, and end the processes that began before that."""
        self._application.is_repaired = True
        self._world.write(MISSING_PROGRAM, "#!/bin/sh\n")
        (self._world.project / MISSING_PROGRAM).chmod(0o755)
        if self._case.program == "unplaceable":
            label = MISSING_LABEL.removeprefix("node.labels.").replace("==", "=")
            for node in self._world.nodes:
                await self._world.must(f"node update --label-add {label} {node}")
        for run in self._application.alive():
            if run.behaviour in ("never-healthy", "turns-unhealthy"):
                run.behaviour = "stays-up"
        await self._world.until(self._are_all_repaired, 30, "the last faulty process")
        await trio.sleep(2)  # for the next health check
        if self._case.is_job:  # `up` and `stack deploy` leave a run alone that is not over
            await self._world.until(lambda: not self._deployment.stored.job_status.is_running, 90, "the job's run")

    def _are_all_repaired(self) -> bool:
        return not any(run.behaviour.startswith("fails") for run in self._application.alive())

    def _command_that_retries(self) -> str:
        line = self._deployment.command_for(TESTED, self._case.program)
        service = self._deployment.stored
        if _version_of(service.spec) != TESTED:
            # `up` keeps a rollback that was made by hand, and advises --reset.
            return f"{line} --reset {service.name}" if line.startswith("up") and self._case.then == "rollback" else line
        # `up` and `stack deploy` retry a paused update by themselves, unless its failed slots were scaled away.
        if self._is_paused and (self._case.command == "update" or self._deployment.replicas < NODES):
            return f"service update {service.name}"
        if self._case.command == "update":  # As in Docker, an update that changes nothing replaces no task.
            return f"service update --force {service.name}"
        return line


def _version_of(spec) -> str:
    variables = dict(variable.split("=", 1) for variable in spec.task_template.container_spec.env)
    return variables["VERSION"]


def check(case: Case, show: Callable[[World, Scenario], None] = lambda world, scenario: None) -> None:
    """Play the case in a new world. `show` is called at the end, also after a failure."""

    async def play(world: World) -> None:
        scenario = Scenario(world, case)
        try:
            await scenario.play()
        finally:
            show(world, scenario)

    simulate(play, case.seed)
