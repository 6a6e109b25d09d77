"""One complete run: the testbed with its faults, clients and scheduler.

A run injects faults while the observer checks invariants at every step. Then `healing` checks the recovery.
"""

from collections.abc import Callable

import attrs

from swarmtui.raft.inputs import CampaignAsked
from swarmtui.sim.clients.contenders import Contenders
from swarmtui.sim.clients.kv import Clients
from swarmtui.sim.clients.tellers import Tellers
from swarmtui.sim.clients.watchers import Watchers
from swarmtui.sim.epoch import NewEpoch
from swarmtui.sim.faults.generator import Faults
from swarmtui.sim.faults.timed_faults import TimedFaults
from swarmtui.sim.healing import Healing
from swarmtui.sim.nodes.testbed import Testbed
from swarmtui.sim.parameters import Parameters
from swarmtui.sim.scenarios import parameters_for_seed
from swarmtui.sim.scheduling.run import Scheduling


class SimulationFailure(Exception):
    """A violated invariant or a failed recovery.

    `reason` is one line with the seed, the simulated time and the error. The message adds the last lines of the trace.
    """

    def __init__(self, seed: int, now: float, reason: str, recent_trace: list[str]) -> None:
        self.seed = seed
        self.reason = f"seed {seed} at {now:.6f}: {reason}"
        super().__init__(self.reason + "\n" + "\n".join(recent_trace))


@attrs.frozen
class RunSummary:
    """The summary of a run. The same seed always gives the same summary."""

    seed: int
    simulated_s: float
    events: int  # how many events the simulation ran
    term: int  # the highest term of any running node
    committed: int  # the index of the last committed entry
    digest: int  # the checksum of all committed entries
    counts: tuple[tuple[str, int], ...]  # how often each kind of fault or request occurred, by label

    def __str__(self) -> str:
        counts = ", ".join(f"{count} {label}" for label, count in self.counts)
        totals = f"{self.simulated_s:.1f} s, {self.events} events, term {self.term}, {self.committed} committed"
        return f"seed {self.seed}: {totals}, state {self.digest:08x}; {counts}"


class SimulatedCluster(Testbed):
    """A cluster for one run.

    If `parameters` is omitted, they are derived from the seed. `trace`, if given, receives every line of the trace.
    """

    def __init__(
        self, seed: int, parameters: Parameters | None = None, trace: Callable[[str], None] | None = None
    ) -> None:
        super().__init__(seed, parameters or parameters_for_seed(seed), trace)
        self.faults = Faults(self)
        self.clients = Clients(self)
        self.watchers = Watchers(self)
        self.contenders = Contenders(self)
        self.tellers = Tellers(self)
        self.scheduling = Scheduling(self, self.faults.node_faults)
        self.healing = Healing(self, self.faults, self.clients, self.scheduling)
        self.hooks.crash = self.faults.node_faults.crash
        if self.parameters.services:
            self.hooks.first_applied = self.scheduling.on_applied
            self.hooks.after_step.append(self.scheduling.after_step)
        if self.parameters.timed_faults:
            self.hooks.after_step.append(TimedFaults(self, self.faults).after_step)

    def run(self) -> RunSummary:
        """Run the fault phase, the recovery and the final checks. Raises SimulationFailure."""
        try:
            # The fault phase.
            self.begin()
            self.run_until(self.parameters.duration_s)
            # The recovery.
            self.contenders.stop_claiming()
            self.tellers.stop_transferring()
            self.healing.end_faults()
            self.scheduling.run_until_converged()
            self.healing.run_until_recovered()
            # The final checks.
            self.contenders.finish_and_check()
            self.tellers.finish_and_check()
            self.healing.check_stable()
            self.healing.check_clients_are_served()
            self.clients.check()
            self.watchers.check(self.clients.history)
            if self.parameters.loses_majority:
                NewEpoch(self, self.faults, self.clients, self.healing).run()
        except Exception as error:
            raise SimulationFailure(
                self.seed, self.now, f"{type(error).__name__}: {error}", self.recent_trace()
            ) from error
        return self.summary()

    def begin(self) -> None:
        """Start all nodes, make the first one campaign, and start the faults, the clients and the scheduling."""
        for node in list(self.nodes.values()):
            node.start()
        first_node = next(iter(self.nodes.values()))
        first_node.feed(CampaignAsked())
        self.faults.begin()
        self.clients.begin()
        self.watchers.begin()
        self.contenders.begin()
        self.tellers.begin()
        self.scheduling.begin()

    def summary(self) -> RunSummary:
        last_index = self.observer.last_committed_index
        return RunSummary(
            seed=self.seed,
            simulated_s=self.now,
            events=self.events,
            term=max((node.core.term for node in self.nodes.values() if node.core), default=0),
            committed=last_index,
            digest=self.observer.committed[last_index].digest if last_index else 0,
            counts=tuple(sorted(self.counts.items())),
        )
