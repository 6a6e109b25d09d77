"""A `MiniCluster` for jobs."""

from collections.abc import Callable

import attrs

from swarmtui.manager.reconciler import Moment
from swarmtui.objects.jobs import JobRun, job_status_of, run_progress
from swarmtui.objects.operations import Create, Update
from swarmtui.objects.records import Service, Task
from swarmtui.objects.specs import (
    ReplicatedJobMode,
    ServiceMode,
    with_forced_update,
)
from swarmtui.objects.updates import with_spec
from tests.manager.minicluster import MiniCluster, Program, make_spec

HOUR_S, DAY_S = 3600.0, 86400.0
THREE = 20_000 * DAY_S + 3 * HOUR_S  # 03:00 UTC of some day
NIGHTLY = ReplicatedJobMode(schedule="0 3 * * *", timezone="UTC")
OFTEN = ReplicatedJobMode(schedule="*/10 * * * * *", timezone="UTC")


class Jobs(MiniCluster):
    """A cluster with one job and an adjustable wall clock. It records every process started for the job."""

    ahead_s = 0.0

    def __init__(self, mode: ServiceMode, program: Program | None = None, **options: object) -> None:
        super().__init__(3)
        self.begun: list[tuple[int, int | str]] = []  # (run, slot or node)
        self.most = 0
        self.run(0.5)
        self.set_clock(THREE - 5)
        self.programs["job"] = program or Program(ends=1.0)
        self.apply(Create(Service(id="id-job", spec=attrs.evolve(make_spec("job", 1, **options), mode=mode))))
        self.settle()

    @property
    def moment(self) -> Moment:
        return Moment(self.now, self.now + self.ahead_s)

    def set_clock(self, wall: float) -> None:
        self.ahead_s = wall - self.now

    def check_one_process_a_slot(self, task: Task) -> None:
        super().check_one_process_a_slot(task)
        if task.service_name == "job":
            self.begun.append((task.job_iteration, task.slot or task.node_id))
            self.most = max(self.most, sum(len(agent.running()) for agent in self.agents.values()))

    @property
    def job(self) -> Service:
        return self.store.get(Service, "id-job")

    @property
    def runs(self) -> int:
        return job_status_of(self.job).iteration

    @property
    def progress(self) -> JobRun:
        return run_progress(self.job, self.tasks("job"))

    def order(self, change: Callable[[Service], Service]) -> None:
        self.apply(Update(change(self.job), version=self.job.version))

    def edit(self, **fields: object) -> None:
        self.order(lambda job: with_spec(job, attrs.evolve(job.spec, **fields)))

    def force(self) -> None:
        self.order(lambda job: with_spec(job, with_forced_update(job.spec)))
