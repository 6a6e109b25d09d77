"""Defines the view, which is what the panes draw. It is either live or held (frozen at one moment)."""

from collections import deque
from collections.abc import Sequence

import attrs

from swarmtui.console.model.cluster_snapshot import ClusterSnapshot
from swarmtui.console.model.fold import Model
from swarmtui.console.model.key_values import KeyValues
from swarmtui.console.model.log_cache import LogCache
from swarmtui.console.model.node_knowledge import SILENT_AFTER_S
from swarmtui.console.model.output_buffer import OutputBuffer
from swarmtui.console.step_rows.kept import KeptRows
from swarmtui.console.stories.own_changes import OwnChange
from swarmtui.console.stories.story import Story, StoryFrame
from swarmtui.objects.events import Event
from swarmtui.steps.history import StepHistory
from swarmtui.steps.step import StepKey
from swarmtui.util.durations import clock_text
from swarmtui.wire.node_calls import LogLines


@attrs.frozen
class TimeView:
    """The position of a held view on the timeline from `begins` to `ends`.

    `place` is a fraction from 0 to 1, and each landmark is a (fraction, event kind). In a replay, `speed` is set, and
    `has_more` is true until the file is fully read.
    """

    begins: float
    ends: float
    live_now: float  # the present, whatever moment is shown
    place: float
    landmarks: tuple[tuple[float, str], ...]
    is_past: bool
    event: Event | None
    speed: float | None = None
    is_playing: bool = False
    has_more: bool = False


@attrs.frozen
class StepReplay:
    """The steps that the key `key_id` has opened. Another press plays the `story` of the tasks, if there is one."""

    key_id: str
    start: StepKey
    story: Story | None
    returns_to: HeldView | None  # the view that was shown before, or None for the live view
    has_opened_screen: bool


@attrs.frozen
class View:
    """Everything that the panes need for one frame.

    `held_at` is the time that a held view shows, or None while live. `events_behind` counts the events since it was
    held. `dropped` counts the observations lost to a full buffer. `any_node_responds` is about the present, even in a
    held view. `echo` is the last command that was run, and the style `echo_ink` shows its outcome.
    """

    snapshot: ClusterSnapshot
    log: LogCache
    events: deque[Event] | Sequence[Event]
    output: OutputBuffer
    now: float
    held_at: float | None = None
    time: TimeView | None = None  # None while live
    is_recording: bool = False
    events_behind: int = 0
    dropped: int = 0
    any_node_responds: bool = True
    watch: bool = False  # whether the console is read-only
    ascii: bool = False
    utc: bool = False
    echo: str = ""
    echo_ink: str = "echo"
    steps: StepHistory = attrs.field(factory=StepHistory)  # also those after the moment shown
    kept_rows: KeptRows = attrs.field(factory=KeptRows)  # those of `steps`, from one frame to the next
    step_key: StepKey | None = None  # the step that the user has moved to
    has_snapshot_of_step: bool = True  # false at a step that is older than the timeline
    key_values: KeyValues | None = None  # all that is known of the chips' key, also from after the moment shown
    step_replay: StepReplay | None = None
    story: StoryFrame | None = None  # set while a story plays
    own_change: OwnChange | None = None  # the last change or fault that was made in this console
    is_earlier_page: bool = False  # whether this is the picture of a lesson's page that has been turned

    @property
    def step_position(self) -> int:
        """The position of the step that is shown."""
        if self.step_key is not None:
            return self.steps.position_of(self.step_key)
        newest = self.steps.last_position if self.held_at is None else self.steps.position_at(self.held_at)
        # Each manager reports on its own connection, so an effect can arrive before its cause.
        reporting = [node.name for node in self.snapshot.managers if node.condition.is_responding]
        return self.steps.last_with_causes(self.now - SILENT_AFTER_S, newest, reporting)

    @property
    def is_at_step(self) -> bool:
        """Whether the user has paused the view, so that it stays at one step."""
        return self.time is not None and not self.time.is_playing

    @property
    def has_own_change_restored_quorum(self) -> bool:
        """Whether `own_change` is a repair that was made during the last outage, which has ended since."""
        own = self.own_change
        if own is None or own.fault is None or not self.snapshot.outages:
            return False
        began, ended = max(self.snapshot.outages)
        return ended is not None and began < own.made_at <= ended

    def format_time(self, moment: float, *, milliseconds: bool = False) -> str:
        """Format a time, with its day unless that is the day shown, which the header gives for a past view."""
        return clock_text(moment, self.now, milliseconds=milliseconds, utc=self.utc)


class HeldView:
    """One moment of the timeline, which stays on screen while the cluster keeps running.

    `is_past` means that the user moved through history after freezing the view. `event` is the last one up to `moment`.
    """

    def __init__(self, model: Model, moment: float, now: float, event: Event | None, *, is_past: bool) -> None:
        self.model = model
        self.moment = moment
        self.event = event
        self.is_past = is_past
        self.step_key: StepKey | None = None  # set if the user has moved to a manager's step
        self.is_older_step = False  # whether that step is older than `moment`, at which the timeline begins
        self.snapshot = model.snapshot(now)
        self.log: LogCache = model.log.copy()

    def add_log_entries(self, node: str, answer: LogLines) -> None:
        """Add log entries that were fetched later. A view of the past skips those that were not yet committed then."""
        if (log := self.log.nodes.get(node)) is not None:
            certain = tuple(line for line in answer.lines if line.index <= log.commit or not self.is_past)
            self.log.add_entries(node, attrs.evolve(answer, lines=certain))


def output_until(output: OutputBuffer, now: float) -> OutputBuffer:
    """Return a copy of the output without the lines after `now`."""
    earlier = output.copy()
    while earlier.rows and earlier.rows[-1].time > now:
        earlier.rows.pop()
    return earlier
