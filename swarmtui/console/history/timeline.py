"""Stores observations and rebuilds the state at any time from the nearest earlier checkpoint.

A *moment* is a time in seconds since the epoch that never decreases, even if the clock is set back.
`Timeline.wall_time` converts it to wall-clock time.
"""

import math
import time
from bisect import bisect_right, insort
from operator import attrgetter

import attrs

from swarmtui.console.history.chunk import Chunk
from swarmtui.console.history.event_steps import EventSteps
from swarmtui.console.history.reorder_buffer import LATE_MAX_S, ReorderBuffer, TimedObservation
from swarmtui.console.model.fold import Model
from swarmtui.console.model.node_condition import NodeCondition
from swarmtui.console.model.observations import EventSeen, Observation, OpeningSeen, OutputSeen, StepsSeen
from swarmtui.console.model.row_filter import row_filter
from swarmtui.objects.events import Event, EventKind
from swarmtui.objects.events.data import RaftRole, new_role
from swarmtui.objects.manifest import Manifest
from swarmtui.steps.history import StepHistory

TIMELINE_BYTES_MAX = 12_000_000  # a full timeline costs two to three times this much process memory
REWOUND_BYTES_FACTOR = 5  # the limit is this much higher while the user looks at the past, to fit the journals
CHUNK_WEIGHT = 2_000  # a chunk also ends once its `weight` reaches this
CHUNK_APPLY_MAX_S = 0.03  # a chunk ends once it takes this long to apply, so that a jump takes under 0.1 s
COMPLETE_AFTER_S = 5.0  # the snapshot counts as complete after this long, even if some nodes have not responded
STEPS_KEPT = 50_000  # of the steps before the timeline's beginning, more than these are dropped
STEP_BYTES = TIMELINE_BYTES_MAX // STEPS_KEPT  # what a step counts towards that limit
LANDMARKS_MAX = 5_000
MARKER = "marker"  # the event kind of the user's markers

_MOMENT = attrgetter("moment")
_START = attrgetter("start")


@attrs.frozen
class Landmark:
    """An event that `{` and `}` jump to: a fault or its end, a change of leader, or a marker."""

    moment: float
    event: Event


@attrs.define
class _Cursor:
    """The state after the last jump. A jump forward continues from here instead of from a checkpoint."""

    chunk: Chunk
    items: list[TimedObservation]
    model: Model
    applied_count: int = 0
    moment: float = -math.inf
    event: Event | None = None


