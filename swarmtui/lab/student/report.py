"""The text and the JSON of a verdict."""

import textwrap
from collections.abc import Iterator, Sequence
from typing import Any

from swarmtui.commands.framework.docker_text import counted
from swarmtui.lab.script import Script, ScriptStep
from swarmtui.lab.student.calm import Goal
from swarmtui.lab.student.failures import CLIENT_PROPERTIES, PROPERTIES, Failure, FailureKind
from swarmtui.lab.student.records import NodeState, PlayedMove, StageResult, StageStatus, StudentStep, Verdict
from swarmtui.lab.student.sentences import answer_text, cause_text, changes_text, lines_text, sent_texts, state_fields
from swarmtui.lab.student.suspects import Suspect, find_suspects

FIRST_CALM_STEPS = 12
STEPS_BEFORE_SUSPECT = 2
SENT_SHOWN_MAX = 5
WIDTH_MIN = 40
INDENT = " " * 7


def result_word(verdict: Verdict) -> str:
    if verdict.failure:
        return "does not load" if verdict.failure.kind is FailureKind.DOES_NOT_LOAD else "failed"
    return "cut short" if any(stage.status is StageStatus.CUT_SHORT for stage in verdict.stages) else "passed"


def found_script(name: str, verdict: Verdict) -> Script:
    """Return the run that shows the verdict's failure."""
    steps = tuple(ScriptStep(played.move) for played in verdict.played[1:])
    return Script(name, nodes=len(verdict.played[0].nodes), steps=steps)


def report_value(name: str, seed: int, verdict: Verdict) -> dict[str, Any]:
    failure = verdict.failure
    return {
        "file": name,
        "seed": seed,
        "result": result_word(verdict),
        "stages": [stage._asdict() for stage in verdict.stages],
        "failure": _failure_value(failure) if failure else None,
        "run": _run_value(name, verdict) if verdict.played else None,
    }


def _failure_value(failure: Failure) -> dict[str, Any]:
    traceback = [{"line": line.number, "function": line.function, "text": line.text} for line in failure.traceback]
    return {"name": failure.kind.value, "detail": failure.detail, "traceback": traceback}


def _run_value(name: str, verdict: Verdict) -> dict[str, Any]:
    script = found_script(name, verdict)
    suspects = find_suspects(verdict.played)
    return {
        "nodes": script.nodes,
        "moves": [step.move for step in script.steps],
        "first_wrong_move": suspects[0].move if suspects else len(script.steps),
        "remarks": [{"move": suspect.move, "text": text} for suspect in suspects for text in suspect.sentences],
        "script": script.text(),
    }


def report_text(name: str, seed: int, verdict: Verdict, *, has_moves: bool = True) -> str:
    """Return the report. Its conclusion is at the end, where a terminal still shows it after a long run."""
    failure = verdict.failure
    if failure and failure.kind is FailureKind.DOES_NOT_LOAD:
        return "\n".join([f"{name} does not load. {failure.detail}", *_traceback_lines(name, failure)])
    paragraphs = [[f"{name}, seed {seed}", *map(_stage_line, verdict.stages)]]
    if failure is None:
        paragraphs.append([_passed_sentence(verdict)])
    else:
        suspects = find_suspects(verdict.played)
        if has_moves:
            paragraphs.append(list(_run_lines(verdict.played, suspects)))
        paragraphs.append([*failure_lines(name, failure), *_first_wrong_lines(verdict, suspects)])
    return "\n\n".join("\n".join(lines) for lines in paragraphs if lines)


def wrapped(report: str, width: int) -> str:
    """Break the report's long lines between words, and indent what follows a break."""
    lines = []
    for line in report.split("\n"):
        indent = " " * (len(line) - len(line.lstrip(" -.0123456789")) + 2)
        lines += textwrap.wrap(line, max(width, WIDTH_MIN), subsequent_indent=indent, break_on_hyphens=False) or [""]
    return "\n".join(lines)


def _traceback_lines(name: str, failure: Failure) -> Iterator[str]:
    for line in failure.traceback:
        place = "" if line.function == "<module>" else f", in {line.function}"
        yield f"  {name}, line {line.number}{place}"
        yield f"    {line.text}"


def _stage_line(stage: StageResult) -> str:
    runs = f"{stage.runs:,} run" + ("" if stage.runs == 1 else "s")
    results = {
        StageStatus.PASSED: f"passed {runs}",
        StageStatus.CUT_SHORT: f"cut short by --seconds after {runs}",
        StageStatus.FAILED: "FAILED",
        StageStatus.NOT_RUN: "not run",
    }
    return f"  {stage.name:<13}{results[stage.status]}"


