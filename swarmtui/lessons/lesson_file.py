"""Parses a lesson file and reports all errors together, with line numbers."""

import re
import shlex
from collections import Counter
from collections.abc import Callable, Mapping, Sequence
from typing import Any

import attrs
import tomli_w

from swarmtui.lessons.lesson import (
    LIVE_PANE,
    PANES,
    WITHIN_S,
    Case,
    Exercise,
    Lesson,
    LessonStep,
    Messages,
    MessageTopic,
    Prediction,
    Statement,
    Trial,
    split_client,
)
from swarmtui.lessons.variables import KV_PREFIX, KV_VERSION_PREFIX, PLACEHOLDER, LessonCondition, variable_names
from swarmtui.objects.faults.fault_kinds import FAULT_KINDS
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

CheckCommand = Callable[[Sequence[str]], None]
"""A function that raises ValueError if the arguments are not a command that a lesson may run."""

STEPS_MAX = 50
TEXT_LENGTH_MAX = 400  # a longer text leaves no room for the cluster on an 80x24 screen
WITHIN_MAX_S = 600
CLUSTER_KEYS = ("cluster", "raft", "nodes", "services")
LESSON_KEYS = (
    "title",
    "goal",
    "notes",
    "alarms",
    "setup",
    "destroy",
    "visit",
    "reset",
    "closing",
    "docker",
    "prediction",
    "step",
    *CLUSTER_KEYS,
)
ACTION_KEYS = ("run", "fails", "until")
EXERCISE_KEYS = ("goals", "rules", "trial", "hints", "solution", "case")
TRIAL_KEYS = ("text", "kill", *ACTION_KEYS, "within", "otherwise")
CASE_KEYS = ("setup", "solution", "then")
STEP_KEYS = (
    "text",
    "requires",
    "remember",
    *ACTION_KEYS,
    "within",
    "then",
    "read",
    "pane",
    "filter",
    "notes",
    "messages",
    *EXERCISE_KEYS,
)
HARMFUL_FAULTS = tuple(kind for kind, traits in FAULT_KINDS.items() if traits.is_harmful)
# The commands whose arguments may be nodes.
FAULTS = (*HARMFUL_FAULTS, "start", "restart", "resume", "timeout", "drain", "activate")
_STEP_HEADER = re.compile(r"^[ \t]*\[\[[ \t]*step(?:\.(\w+))?[ \t]*\]\]", re.MULTILINE)