class Timeline:
    """The history from `begins` to `ends`. `is_complete` means that the whole cluster is known from `begins` on."""

    def __init__(self, manifest: Manifest, chunk_weight: int | None = None) -> None:
        self.begins = 0.0
        self.ends = 0.0
        self.is_complete = False
        self.has_dropped_chunks = False
        self._is_rewound = False
        self.landmarks: list[Landmark] = []
        self.steps = StepHistory()
        self._event_steps = EventSteps()
        self._chunk_weight = chunk_weight or CHUNK_WEIGHT
        self._model = Model(manifest)
        self._chunks = [Chunk(self._model, 0.0, 0.0)]
        self._reorder_buffer = ReorderBuffer()
        self._first_arrival_at = math.inf
        self._last_arrival_at = 0.0
        self._shift = 0.0  # how far moments are ahead of the wall clock, because that was set back
        self._chunk_apply_s = 0.0
        self._leading_nodes: set[str] = set()
        self._cursor: _Cursor | None = None

    # ------------------------------------------------------------------------------------------------------- growing

    def add(self, observation: Observation, now: float) -> None:
        """Add an observation that arrived at `now`. Task output is skipped, because the nodes store it."""
        if isinstance(observation, OutputSeen):
            return
        if isinstance(observation, StepsSeen):
            self.steps.add_batch(observation.batch)
            self._chunks[-1].size += STEP_BYTES * len(observation.batch.steps)
            return
        if isinstance(observation, EventSeen) and observation.event.kind != EventKind.TASK:
            for step in self._event_steps.steps_of(observation.event, self._model.names):
                self.steps.add(step)
        if self._first_arrival_at == math.inf:
            self._first_arrival_at = self.begins = self.ends = now
        # If the clock was set back, shift all later times, so that moments never decrease.
        if now < self._last_arrival_at - LATE_MAX_S:
            self.flush()
            self._shift += self._last_arrival_at - now + LATE_MAX_S
        self._last_arrival_at = now
        self._reorder_buffer.add(observation, now)
        self.flush(now)

    def flush(self, now: float = math.inf) -> None:
        """Append the observations that the reorder buffer releases by `now`; by default all of them."""
        for happened, observation in self._reorder_buffer.pop_ready(now):
            self.ends = max(self.ends, happened + self._shift)
            self._append(self.ends, observation)

    def _append(self, moment: float, observation: Observation) -> None:
        chunk = self._chunks[-1]
        if chunk.weight >= self._chunk_weight or self._chunk_apply_s > CHUNK_APPLY_MAX_S or chunk.shift != self._shift:
            chunk.compress()
            chunk = Chunk(self._model, moment, self._shift)
            self._chunk_apply_s = 0.0
            self._chunks.append(chunk)
        chunk.add(moment, observation)
        began = time.thread_time()
        self._model.apply_observation(observation, moment - chunk.shift)
        self._chunk_apply_s += time.thread_time() - began
        if isinstance(observation, EventSeen):
            self._index_event(chunk, moment, observation.event)
        elif isinstance(observation, OpeningSeen) or self._becomes_complete_at(moment):
            self.begins = moment
            self.is_complete = True

    def _becomes_complete_at(self, moment: float) -> bool:
        if self.is_complete:
            return False
        return moment > self._first_arrival_at + COMPLETE_AFTER_S or _has_all_reports(self._model, moment)

    def _index_event(self, chunk: Chunk, moment: float, event: Event) -> None:
        injects_faults = self._model.capabilities.injects_faults
        landmark_kinds = (EventKind.FAULT,) if injects_faults else (EventKind.NODE, EventKind.GAP)
        is_landmark = event.kind in landmark_kinds
        if role := new_role(event):
            is_leader = role == RaftRole.LEADER
            is_landmark = is_leader or event.node in self._leading_nodes
            if is_leader:
                self._leading_nodes.add(event.node)
            else:
                self._leading_nodes.discard(event.node)
        if event.kind == MARKER:  # a marker can be set in the past
            self.add_landmark(event.time + self._shift, event)
        elif event.time + self._shift >= self._first_arrival_at:  # skip older events that a node sent on connecting
            chunk.index_event(moment, event)
            if is_landmark:
                self.add_landmark(moment, event)

    def add_landmark(self, moment: float, event: Event) -> None:
        is_duplicate = event.kind == MARKER and any(landmark.event == event for landmark in self.landmarks)
        if not is_duplicate:
            insort(self.landmarks, Landmark(moment, event), key=_MOMENT)
            del self.landmarks[:-LANDMARKS_MAX]

    def prepend(self, earlier: Timeline) -> None:
        """Prepend a timeline that ends where this one begins."""
        earlier.flush()
        if self._chunks[0].shift or not 0 < earlier.begins < self.begins:
            return
        earlier._chunks[-1].compress()
        for chunk in self._chunks:
            chunk.start = max(chunk.start, self.begins)
        self._chunks[:0] = earlier._chunks
        later_landmarks = self.landmarks
        self.landmarks = earlier.landmarks + [
            landmark for landmark in later_landmarks if landmark.moment >= self.begins
        ]
        for landmark in later_landmarks:
            if landmark.event.kind == MARKER:  # journals have no markers
                self.add_landmark(landmark.moment, landmark.event)
        self.begins = earlier.begins
        self.is_complete = True
        self.has_dropped_chunks = False

    def set_rewound(self, is_rewound: bool) -> None:
        """Say whether the user is looking at the past, which raises the memory limit."""
        self._is_rewound = is_rewound

    @property
    def is_full(self) -> bool:
        factor = REWOUND_BYTES_FACTOR if self._is_rewound else 1
        return sum(chunk.size for chunk in self._chunks) > TIMELINE_BYTES_MAX * factor

    def drop_old_chunks(self, *, before: float = 0.0, keep_from: float = math.inf) -> None:
        """Drop chunks older than `before`, and more while the timeline is full. Keep everything from `keep_from` on."""
        while len(self._chunks) > 1:
            start = self._chunks[1].start
            if start > keep_from or (start > before and not self.is_full):
                return
            del self._chunks[0]
            self.begins = max(self.begins, start)
            self.has_dropped_chunks = True
            before_beginning = self.steps.position_at(self.wall_time(self.begins))
            if (excess := min(before_beginning, len(self.steps) - STEPS_KEPT)) > 0:
                self.steps.drop_before(excess)

    # ------------------------------------------------------------------------------------------------------- looking

    def to_moment(self, now: float) -> float:
        return now + self._shift

    def wall_time(self, moment: float) -> float:
        return moment - self._chunks[self._chunk_index(moment)].shift

    def state_at(self, moment: float) -> tuple[Model, Event | None]:
        """Return the model at this moment and the last event up to it. The model is valid only until the next call."""
        chunk = self._chunks[self._chunk_index(moment)]
        cursor = self._cursor
        if cursor is None or cursor.chunk is not chunk or cursor.moment > moment:
            items = cursor.items if cursor is not None and cursor.chunk is chunk else chunk.observations()
            cursor = self._cursor = _Cursor(chunk, items, chunk.state.unpack())
            cursor.event = next(reversed(cursor.model.events.events), None)
        cursor.moment = moment
        while cursor.applied_count < len(cursor.items) and cursor.items[cursor.applied_count][0] <= moment:
            observed_at, observation = cursor.items[cursor.applied_count]
            cursor.model.apply_observation(observation, observed_at - chunk.shift)
            cursor.applied_count += 1
            if isinstance(observation, EventSeen):
                cursor.event = observation.event if observed_at == moment else cursor.model.events.events[-1]
        landmark_events = [landmark.event for landmark in self.landmarks if landmark.moment == moment]
        return cursor.model, landmark_events[-1] if landmark_events else cursor.event

    def next_event(self, moment: float, direction: int, words: str = "") -> float | None:
        """Return the moment of the next (1) or previous (-1) event that matches the filter `words`."""
        markers = (landmark for landmark in self.landmarks if landmark.event.kind == MARKER)
        moments = [
            landmark.moment
            for landmark in row_filter(words).select(markers, lambda landmark: (MARKER, landmark.event.text))
        ]
        for chunk in self._chunks[self._chunk_index(moment) :: direction]:
            if (nearest := self._nearest_moment(chunk.event_moments(words), moment, direction)) is not None:
                moments.append(nearest)
                break
        return self._nearest_moment(moments, moment, direction)

    def next_landmark(self, moment: float, direction: int) -> float | None:
        return self._nearest_moment([landmark.moment for landmark in self.landmarks], moment, direction)

    def _nearest_moment(self, moments: list[float], moment: float, direction: int) -> float | None:
        beyond = (other for other in moments if (other - moment) * direction > 0 and other >= self.begins)
        return min(beyond, default=None) if direction > 0 else max(beyond, default=None)

    def _chunk_index(self, moment: float) -> int:
        return max(0, bisect_right(self._chunks, moment, key=_START) - 1)


def _has_all_reports(model: Model, now: float) -> bool:
    """Whether every source has reported: the host, the records, each node, each log and a current leader."""
    if model.swarm is not None:
        return bool(model.records.index or model.swarm.failure)
    if model.host.report is None or not model.records.index:
        return False
    assessment = model.assessment(now)
    leader = assessment.leader.mark if assessment.leader is not None else None
    if leader is not None:
        marks = (node.mark for node in assessment.nodes.values() if node.mark is not None)
        # No log of the leader's term can be longer than its own, so a longer one means that its report is outdated.
        if any(mark.term == leader.term and mark.last > leader.last for mark in marks):
            return False
    logs = (log for name, log in model.log.nodes.items() if name in assessment.responding_nodes)
    return NodeCondition.ASKING not in assessment.direct_conditions.values() and all(log.last_fetched for log in logs)
