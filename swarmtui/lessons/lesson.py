"""The data model of a lesson. Text, commands and conditions may contain `{name}` placeholders."""

import enum

import attrs

from swarmtui.lessons.answers import is_same_answer
from swarmtui.lessons.variables import LessonCondition, Variables, fill_placeholders
from swarmtui.project.cluster_file import ClusterFile

PANES = ("nodes", "raft", "services", "tasks", "output", "events")  # in the console's order, numbered from 0
LIVE_PANE = "live"  # the nodes on the full screen, with their messages in flight
DEFAULT_PANE = "raft"
WITHIN_S = 30.0


class MessageTopic(enum.StrEnum):
    ELECTION = "election"  # the latest one
    ENTRY = "entry"  # the replication of one log entry
    REPAIR = "repair"  # the latest replacement of conflicting entries
    SNAPSHOT = "snapshot"


@attrs.frozen
class Messages:
    """The messages that a page draws. `index` selects the entry."""

    topic: MessageTopic
    index: str = ""

    def filled(self, variables: Variables) -> Messages:
        return attrs.evolve(self, index=fill_placeholders(self.index, variables))


@attrs.frozen
class Statement:
    """A goal or a rule: the words that the student sees, and the conditions that decide it."""

    text: str
    conditions: tuple[LessonCondition, ...]

    def holds(self, variables: Variables) -> bool:
        return all(condition.holds(variables) for condition in self.conditions)

    def is_disproved(self, variables: Variables) -> bool:
        return any(condition.is_disproved(variables) for condition in self.conditions)


@attrs.frozen(kw_only=True)
class Trial:
    """A test of the student's cluster. It kills the nodes in `kill`, and passes if `step` then succeeds."""

    kill: str
    step: LessonStep
    otherwise: str  # the text for a failure


@attrs.frozen(kw_only=True)
class Exercise:
    """The student's turn. It is solved once all goals hold and all trials pass, unless a rule was broken."""

    goals: tuple[Statement, ...]
    rules: tuple[Statement, ...]
    trials: tuple[Trial, ...]
    hints: tuple[str, ...]
    solution: tuple[LessonStep, ...]  # each is one command or one wait

    @property
    def move_texts(self) -> list[str]:
        return [f":{move.run[0]}" if move.run else f"wait until {move.text}" for move in self.solution]

    @property
    def solution_text(self) -> str:
        return " → ".join(self.move_texts)


@attrs.frozen
class Case:
    """One of several ways to set an exercise. `step` has its solution and its explanation."""

    setup: tuple[LessonStep, ...]
    step: LessonStep


@attrs.frozen(kw_only=True)
class LessonStep:
    """One step of a lesson. It runs only if the conditions in `requires` hold.

    A step shows `text`, saves the variables in `remember`, runs the commands in `run`, waits for the conditions in
    `until`, and shows the text `then`. If `read` names a variable, the student is asked to type its value.
    A step with an `exercise` runs no commands, and waits for the student instead.
    """

    text: str = ""
    requires: tuple[LessonCondition, ...] = ()
    remember: tuple[tuple[str, str], ...] = ()  # (new name, variable whose value is saved)
    run: tuple[str, ...] = ()
    fails: tuple[str, ...] = ()  # commands that run after those in `run`, and must fail
    until: tuple[LessonCondition, ...] = ()
    within_s: float = WITHIN_S  # how long to wait for `until`
    then: str = ""
    read: str = ""
    pane: str = ""
    filter: str = ""  # the pane's filter, for this step only
    notes: str = ""
    messages: Messages | None = None
    exercise: Exercise | None = None
    cases: tuple[Case, ...] = ()  # one of them replaces this step before the lesson starts
    line: int = 0  # in the lesson file

    @property
    def commands(self) -> tuple[str, ...]:
        return (*self.run, *self.fails)


@attrs.frozen
class Prediction:
    """The question that the student answers before the first step, and whose answer is shown after the last."""

    question: str
    answers: tuple[str, ...]  # all accepted answers; the first is shown
    because: str  # the explanation of the answer

    def is_right(self, typed: str) -> bool:
        return any(is_same_answer(typed, answer) for answer in self.answers)


@attrs.frozen(kw_only=True)
class Lesson:
    """A parsed lesson. `goal` is the text of its first page."""

    name: str
    title: str
    goal: str
    notes: str
    cluster: ClusterFile
    setup: tuple[LessonStep, ...]  # the commands and waits before the first page
    prediction: Prediction | None  # an exercise needs none
    steps: tuple[LessonStep, ...]
    reset: LessonStep  # the commands that follow the prediction's answer; `heal` by default
    destroy: tuple[str, ...] = ()  # the nodes that lose their data after the setup
    visit: str = ""  # the service whose page is requested throughout the lesson
    closing: str = ""  # the text of the last page
    docker: tuple[str, ...] = ()  # the commands for a real Docker swarm, for the last page
    alarms: bool = True  # whether the screen shows warnings about the cluster's health
    number: int = 0  # 0 unless it is built in
    next_name: str = ""  # the lesson that follows in the same console
    next_command: str = ""  # the command that continues the course
    noun: str = "lesson"  # what messages call this lesson, such as "tour"
    is_variant: bool = False  # whether it is one of several cases, which the student has to tell apart

    @property
    def uses_versions(self) -> bool:
        """Whether a step has a compare-and-swap, whose version the student must be able to see."""
        commands = (split_client(command.split())[1] for step in self.steps for command in step.commands)
        return any(words[:2] == ["kv", "cas"] for words in commands)

    @property
    def is_exercise(self) -> bool:
        return any(step.exercise for step in self.steps)

    def variants(self) -> list[Lesson]:
        """Return a lesson for each case, or this one if it has no cases."""
        variants = []
        for varied in self.steps:
            for case in varied.cases:
                steps = tuple(case.step if step is varied else step for step in self.steps)
                variants.append(attrs.evolve(self, setup=self.setup + case.setup, steps=steps, is_variant=True))
        return variants or [self]


def split_client(words: list[str]) -> tuple[str, list[str]]:
    """Split a command such as `A: kv get balance` into its client's name, or "", and the remaining words."""
    if words and words[0].endswith(":"):
        return words[0].removesuffix(":"), words[1:]
    return "", words