def _passed_sentence(verdict: Verdict) -> str:
    runs = sum(stage.runs for stage in verdict.stages)
    advice = (
        "another --seed tries other runs" if result_word(verdict) == "passed" else "without --seconds it tries more"
    )
    return f"Nothing went wrong in {runs:,} runs. That is no proof that the code is right: {advice}."


def failure_lines(name: str, failure: Failure) -> Iterator[str]:
    if failure.kind in PROPERTIES:
        yield f"VIOLATION of {failure.kind}: {failure.detail}"
        yield f"Figure 3 requires: {PROPERTIES[failure.kind]}"
    elif failure.kind in CLIENT_PROPERTIES:
        yield f"VIOLATION of {failure.kind}: {failure.detail}"
        yield f"Section 8 requires: {CLIENT_PROPERTIES[failure.kind]}"
    else:
        yield f"{failure.kind.upper()}: {failure.detail}"
    yield from _traceback_lines(name, failure)


def _first_wrong_lines(verdict: Verdict, suspects: Sequence[Suspect]) -> Iterator[str]:
    if suspects:
        first = suspects[0]
        place = f"at move {first.move}" if first.move else "when the nodes start"
        if not first.is_cause:
            yield f"The first sign is {place}: {' '.join(first.sentences)}"
            yield "That is only a symptom: the lab does not know which lines cause it."
            return
        yield f"It first goes wrong {place}: {' '.join(first.sentences)}"
        if first.step.lines:
            yield f"The lines that ran in that step: {lines_text(first.step.lines)}"
    elif verdict.failure and not verdict.failure.traceback and len(verdict.played) > 1:
        yield "That is only a symptom: no step departs from the paper in a way that the lab knows."


def _run_lines(played: Sequence[PlayedMove], suspects: Sequence[Suspect]) -> Iterator[str]:
    if len(played) <= 1:
        return
    size = f"{len(played[0].nodes)} nodes and {counted(len(played) - 1, 'move')}"
    yield f"The shortest run found has {size}. A message that nobody receives is delayed or lost."
    for number, move in enumerate(played[1:], 1):
        if move.move.startswith("calm"):
            yield from _calm_lines(number, move, suspects)
        elif move.steps:
            step = move.steps[0]
            yield f"{number:3}. {cause_text(step)}."
            yield from (INDENT + line for line in _step_lines(step, suspects, is_last=move is played[-1]))
        else:
            yield f"{number:3}. {move.sentence}"


def _step_lines(step: StudentStep, suspects: Sequence[Suspect], *, is_last: bool = False) -> Iterator[str]:
    """Yield what a step has changed and printed. What it sends is shown on arrival, unless the step is a suspect."""
    remarks = [text for suspect in suspects if suspect.step is step for text in suspect.sentences]
    if changes := changes_text(step):
        yield f"Now {changes}."
    if remarks or is_last:
        yield from (f"It sends {text}." for text in list(sent_texts(step))[:SENT_SHOWN_MAX])
    yield from (f"{answer_text(answer)}." for answer in step.answers)
    yield from (f"It prints: {line}" for line in step.printed)
    yield from (f"LOOK HERE: {text}" for text in remarks)


def _calm_lines(number: int, move: PlayedMove, suspects: Sequence[Suspect]) -> Iterator[str]:
    kept = ", except requests that must be refused" if move.move == Goal.LEADER_DESPITE_REPEATS.value else ""
    kept += ", and so are the clients' last answers" if move.move == Goal.ANSWERS.value else ""
    yield f"{number:3}. The messages in flight are lost{kept}. From now on the network is good, and time passes."
    shown = set(range(min(FIRST_CALM_STEPS, len(move.steps))))
    for position, step in enumerate(move.steps):
        if any(suspect.step is step for suspect in suspects):
            shown.update(range(max(0, position - STEPS_BEFORE_SUSPECT), position + 1))
    next_position = 0
    for position in sorted(shown):
        if position > next_position:
            yield f"     - ({counted(position - next_position, 'more step')})"
        next_position = position + 1
        yield f"     - {cause_text(move.steps[position])}."
        yield from (f"{INDENT}  {line}" for line in _step_lines(move.steps[position], suspects))
    if remaining := len(move.steps) + move.omitted_steps - next_position:
        yield f"     - ({counted(remaining, 'more step')})"
    yield "     In the end:"
    yield from (f"{INDENT}{id} {_state_text(state)}" for id, state in move.nodes.items())


def _state_text(state: NodeState) -> str:
    if state.role is None:
        return "is down."
    fields = state_fields(state)
    names = ("role", "current_term", "voted_for", "log", "commit_index", "applied")
    timer = "" if state.has_timer else " Its election timer is not running."
    return f"has {', '.join(f'{name}={fields[name]}' for name in names)}.{timer}"
