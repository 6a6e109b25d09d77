"""Holds the console's data, independent of Textual: the model, its history, the recorder and the running commands."""

from collections.abc import Callable
from pathlib import Path

from swarmtui.console.backend import Backend
from swarmtui.console.clock import Clock
from swarmtui.console.drawing.ink import needs_ascii
from swarmtui.console.feed import Buffer
from swarmtui.console.history.recorder import Recorder
from swarmtui.console.history.travel import Travel
from swarmtui.console.keys.commands import Invocation
from swarmtui.console.model.cluster_snapshot import ClusterSnapshot
from swarmtui.console.model.dirty_flags import DirtyFlags
from swarmtui.console.model.fold import Model
from swarmtui.console.model.observations import LogSeen, Observation
from swarmtui.console.output_follower import OutputFollower
from swarmtui.console.share.private_commands import PrivateCommands
from swarmtui.console.step_rows.kept import KeptRows
from swarmtui.console.stories.own_changes import OwnChanges
from swarmtui.console.story_player import StoryPlayer
from swarmtui.console.view import HeldView, StepReplay, View, output_until
from swarmtui.objects.manifest import Manifest

ECHO_SECONDS = 8.0


class ConsoleState:
    """Turns the backend's observations into views. The application and its key handlers share one instance.

    `watch` makes the console read-only. If `ascii_only` is None, the terminal's abilities decide.
    """

    def __init__(
        self,
        manifest: Manifest,
        backend: Backend,
        *,
        directory: Path | None = None,
        watch: bool = False,
        now: Callable[[], float] | None = None,
        ascii_only: bool | None = None,
        utc: bool = False,
    ) -> None:
        self.backend = backend
        self.directory = directory  # the cluster's `.swarmtui/`; None for a replay or a Docker swarm
        self.read_only = watch
        self.now = now or Clock().now
        self.ascii_only = ascii_only if ascii_only is not None else needs_ascii()
        self.utc = utc
        self.model = Model(manifest)
        self.buffer = Buffer()
        self.dirty = DirtyFlags()
        self.output_follower = OutputFollower(backend, self.model.output)
        self.travel = Travel(self.model, self.now, utc=utc)
        self.story_player = StoryPlayer(self.now)
        self._step_replay: StepReplay | None = None
        self._kept_rows = KeptRows()
        self.own_changes = OwnChanges()
        self.private_commands = PrivateCommands()
        self.recorder = Recorder(self.model)
        self.pending_commands: set[Invocation] = set()  # commands that are running or awaiting confirmation
        self.running_lines: list[str] = []  # the command lines of those that are running, the newest last
        self._echo = ("", "echo", 0.0)  # (command line, style, time)

    @property
    def held_view(self) -> HeldView | None:
        return self.travel.held

    @property
    def step_replay(self) -> StepReplay | None:
        """What `i` or `I` has opened, until the view has left the steps."""
        held = self.held_view
        if held is None or (held.step_key is None and self.story_player.frame is None):
            self._step_replay = None
        return self._step_replay

    def set_step_replay(self, replay: StepReplay) -> None:
        self._step_replay = replay

    def drain_buffer(self) -> None:
        """Pass the buffered observations to the model, the timeline, the recorder and the dirty flags."""
        self.buffer.drain(self.model, self.travel.timeline.add, self.recorder.add, self.dirty.add)
        self.own_changes.update(self.model, self.now())

    def observe(self, observation: Observation) -> None:
        """Buffer an observation until the next tick. This is the backend's sink."""
        self.buffer.put(observation, self.now())
        if self.held_view is not None and isinstance(observation, LogSeen):
            self.held_view.add_log_entries(observation.node, observation.lines)

    def set_echoed_command(self, line: str, ink: str) -> None:
        self._echo = (line, ink, self.now())

    def view(self) -> View:
        now = self.now()
        held = self.held_view
        echo, ink, since = self._echo
        if now - since > ECHO_SECONDS:  # after that, a command stays visible only while it is running
            echo = f"{self.running_lines[-1]} …" if self.running_lines else ""
            ink = "echo"
        if held is not None:
            snapshot = held.snapshot
            log = held.log
            events = held.model.events.events
            output = self.travel.output
            if held.is_past:
                output = output_until(output, snapshot.now)
            behind = self.model.events.count - self.travel.event_count
            held_at = held.snapshot.now
            any_node_responds = held.is_past or bool(self.model.assessment(now).responding_nodes)
        else:
            model = self.model
            snapshot = model.snapshot(now)
            log = model.log
            events = model.events.events
            output = model.output
            behind = 0
            held_at = None
            any_node_responds = True
        return View(
            snapshot=snapshot,
            log=log,
            events=events,
            output=output,
            now=held_at if held_at is not None else now,
            held_at=held_at,
            time=None if held is None else self.travel.time_view(),
            is_recording=self.recorder.path is not None,
            events_behind=behind,
            dropped=self.buffer.dropped,
            any_node_responds=any_node_responds,
            watch=self.read_only,
            ascii=self.ascii_only,
            utc=self.utc,
            echo=echo,
            echo_ink=ink,
            steps=self.travel.timeline.steps,
            kept_rows=self._kept_rows,
            step_key=held.step_key if held else None,
            has_snapshot_of_step=held is None or not held.is_older_step,
            key_values=self.model.used_keys.shown or snapshot.key_values,
            step_replay=self.step_replay,
            story=self.story_player.frame,
            own_change=self.own_changes.made_by(snapshot.now),
        )

    def live_snapshot(self) -> ClusterSnapshot:
        """Return the current snapshot even if the view is held. Commands are always checked against this one."""
        self.drain_buffer()
        return self.model.snapshot(self.now())
