"""A console on the virtual cluster that also keeps what stories need: the logs, the history and its own changes."""

import shlex
import time
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from types import SimpleNamespace

import attrs
import trio

from swarmtui.client.cluster import connect_to
from swarmtui.console.actions.risk import own_command
from swarmtui.console.actions.story_choice import last_election, selection_or_last_change
from swarmtui.console.drawing.task_boxes import TaskBox
from swarmtui.console.history.recorder import log_tail_requests
from swarmtui.console.history.timeline import Timeline
from swarmtui.console.keys.commands import Invocation
from swarmtui.console.live.log_requests import LogRequests
from swarmtui.console.model.cluster_snapshot import ClusterSnapshot
from swarmtui.console.panes.teaching.story_cards import node_in_frame, task_boxes
from swarmtui.console.panes.teaching.story_pane import story_rows
from swarmtui.console.raft_screen.layout import draw_raft_screen
from swarmtui.console.raft_screen.of_view import picture_of
from swarmtui.console.step_rows.kept import KeptRows
from swarmtui.console.stories.catalogue import Replay
from swarmtui.console.stories.own_changes import OwnChanges
from swarmtui.console.stories.reports import Reports
from swarmtui.console.stories.story import Story, StoryFrame
from swarmtui.console.view import TimeView, View
from tests.console.support.virtual_console import VirtualConsole, watching
from tests.system.virtual.tasks import TaskProcess
from tests.system.virtual.world import World

FETCH_INTERVAL_S = 0.3
CRASHES = "cat"  # a program that runs for half a second, and then exits with 1
FILE = """
[cluster]
managers = {managers}
workers = 1
[raft]
hurry = {hurry}
keep_entries = 2
[services.web]
command = ["sleep", "infinity"]
deploy = {{ replicas = {replicas}, update_config = {{ monitor = "1s" }} }}
"""


def phases(story: Story) -> str:
    return " ".join(step.phase for step in story.steps)


def texts(lines) -> list[str]:
    return ["".join(text for text, _ in line) for line in lines]


class StoryConsole:
    def __init__(self, console: VirtualConsole) -> None:
        self.console = console
        self.own_changes = OwnChanges()
        self.timeline = Timeline(console.model.manifest)
        self.kept_rows = KeptRows()
        self._added = 0

    async def fetch_logs(self, requests: LogRequests) -> None:
        while True:
            for request in log_tail_requests(self.console.model, time.time()):
                requests.request(*request)
            await trio.sleep(FETCH_INTERVAL_S)
            self.own_changes.update(self.console.model, time.time())

    async def run(self, line: str, then_wait_s: float = 1.0) -> bool:
        """Run a command as the console does, and return whether it succeeded."""
        command = own_command(Invocation(tuple(shlex.split(line))), self.console.model, time.time())
        self.own_changes.begin(command)
        result = await self.console.world.run(line)
        self.own_changes.end(command, time.time(), result.out.splitlines(), has_failed=result.code != 0)
        self.own_changes.update(self.console.model, time.time())
        await trio.sleep(then_wait_s)
        return result.code == 0

    def press(self, key: str) -> Replay:
        """Return what `I` or `i` replays while the nodes are selected. Raises NoReplay."""
        context = SimpleNamespace(
            state=SimpleNamespace(own_changes=self.own_changes),
            screen=SimpleNamespace(current_pane="nodes", log_grid="log", what_happened="what happened"),
            view=lambda: self.view,
        )
        return {"I": selection_or_last_change, "i": last_election}[key](context)

    @property
    def view(self) -> View:
        reports = self.reports
        model = self.console.model
        known = model.used_keys.shown
        return View(
            reports.snapshot,
            model.log,
            reports.events,
            model.output,
            time.time(),
            steps=reports.steps,
            kept_rows=self.kept_rows,
            key_values=known,
        )

    def screen(self, position: int | None = None, width: int = 80, height: int = 22, topic=None) -> str:
        """Return the Raft screen, live or paused at a position, with single spaces and its sentence in one piece."""
        view = self.view
        if position is not None:
            paused = TimeView(0, 0, 0, 0, (), is_past=True, event=None)
            view = attrs.evolve(view, time=paused, step_key=view.steps.steps[position].key)
        lines = texts(draw_raft_screen(picture_of(view, "", topic), width, height).lines)
        assert len(lines) == height
        return " ".join(" ".join(line[1:-1] for line in lines).split())

    def replayed(self, key: str) -> str:
        return self.screen(self.press(key).passage.end)

    @property
    def reports(self) -> Reports:
        for moment, observation in self.console.observed[self._added :]:
            self.timeline.add(observation, moment)
        self._added = len(self.console.observed)
        self.timeline.flush()
        model = self.console.model
        return Reports(
            self.console.snapshot, model.events.events, self.timeline.steps, self.timeline.steps.last_position
        )

    def cards(self, story: Story, position: int) -> str:
        """Return the cards of a step at 80 columns, drawn from the history as the player draws them."""
        frame = StoryFrame(story, position % len(story.steps))
        rows = texts(story_rows(frame, self._snapshot_of(frame), 78, 20))
        return "\n".join(rows[: 7 if story.shows_all_tasks else 6])

    def boxes(self, story: Story, position: int, node: str) -> tuple[TaskBox, ...]:
        """Return the tasks on one card of a step."""
        frame = StoryFrame(story, position)
        snapshot = self._snapshot_of(frame)
        return task_boxes(node_in_frame(snapshot.node(node), frame), snapshot, frame, shows_other_services=True)

    def _snapshot_of(self, frame: StoryFrame) -> ClusterSnapshot:
        return self.timeline.state_at(frame.moment)[0].snapshot(frame.moment)

    @property
    def own_story(self) -> Story:
        return self.press("I").story


async def _crash(task: TaskProcess) -> int:
    await trio.sleep(0.5)
    task.last_line = "no database"
    return 1


@asynccontextmanager
async def story_console(world: World, managers: int = 3, *, hurry: bool = False) -> AsyncIterator[StoryConsole]:
    """Start a cluster in which n1 leads and each node runs a task, and watch it."""
    world.programs[CRASHES] = _crash
    world.write("cluster.toml", FILE.format(managers=managers, replicas=managers + 1, hurry=str(hurry).lower()))
    await world.must("up -d")
    await world.lead("n1")
    async with (
        watching(world) as watcher,
        connect_to(world.cluster_directory) as cluster,
        trio.open_nursery() as nursery,
    ):
        console = StoryConsole(watcher)
        nursery.start_soon(console.fetch_logs, LogRequests(cluster, watcher.take, nursery))
        await trio.sleep(1)
        yield console
        nursery.cancel_scope.cancel()
