"""Defines a story, its steps, and a position in it."""

import enum
from collections.abc import Mapping

import attrs

from swarmtui.console.drawing.ink import Span
from swarmtui.console.drawing.log_boxes import EntryState
from swarmtui.console.model.exchange import Exchange
from swarmtui.console.model.key_values import KeyValues
from swarmtui.console.model.node_condition import NodeCondition
from swarmtui.health.update_progress import Generation
from swarmtui.objects.entry_contents import EntryContents


class Kind(enum.StrEnum):
    """What a story is about. Its title begins with the value."""

    WRITE = "A write"
    MEMBERS = "A change of the members"
    CHANGE = "A change"  # a scale, a drain, or an update that has not failed
    FAILED_UPDATE = "A failed update"
    ROLLBACK = "A rollback"
    FAULT = "A fault"
    TAKEOVER = "A takeover"
    LOST_QUORUM = "A lost quorum"
    REPAIR = "A repair"


class Phase(enum.StrEnum):
    """The part of a story that a step belongs to."""

    BEFORE = "before"
    FAULT = "fault"
    STEP_DOWN = "step down"
    NO_QUORUM = "no quorum"
    QUORUM = "quorum"
    TIMEOUT = "timeout"
    PRE_VOTE = "pre-vote"
    VOTE = "vote"
    WIN = "win"
    LEAD = "lead"
    APPEND = "append"
    REPLICATE = "replicate"
    COMMIT = "commit"
    APPLY = "apply"
    CONFLICT = "conflict"
    HEAL = "heal"
    NEW_TERM = "new term"
    REPAIR = "repair"
    CATCH_UP = "catch up"
    MEMBERS = "members"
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


@attrs.frozen
class Copy:
    """What one manager's log has at an index. `term` and `text` are those of its entry, if it has one."""

    state: EntryState
    term: int
    text: str
    contents: EntryContents = EntryContents()


@attrs.frozen
class EntryCopies:
    """One log entry, and its state on each manager. `rivals` are the other entries that managers have at its index."""

    index: int
    term: int
    text: str
    states: Mapping[str, EntryState]
    rivals: Mapping[str, Copy] = attrs.field(factory=dict)
    contents: EntryContents = EntryContents()
    applied_by: frozenset[str] = frozenset()

    def copy_on(self, name: str) -> Copy:
        return self.rivals.get(name) or Copy(self.states[name], self.term, self.text, self.contents)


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
class Role:
    """A manager's condition and term. `since` is when it reported them, or 0 if they hold at the time of the step.

    A leader `has_majority` if it has won or committed, and no fault has begun since.
    """

    condition: NodeCondition
    term: int = 0
    since: float = 0.0
    has_majority: bool = False


@attrs.frozen
class Scene:
    """What a step adds to the cards. The history is too coarse for this, because a commit takes milliseconds.

    `notes` has a few words for some of the nodes. `conditions` has the nodes that a fault has just halted, and
    `returned` those that have just come back. `tasks` replace the history's, and `generation` is the version of the
    service's other tasks, unless the history has one for them. `died_at` has the time at which each node last died.
    `applied` has the index whose value a manager's chip shows, where that is not the history's.
    """

    notes: Mapping[str, Span] = attrs.field(factory=dict)
    entry: EntryCopies | None = None
    tasks: tuple[ShownTask, ...] = ()
    conditions: Mapping[str, NodeCondition] = attrs.field(factory=dict)
    returned: frozenset[str] = frozenset()
    generation: Generation = Generation.NONE
    died_at: Mapping[str, float] = attrs.field(factory=dict, eq=False)
    applied: Mapping[str, int] = attrs.field(factory=dict)

    def task(self, task_id: str) -> ShownTask | None:
        return next((task for task in self.tasks if task.id == task_id), None)


@attrs.frozen
class Step:
    """One sentence (`text`), the rule behind it (`why`), its exchanges, and the scene once its messages have arrived.

    The cards show the history at `moment`. It is also the time of the step if `is_timed`. The managers' `roles`
    replace those of the history. `next_term` is a term that is about to start, which no card may show yet, or 0.
    """

    phase: Phase
    text: str
    moment: float
    exchanges: tuple[Exchange, ...] = ()
    why: str = ""
    scene: Scene = Scene()
    is_timed: bool = True
    roles: Mapping[str, Role] = attrs.field(factory=dict)
    next_term: int = 0

    @property
    def is_animated(self) -> bool:
        return self.phase is Phase.TIMEOUT or any(exchange.arrows for exchange in self.exchanges)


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
class FollowedKey:
    """The key that a story's entry writes. `committed_index` is that of the entry, or 0 if it is not committed."""

    values: KeyValues
    committed_index: int


@attrs.frozen
class Story:
    """`leader` is the node that wrote the story's entry. It is "" for a fault or an election.

    `members` are the managers at the time of that entry, if they are known. `bystanders` are nodes that only have a
    task of the story.
    """

    kind: Kind
    subject: str
    steps: tuple[Step, ...]
    task: FollowedTask | None = None
    leader: str = ""
    members: frozenset[str] = frozenset()
    bystanders: frozenset[str] = frozenset()
    key: FollowedKey | None = None  # set if the cards have chips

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
        """The time that the cards show. It advances when a message arrives, or gradually while timers run down."""
        step = self.step
        if step.phase is Phase.TIMEOUT:
            return step.moment - (1 - self.progress) * (step.moment - self._previous.moment)
        return self._reached.moment

    @property
    def roles(self) -> Mapping[str, Role]:
        return self._reached.roles

    @property
    def next_term(self) -> int:
        return self._reached.next_term

    @property
    def _reached(self) -> Step:
        """The last step that has had an effect. One that begins with a message has none until that arrives."""
        is_awaited = self.progress < 1 and bool(self.step.exchanges[0].arrows)
        return self._previous if is_awaited else self.step
