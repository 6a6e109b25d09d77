"""The simulation core: one seed, an event queue in virtual time, the invariant checker and the trace."""

import heapq
import random
from collections import Counter, deque
from collections.abc import Callable, Mapping
from typing import Any

from swarmtui.raft.effects import Effect
from swarmtui.raft.errors import InvariantViolation
from swarmtui.raft.inputs import Input
from swarmtui.raft.text import effect_line, input_line
from swarmtui.sim.hardware.network import SimulatedNetwork
from swarmtui.sim.nodes.invariants import ObservedNode, Observer
from swarmtui.sim.parameters import DiskParameters, Parameters

RECENT_LINES = 60  # trace lines shown on a failure
EVENTS_MAX = 250_000  # over ten times what the busiest run needs; more indicates a message storm


class Simulation:
    """The state of a run. `now` is the simulated time in seconds; `trace`, if given, receives every trace line."""

    def __init__(
        self, seed: int, parameters: Parameters, trace: Callable[[str], None] | None, nodes: Mapping[str, ObservedNode]
    ) -> None:
        self.seed = seed
        self.parameters = parameters
        self.trace = trace
        self.now = 0.0
        self.rng = random.Random(f"cluster {seed}")
        self.network = SimulatedNetwork(self.parameters.network, random.Random(f"network {seed}"))
        self.disk_parameters: DiskParameters = self.parameters.disk
        self.events = 0  # how many events have run
        self.counts: Counter[str] = Counter()  # statistics for the run's summary, by label
        self._queue: list[tuple[float, int, Callable[..., None], tuple[Any, ...]]] = []
        self._order = 0  # numbers the events, so that those with the same time run in the order of scheduling
        self._recent: deque[tuple[float, str, str, Input | Effect | None]] = deque(maxlen=RECENT_LINES)
        self.observer = Observer(nodes)

    # ---- time ----

    def at(self, time: float, action: Callable[..., None], *arguments: Any) -> None:
        self._order += 1
        heapq.heappush(self._queue, (time, self._order, action, arguments))

    def after(self, delay: float, action: Callable[..., None], *arguments: Any) -> None:
        self.at(self.now + delay, action, *arguments)

    def run_until(self, end: float, done: Callable[[], bool] | None = None) -> bool:
        """Run events until time `end`. Call `done` after each event, and return True as soon as it returns true."""
        queue = self._queue
        while queue and queue[0][0] <= end:
            time, _, action, arguments = heapq.heappop(queue)
            if time > self.now:
                self.now = time
            self.events += 1
            action(*arguments)
            if done is not None and done():
                return True
            if self.events > EVENTS_MAX:
                raise InvariantViolation("a run has a bounded number of events", events=self.events)
        self.now = end
        return False

    def draw_sync_duration(self) -> float:
        disk = self.disk_parameters
        if disk.stall_chance and self.rng.random() < disk.stall_chance:
            return self.rng.uniform(0, disk.stall_max_s)
        return disk.sync_min_s + self.rng.expovariate(1.0) * disk.sync_mean_s

    # ---- the trace ----

    def note(self, node_id: str, label: str, event: Input | Effect | None) -> None:
        """Add a line to the trace. `node_id` is "" if the line concerns no particular node.

        With an `event`, the label is "<" for an input and ">" for an effect. Without one, it is the whole text.
        """
        self._recent.append((self.now, node_id, label, event))
        if self.trace is not None:
            self.trace(_format_trace_line(self.now, node_id, label, event))

    def recent_trace(self) -> list[str]:
        return [_format_trace_line(*item) for item in self._recent]


def _format_trace_line(time: float, node_id: str, label: str, event: Input | Effect | None) -> str:
    line = f"{time:11.6f} {node_id or '--'} {label}"
    if event is None:
        return line
    event_text = input_line(event) if label == "<" else effect_line(event)  # type: ignore[arg-type]
    return f"{line} {event_text}"
