"""Parses a lesson file and reports all errors together, with line numbers."""

from __future__ import annotations

import re
import shlex
from collections.abc import Callable, Mapping, Sequence
from typing import Any, TypeVar

import tomli_w

from swarmtui.lessons.lesson import PANES, WITHIN_S, Lesson, LessonStep, Prediction
from swarmtui.lessons.variables import KV_PREFIX, KV_VERSION_PREFIX, PLACEHOLDER, LessonCondition, variable_names
from swarmtui.objects.quantities import parse_duration_s
from swarmtui.parsing.tables import (
    FileTable,
    InvalidClusterFile,
    Problems,
    as_flag,
    as_pairs,
    as_scalar_text,
    as_text,
    typo_hint,
)
from swarmtui.parsing.toml import key_lines, line_of, read_toml
from swarmtui.project.cluster_file import ERRORS_MAX, ClusterFile, parse_cluster_file
from swarmtui.util.screen_text import one_line

T = TypeVar("T")
CheckCommand = Callable[[Sequence[str]], None]
"""A function that raises ValueError if the arguments are not a command that a lesson may run."""

STEPS_MAX = 50
TEXT_LENGTH_MAX = 400  # a longer text leaves no room for the cluster on an 80x24 screen
WITHIN_MAX_S = 600
CLUSTER_KEYS = ("cluster", "raft", "nodes", "services")
LESSON_KEYS = ("title", "goal", "notes", "alarms", "setup", "reset", "prediction", "step", *CLUSTER_KEYS)
STEP_KEYS = (
    "text",
    "requires",
    "remember",
    "run",
    "fails",
    "until",
    "within",
    "then",
    "read",
    "pane",
    "filter",
    "notes",
)
# The commands whose arguments may be nodes.
FAULTS = (
    "kill",
    "stop",
    "start",
    "restart",
    "pause",
    "resume",
    "partition",
    "cut",
    "link",
    "timeout",
    "drain",
    "activate",
)
_STEP_HEADER = re.compile(r"^[ \t]*\[\[[ \t]*step[ \t]*\]\]", re.MULTILINE)


def parse_lesson(text: str, name: str, check_command: CheckCommand) -> Lesson:
    """Parse and validate a lesson. Raises InvalidClusterFile."""
    values = read_toml(text)
    problems = Problems()
    numbers = iter(range(1, len(text) + 1))
    lines = key_lines(_STEP_HEADER.sub(lambda _: f"[step.{next(numbers)}]", text))  # each step gets its own key
    lesson = None
    with problems.collecting():
        top = FileTable(values, "", LESSON_KEYS, problems)
        lesson = _LessonReader(_read_cluster(top), lines, check_command).read_lesson(top, name)
    if lesson is not None and not problems.errors:
        return lesson
    errors = [
        InvalidClusterFile(error.key, error.message, error.hint, line=line_of(lines, error.key))
        for problem in problems.first_per_key()
        for error in (problem, *problem.others)
    ]
    first, *others = sorted(errors, key=lambda problem: problem.line)[:ERRORS_MAX]
    first.others = tuple(others)
    raise first


def _read_cluster(document: FileTable) -> ClusterFile:
    """Parse the lesson's cluster tables. The profile defaults to `classroom`."""
    tables = {key: document.raw(key) for key in CLUSTER_KEYS if key in document}
    settings = tables.get("cluster", {})
    if isinstance(settings, dict):
        tables["cluster"] = {"profile": "classroom", **settings}
    return parse_cluster_file(tomli_w.dumps(tables), environment={}, name="lesson")


