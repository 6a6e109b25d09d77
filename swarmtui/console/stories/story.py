"""Defines a story, its steps, and a position in it."""

import enum
from collections.abc import Mapping

import attrs

from swarmtui.console.drawing.ink import Span
from swarmtui.console.model.exchange import Exchange
from swarmtui.console.model.node_condition import NodeCondition
from swarmtui.health.update_progress import Generation


class Kind(enum.StrEnum):
    """What a story is about. Its title begins with the value."""

    CHANGE = "A change"  # a scale, a drain, or an update that has not failed
    FAILED_UPDATE = "A failed update"
    ROLLBACK = "A rollback"
    FAULT = "A fault"
    LOST_QUORUM = "A lost quorum"


class Phase(enum.StrEnum):
    """The part of a story that a step belongs to."""

    FAULT = "fault"
    COMMIT = "commit"
    DETECT = "detect"
    SCHEDULE = "schedule"
    STOP = "stop"
    RUN = "run"
    CRASH = "crash"
    UPDATE = "update"
    PAUSE = "pause"
    ROLLBACK = "rollback"
    RESTORE = "restore"
    WAITING = "waiting"
    END = "end"


class TaskStage(enum.Enum):
    ASSIGNED = enum.auto()
    RUNNING = enum.auto()
    STOPPING = enum.auto()
    ENDED = enum.auto()
    FAILED = enum.auto()
    GONE = enum.auto()  # it has ended, and is no longer drawn


@attrs.frozen
class ShownTask:
    """A task that a story has told of, as it is at one step."""

    id: str
    name: str
    node: str
    stage: TaskStage
    generation: Generation = Generation.NONE

    @property
    def service(self) -> str:
        return self.name.rpartition(".")[0]


@attrs.frozen
class Scene:
    """What a step adds to the cards. The history is too coarse for this, because a commit takes milliseconds.

    `notes` has a few words for some of the nodes. `conditions` has the nodes that a fault has just halted. `tasks`
    replace the history's, and `generation` is the version of the service's other tasks, unless the history has one for
    them. `died_at` has the time at which each node last died.
    """

    notes: Mapping[str, Span] = attrs.field(factory=dict)
    tasks: tuple[ShownTask, ...] = ()
    conditions: Mapping[str, NodeCondition] = attrs.field(factory=dict)
    generation: Generation = Generation.NONE
    died_at: Mapping[str, float] = attrs.field(factory=dict, eq=False)

    def task(self, task_id: str) -> ShownTask | None:
        return next((task for task in self.tasks if task.id == task_id), None)


@attrs.frozen
class Step:
    """One sentence (`text`), the rule behind it (`why`), its exchanges, and the scene once its messages have arrived.

    The cards show the history at `moment`. It is also the time of the step if `is_timed`.
    """

    phase: Phase
    text: str
    moment: float
    exchanges: tuple[Exchange, ...] = ()
    why: str = ""
    scene: Scene = Scene()
    is_timed: bool = True

    @property
    def is_animated(self) -> bool:
        return any(exchange.arrows for exchange in self.exchanges)


@attrs.frozen
class FollowedTask:
    """The service that a story follows, the ID of its new task, and that of the task which this replaces, or "".

    `old_nodes` had the tasks that an update has replaced.
    """

    service: str
    new_id: str = ""
    old_id: str = ""
    is_update: bool = False
    old_nodes: frozenset[str] = frozenset()


@attrs.frozen
class Story:
    """`leader` is the node that wrote the story's entry. It is "" for a fault.

    `bystanders` are nodes that only have a task of the story.
    """

    kind: Kind
    subject: str
    steps: tuple[Step, ...]
    task: FollowedTask | None = None
    leader: str = ""
    bystanders: frozenset[str] = frozenset()

    @property
    def title(self) -> str:
        return f"{self.kind}: {self.subject}"

    @property
    def shows_all_tasks(self) -> bool:
        """Whether every service's tasks matter, because the story tells which of them keep running."""
        return self.kind is Kind.LOST_QUORUM

    @property
    def participants(self) -> set[str]:
        names = {*exchange.participants for step in self.steps for exchange in step.exchanges}
        return names.union(*(step.scene.notes for step in self.steps))


@attrs.frozen
class StoryFrame:
    """A story as it is shown: its step at `position`, whose messages have come as far as `progress`, from 0 to 1.

    `is_held` means that it waits for a key. Without `has_history`, the view's snapshot is not of the story's time.
    """

    story: Story
    position: int
    progress: float = 1.0
    is_held: bool = False
    has_history: bool = True

    @property
    def step(self) -> Step:
        return self.story.steps[self.position]

    @property
    def is_last(self) -> bool:
        return self.position == len(self.story.steps) - 1

    @property
    def _previous(self) -> Step:
        return self.story.steps[max(0, self.position - 1)]

    @property
    def scene(self) -> Scene:
        return self.step.scene if self.progress >= 1 else self._previous.scene

    @property
    def moment(self) -> float:
        """The time that the cards show. It advances when a message arrives."""
        return self._reached.moment

    @property
    def _reached(self) -> Step:
        """The last step that has had an effect. One that begins with a message has none until that arrives."""
        is_awaited = self.progress < 1 and bool(self.step.exchanges[0].arrows)
        return self._previous if is_awaited else self.step
