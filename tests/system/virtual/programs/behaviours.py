"""The simulated program, and the record of what its processes really did."""

import math

import attrs
import trio

from tests.system.virtual.tasks import TaskProcess
from tests.system.virtual.world import World

ERROR = "no database"
MISSING_PROGRAM = "not-installed"
MONITOR_S = 3
JOB_WORK_S = 2.0  # how long a good job runs
UNHEALTHY_JOB_WORK_S = 15.0
FAILS_AFTER_S = {"fails-at-once": 0.05, "fails-soon": 1.5, "fails-late": 18.0}
UNHEALTHY_AFTER_S = {"never-healthy": 0.0, "turns-unhealthy": 1.5}


@attrs.define
class Run:
    """One process of the service. `exit_code` is None unless it has exited by itself."""

    task: TaskProcess
    version: str
    slot: str
    behaviour: str
    exit_code: int | None = None
    was_healthy: bool = False  # whether its health check has ever passed

    @property
    def is_alive(self) -> bool:
        return self.task.process.is_alive

    @property
    def is_healthy(self) -> bool:
        age_s = trio.current_time() - self.task.started_at
        return self.is_alive and age_s < UNHEALTHY_AFTER_S.get(self.behaviour, math.inf)


class Application:
    """Runs `sh app.sh` as its variable PROGRAM says. Once the fault `is_repaired`, every new process works."""

    def __init__(self, world: World, *, is_job: bool, is_global: bool) -> None:
        self.runs: list[Run] = []
        self.is_repaired = False
        self._is_job = is_job
        self._is_global = is_global
        self._by_task_id: dict[str, Run] = {}
        world.programs |= {"app.sh": self._run, MISSING_PROGRAM: self._run, "check.sh": self._check}

    def alive(self) -> list[Run]:
        return [run for run in self.runs if run.is_alive]

    async def _run(self, task: TaskProcess) -> int:
        slot = task.node if self._is_global else task.environment["SLOT"]
        version = task.environment["VERSION"]
        run = Run(task, version, slot, self._choose_behaviour(task.environment["PROGRAM"], version, slot))
        self.runs.append(run)
        self._by_task_id[task.environment["TASK"]] = run
        if run.behaviour in FAILS_AFTER_S:
            await trio.sleep(FAILS_AFTER_S[run.behaviour])
            task.last_line = ERROR
            run.exit_code = 3
        else:
            await trio.sleep(self._lifetime_s(run.behaviour))
            run.exit_code = 0
        return run.exit_code

    def _choose_behaviour(self, program: str, version: str, slot: str) -> str:
        if self.is_repaired:
            return "stays-up"
        if program != "fails-once":
            return program
        has_failed = any(run.version == version and run.slot == slot for run in self.runs)
        return "stays-up" if has_failed else "fails-at-once"

    def _lifetime_s(self, behaviour: str) -> float:
        if behaviour == "exits-0":
            return 0.05
        if not self._is_job:
            return math.inf
        return UNHEALTHY_JOB_WORK_S if behaviour in UNHEALTHY_AFTER_S else JOB_WORK_S

    async def _check(self, check: TaskProcess) -> int:
        """Pass if the task is healthy. Like a real server, it first needs a moment to open its port."""
        await trio.lowlevel.checkpoint()
        run = self._by_task_id.get(check.environment["TASK"])
        if run is None or not run.is_healthy or trio.current_time() - run.task.started_at < 0.1:
            return 1
        run.was_healthy = True
        return 0
