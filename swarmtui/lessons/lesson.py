"""The data model of a lesson. Text, commands and conditions may contain `{name}` placeholders."""

from __future__ import annotations

import attrs

from swarmtui.lessons.variables import LessonCondition
from swarmtui.project.cluster_file import ClusterFile

PANES = ("raft", "services", "tasks", "output", "events")  # in the console's order, numbered from 1
WITHIN_S = 30.0


@attrs.frozen(kw_only=True)
class LessonStep:
    """One step of a lesson. The lesson ends early if the conditions in `requires` do not hold.

    A step shows `text`, saves the variables in `remember`, runs the commands in `run`, waits for the conditions in
    `until`, and shows the text `then`. If `read` names a variable, the student is asked to type its value.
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
        return typed.strip(" .!").casefold() in [answer.casefold() for answer in self.answers]


@attrs.frozen(kw_only=True)
class Lesson:
    """A parsed lesson. `goal` is the text of its first page."""

    name: str
    title: str
    goal: str
    notes: str
    cluster: ClusterFile
    setup: LessonStep  # the commands that run before the first step
    prediction: Prediction
    steps: tuple[LessonStep, ...]
    reset: LessonStep  # the commands that run after the last step; `heal` by default
    alarms: bool = True  # whether the screen shows warnings about the cluster's health
    number: int = 0  # 0 unless it is built in
    next_command: str = ""  # the command that continues the course
    noun: str = "lesson"  # what messages call this lesson, such as "tour"
