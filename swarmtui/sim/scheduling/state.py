"""State shared by the simulated managers, agents and operator: phase, wall clock, IDs and program runs."""

from swarmtui.sim.nodes.testbed import Testbed
from swarmtui.sim.scheduling.programs import Execution

WALL_TIME_AT_START = 1_700_000_000.0


class SchedulingState:
    """The shared state of a run's scheduling.

    `is_active` is true until the services have converged, and `in_fault_phase` until the faults are healed. Both are
    false in a run without services.
    """

    def __init__(self, cluster: Testbed) -> None:
        self.cluster = cluster
        self.rng = cluster.rng
        self.is_active = self.in_fault_phase = cluster.parameters.services > 0
        self.id_count = 0
        self.executions: list[Execution] = []  # every program that any agent has started

    @property
    def wall_time(self) -> float:
        return WALL_TIME_AT_START + self.cluster.now

    def new_id(self) -> str:
        self.id_count += 1
        return f"id{self.id_count:06d}"