class _LessonReader:
    """Reads a lesson, tracking which names are defined at each step."""

    def __init__(self, cluster: ClusterFile, lines: Mapping[tuple[str, ...], int], check_command: CheckCommand) -> None:
        self._cluster = cluster
        self._lines = lines
        self._check_command = check_command
        self._names = variable_names(cluster)
        self._has_grown = False  # whether a `swarm join` has added nodes that the file does not list

    def read_lesson(self, document: FileTable, name: str) -> Lesson:
        prediction = document.table("prediction", ("question", "answer", "because"))
        _require_keys(document, "title", "goal")
        _require_keys(prediction, "question", "answer", "because")
        return Lesson(  # read the parts in the order they run, because a step can define variables for later ones
            name=name,
            title=document.read("title", self._check_text, ""),
            goal=document.read("goal", self._check_text, ""),
            notes=document.read("notes", self._check_text, ""),
            alarms=document.read("alarms", as_flag, True),
            cluster=self._cluster,
            setup=self._read_commands(document, "setup", ()),
            prediction=Prediction(
                prediction.read("question", self._check_text, ""),
                prediction.read("answer", _list_reader(one_line), ()),
                prediction.read("because", self._check_text, ""),
            ),
            steps=self._read_steps(document),
            reset=self._read_commands(document, "reset", ("heal",)),
        )

    def _read_commands(self, document: FileTable, key: str, default: tuple[str, ...]) -> LessonStep:
        return LessonStep(
            run=document.read(key, _list_reader(self._read_command), default), line=line_of(self._lines, key)
        )

    def _read_steps(self, document: FileTable) -> tuple[LessonStep, ...]:
        steps = document.raw("step")
        if not isinstance(steps, list) or not 1 <= len(steps) <= STEPS_MAX:
            raise InvalidClusterFile("step", f"expected 1 to {STEPS_MAX} steps, each under [[step]]")
        return tuple(
            self._read_step(FileTable(step, f"step.{number}", STEP_KEYS, document.problems))
            for number, step in enumerate(steps, 1)
        )

    def _read_step(self, table: FileTable) -> LessonStep:
        _require_keys(table, "text")
        if "read" in table and any(key in table for key in ("run", "fails", "until")):
            table.refuse("read", "a step that asks for a number cannot have run, fails or until; use a separate step")
        return LessonStep(
            text=table.read("text", self._check_text, ""),
            notes=table.read("notes", self._check_text, ""),
            requires=table.read("requires", _list_reader(self._read_condition), ()),
            remember=table.read("remember", self._read_saved_variables, ()),
            run=table.read("run", _list_reader(self._read_command), ()),
            fails=table.read("fails", _list_reader(self._read_command), ()),
            until=table.read("until", _list_reader(self._read_condition), ()),
            within_s=table.read("within", _parse_timeout_s, WITHIN_S),
            then=table.read("then", self._check_text, ""),
            read=table.read("read", self._check_variable_name, ""),
            filter=table.read("filter", self._check_text, ""),
            pane=table.read("pane", _parse_pane, ""),
            line=line_of(self._lines, table.path),
        )

    def _check_variable_name(self, value: Any) -> str:
        name = as_text(value)
        if name not in self._names and not name.startswith((KV_PREFIX, KV_VERSION_PREFIX)):
            siblings = [other for other in self._names if other.rpartition(".")[0] == name.rpartition(".")[0]]
            hint = typo_hint(name, siblings) if siblings else "the lesson has no such node or service"
            raise ValueError(f"unknown variable {name!r}; {hint}")
        return name

    def _check_text(self, value: Any) -> str:
        text = one_line(" ".join(as_text(value).split()))
        if len(text) > TEXT_LENGTH_MAX:
            raise ValueError(f"too long: {len(text)} characters, at most {TEXT_LENGTH_MAX}; split the step")
        for name in PLACEHOLDER.findall(text):
            self._check_variable_name(name)
        return text

    def _read_saved_variables(self, value: Any) -> tuple[tuple[str, str], ...]:
        pairs = tuple((name, self._check_variable_name(variable)) for name, variable in as_pairs(value).items())
        for name, _ in pairs:
            if name in self._names:
                raise ValueError(f"{name!r} is already defined; choose another name")
            self._names.append(name)
        return pairs

    def _read_condition(self, text: str) -> LessonCondition:
        condition = LessonCondition.parse(self._check_text(text))
        self._check_variable_name(condition.variable)
        return condition

    def _read_command(self, text: str) -> str:
        """Validate a command and return it. For the check, each placeholder stands for "1"."""
        words = shlex.split(PLACEHOLDER.sub("1", self._check_text(text)))
        self._check_command(words)
        self._has_grown |= words[:2] == ["swarm", "join"]
        if words[:1] in (["offer"], ["ask"]):
            # Check only the first argument that is not an option.
            self._check_nodes([word for word in words if not word.startswith("-")][1:2])
        elif words and words[0] in FAULTS:
            self._check_nodes(words[1:])
        return text

    def _check_nodes(self, words: Sequence[str]) -> None:
        """Raise ValueError if a word looks like a node's name, such as `n4`, but the lesson has no such node."""
        if self._has_grown:
            return
        nodes = [node.name for node in self._cluster.nodes]
        for word in words:
            if re.fullmatch(r"n\d+", word) and word not in (*nodes, *self._cluster.services):
                raise ValueError(f"the lesson has no node {word}; {typo_hint(word, nodes)}")


def _require_keys(table: FileTable, *keys: str) -> None:
    for key in keys:
        if table.raw(key) in (None, "", []):
            table.refuse(key, "is missing")


def _list_reader(reader: Callable[[str], T]) -> Callable[[Any], tuple[T, ...]]:
    """Return a reader for one value or a list of them."""

    def read(value: Any) -> tuple[T, ...]:
        items = value if isinstance(value, list) else [value]
        return tuple(reader(as_scalar_text(item)) for item in items)

    return read


def _parse_timeout_s(value: Any) -> float:
    seconds = parse_duration_s(value)
    if not 0 < seconds <= WITHIN_MAX_S:
        raise ValueError(f"must be greater than 0 and at most {WITHIN_MAX_S}s")
    return seconds


def _parse_pane(value: Any) -> str:
    name = as_text(value).lower()
    if name not in PANES:
        raise ValueError(f"unknown pane {value!r}; {typo_hint(name, PANES)}")
    return name