def parse_lesson(text: str, name: str, check_command: CheckCommand) -> Lesson:
    """Parse and validate a lesson. Raises InvalidClusterFile."""
    values = read_toml(text)
    problems = Problems()
    lines = key_lines(_number_headers(text))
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
        _require_keys(document, "title", "goal")
        # Read the parts in the order they run, because a step can define variables for later ones.
        lesson = Lesson(
            name=name,
            title=document.read("title", self._check_text, ""),
            goal=document.read("goal", self._check_text, ""),
            notes=document.read("notes", self._check_text, ""),
            alarms=document.read("alarms", as_flag, True),
            cluster=self._cluster,
            setup=self._read_moves(document, "setup"),
            destroy=document.read("destroy", _list_reader(self._check_node_name), ()),
            visit=document.read("visit", self._check_visited_service, ""),
            prediction=self._read_prediction(document),
            steps=self._read_steps(document),
            reset=LessonStep(
                run=document.read("reset", _list_reader(self._read_command), ("heal",)),
                line=line_of(self._lines, "reset"),
            ),
            closing=document.read("closing", self._check_text, ""),
            docker=document.read("docker", _list_reader(self._check_text), ()),
        )
        if lesson.prediction is None and not lesson.is_exercise:
            document.refuse("prediction", "is missing")
        if sum(bool(step.cases) for step in lesson.steps) > 1:
            document.refuse("step", "only one step may have cases")
        return lesson

    def _read_prediction(self, document: FileTable) -> Prediction | None:
        if "prediction" not in document:
            return None
        table = document.table("prediction", ("question", "answer", "because"))
        _require_keys(table, "question", "answer", "because")
        return Prediction(
            table.read("question", self._check_text, ""),
            table.read("answer", _list_reader(one_line), ()),
            table.read("because", self._check_text, ""),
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
        if "read" in table and any(key in table for key in ACTION_KEYS):
            table.refuse("read", "a step that asks for a number cannot have run, fails or until; use a separate step")
        step = LessonStep(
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
            messages=table.read("messages", self._read_messages, None),
            line=line_of(self._lines, table.path),
        )
        if any(key in table for key in EXERCISE_KEYS):
            return self._with_exercise(step, table)
        return step

    def _with_exercise(self, step: LessonStep, table: FileTable) -> LessonStep:
        _require_keys(table, "goals", "case" if "case" in table else "solution")
        for key in (*ACTION_KEYS, "read"):
            if key in table:
                table.refuse(key, "a step that the student solves cannot have this key; use goals, or a separate step")
        exercise = Exercise(
            goals=table.read("goals", self._read_statements, ()),
            rules=table.read("rules", self._read_statements, ()),
            trials=tuple(map(self._read_trial, _subtables(table, "trial", TRIAL_KEYS))),
            hints=table.read("hints", _list_reader(self._check_text), ()),
            solution=self._read_moves(table, "solution"),
        )
        cases = []
        for case in _subtables(table, "case", CASE_KEYS):
            _require_keys(case, "setup", "solution")
            setup = self._read_moves(case, "setup")
            solved = attrs.evolve(exercise, solution=self._read_moves(case, "solution"))
            then = case.read("then", self._check_text, step.then)
            cases.append(Case(setup, attrs.evolve(step, exercise=solved, then=then)))
        return attrs.evolve(step, exercise=exercise, cases=tuple(cases))

    def _read_trial(self, table: FileTable) -> Trial:
        _require_keys(table, "kill", "otherwise")
        return Trial(
            kill=table.read("kill", self._read_victims, ""),
            step=self._read_step(table),
            otherwise=table.read("otherwise", self._check_text, ""),
        )

    def _read_victims(self, value: Any) -> str:
        text = self._check_text(value)
        self._check_nodes(text.split())
        return text

    def _read_statements(self, value: Any) -> tuple[Statement, ...]:
        if not isinstance(value, dict) or not value or [] in value.values():
            raise ValueError('expected texts with their conditions, such as { "n2 leads" = "leader == n2" }')
        read_conditions = _list_reader(self._read_condition)
        return tuple(Statement(self._check_text(text), read_conditions(item)) for text, item in value.items())

    def _read_moves(self, table: FileTable, key: str) -> tuple[LessonStep, ...]:
        """Read a list of commands, in which a table says what to wait for."""

        def read(value: Any) -> tuple[LessonStep, ...]:
            moves = []
            for item in value if isinstance(value, list) else [value]:
                if isinstance(item, dict):
                    moves += [LessonStep(text=wait.text, until=wait.conditions) for wait in self._read_statements(item)]
                else:
                    moves.append(LessonStep(run=(self._read_command(as_scalar_text(item)),)))
            line = line_of(self._lines, table.at(key))
            return tuple(attrs.evolve(move, line=line) for move in moves)

        return table.read(key, read, ())

    def _read_messages(self, value: Any) -> Messages:
        match self._check_text(value).split():
            case [MessageTopic.ENTRY, index] if PLACEHOLDER.sub("1", index).isdecimal():
                return Messages(MessageTopic.ENTRY, index)
            case [MessageTopic.ELECTION | MessageTopic.REPAIR | MessageTopic.SNAPSHOT as topic]:
                return Messages(MessageTopic(topic))
        raise ValueError('expected "election", "repair", "snapshot" or an entry\'s index, such as "entry {commit}"')

    def _check_node_name(self, name: str) -> str:
        nodes = [node.name for node in self._cluster.nodes]
        if name not in nodes:
            raise ValueError(f"the lesson has no node {name}; {typo_hint(name, nodes)}")
        return name

    def _check_visited_service(self, value: Any) -> str:
        spec = self._cluster.services.get(as_text(value))
        if spec is None or len(spec.endpoint_spec.ports) != 1:
            raise ValueError("expected the name of a service that publishes one port")
        return as_text(value)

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
        _, words = split_client(shlex.split(PLACEHOLDER.sub("1", self._check_text(text))))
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
        for word in words:
            if re.fullmatch(r"n\d+", word) and word not in self._cluster.services:
                self._check_node_name(word)


def _subtables(table: FileTable, key: str, known_keys: Sequence[str]) -> list[FileTable]:
    items = table.raw(key, [])
    if not isinstance(items, list) or len(items) > STEPS_MAX:
        table.refuse(key, f"expected at most {STEPS_MAX} tables, each under [[step.{key}]]")
        return []
    return [
        FileTable(item, table.at(f"{key}.{number}"), known_keys, table.problems) for number, item in enumerate(items, 1)
    ]


def _number_headers(text: str) -> str:
    """Give each step, trial and case a key of its own, so that its lines can be found."""
    step = 0
    parts: Counter[tuple[int, str]] = Counter()

    def numbered(header: re.Match[str]) -> str:
        nonlocal step
        part = header[1]
        if part is None:
            step += 1
            return f"[step.{step}]"
        parts[step, part] += 1
        return f"[step.{step}.{part}.{parts[step, part]}]"

    return _STEP_HEADER.sub(numbered, text)


def _require_keys(table: FileTable, *keys: str) -> None:
    for key in keys:
        if table.raw(key) in (None, "", []):
            table.refuse(key, "is missing")


def _list_reader[T](reader: Callable[[str], T]) -> Callable[[Any], tuple[T, ...]]:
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
    names = (*PANES, LIVE_PANE)
    if name not in names:
        raise ValueError(f"unknown pane {value!r}; {typo_hint(name, names)}")
    return name
