"""Draws what the lab adds for a student's code: what a step did and where it goes wrong, their variables and output."""

from collections.abc import Iterator

from swarmtui.console.drawing.caption import CAPTION_ROWS_MIN, caption_frame, wrap_paragraph
from swarmtui.console.drawing.ink import CHANGED, PLAIN, Line, Pen, Span, shorten
from swarmtui.console.drawing.log_boxes import CHANGE_MARK
from swarmtui.console.raft_screen.block import Block
from swarmtui.lab.student.records import ClientState, StudentStep
from swarmtui.lab.student.report import failure_lines
from swarmtui.lab.student.sentences import (
    answer_text,
    cause_text,
    lines_text,
    sent_texts,
    state_fields,
    step_sentence,
    words_text,
)
from swarmtui.lab.student_run import StudentRun

WELCOME = (
    "Nothing happens until you make a move. Press T to expire n1's election timer and Enter to deliver each message. "
    "After an edit, L replays your moves with the new code."
)
ROOMY_HEIGHT = 32  # from here on, the variables of all nodes are shown
PRINTED_ROWS_MAX = 1
ROOMY_PRINTED_ROWS_MAX = 4
LABEL_WIDTH = len(" prints  ")


def _remarks(run: StudentRun) -> list[str]:
    """Return the remarks about the current step or, before the first move, about the start of the nodes."""
    suspects = (suspect for suspect in run.suspects if suspect.move == run.position)
    return [
        text
        for suspect in suspects
        if suspect.step is run.current_step or not suspect.move
        for text in suspect.sentences
    ]


def draw_student_guide(run: StudentRun, notice: str, width: int, rows_max: int) -> Block:
    """Draw what the step did and what is wrong with it. If the rows are too few, the first of the two is shortened."""
    step = run.current_step
    if run.position:
        sentence = step_sentence(step) if step else run.record.sentence
    else:
        sentence = "" if run.failure else WELCOME
    trouble = wrap_paragraph(notice, width, "warn") if notice else _trouble(run, width)
    rows_max = max(rows_max, CAPTION_ROWS_MIN)
    rows = wrap_paragraph(sentence, width, "strong")[: max(1, rows_max - len(trouble))] + trouble
    if step and not notice and any(suspect.step is step and suspect.is_cause for suspect in run.suspects[:1]):
        lines = wrap_paragraph(lines_text(step.lines), width, "quiet", ("Lines that ran:", "quiet"))
        rows += lines if len(rows) + len(lines) <= rows_max else []
    return Block(width, caption_frame(rows[:rows_max], width, "Your Raft", (), _first_wrong_hint(run), _position(run)))


def _trouble(run: StudentRun, width: int) -> list[Line]:
    rows = []
    if failure := run.failure:
        rows += wrap_paragraph(failure.detail, width, "bad")
        for line in failure.traceback[-1:]:
            rows += wrap_paragraph(line.text, width, PLAIN, (f"Line {line.number}:", "bad"))
    if remarks := _remarks(run):
        rows += wrap_paragraph(" ".join(remarks), width, "warn", ("Look here:", "key"))
    return rows


def _first_wrong_hint(run: StudentRun) -> list[Span]:
    suspects = run.suspects
    if not suspects:
        return []
    words = "first goes wrong" if suspects[0].is_cause else "first sign"
    return [(f" {words} at move {suspects[0].move} ", "warn")]


def _position(run: StudentRun) -> list[Span]:
    step = f", step {len(run.shown_steps)} of {len(run.record.steps)}" if run.hidden_steps else ""
    return [(f" move {run.position} of {len(run.steps)}{step} ", "quiet")]


def draw_own_state(run: StudentRun, selected_node: str, width: int, height: int) -> Block:
    """Draw the student's own variables, and what the step has printed. A low window has at most two nodes."""
    step = run.current_step
    is_roomy = height >= ROOMY_HEIGHT
    ids = [id for id in run.ids if is_roomy or id in (selected_node, step and step.node)]
    block = Block(width)
    if any(state.variables for state in run.nodes.values()):
        for id in ids:
            block.add(_variables_row(run, id, step if step and step.node == id else None, width), id)
    if clients := _clients(run):
        block.add(_clients_row(clients, width))
    printed = step.printed if step else [f"{own.node}: {line}" for own in run.shown_steps for line in own.printed]
    rows_max = ROOMY_PRINTED_ROWS_MAX if is_roomy else PRINTED_ROWS_MAX
    for number, line in enumerate(printed[:rows_max], 1):
        more = f"  O shows {len(printed) - rows_max} more" if number == rows_max < len(printed) else ""
        pen = Pen(width).write_padded(" prints" if number == 1 else "", LABEL_WIDTH, "quiet")
        block.add(pen.write(shorten(line, pen.room - len(more))).write(more, "key").line())
    return block


def _clients(run: StudentRun) -> tuple[ClientState, ...]:
    steps = [*(step for record in run.records[:-1] for step in record.steps), *run.shown_steps]
    return steps[-1].clients if steps else ()


def _clients_row(clients: tuple[ClientState, ...], width: int) -> Line:
    """Show each client's last request with its answer."""
    pen = Pen(width).write_padded(" clients", LABEL_WIDTH, "quiet")
    share = pen.room // len(clients) - 2
    for request, answer in clients:
        asked = f"{request.client} {'read' if request.word is None else f'append {request.word}'}: "
        result = shorten(words_text(answer.text), max(1, share - len(asked))) if answer else "waits"
        pen.write(asked, "strong").write(result, PLAIN if answer else "warn").skip(2)
    return pen.line()


def _variables_row(run: StudentRun, id: str, step: StudentStep | None, width: int) -> Line:
    """List a node's own variables. Those that its step has changed come first, so that a narrow row has them."""
    variables = run.nodes[id].variables
    changed = [name for name, text in variables.items() if step and step.before.variables.get(name) != text]
    pen = Pen(width).write_padded(f" {id}", LABEL_WIDTH, "strong")
    for name in changed:
        pen.write(f"{CHANGE_MARK}self.{name}={variables[name]}", CHANGED).skip(2)
    for name, text in variables.items():
        if name not in changed:
            pen.write(f"self.{name}=", "quiet").write(text).skip(2)
    return pen.line()


def step_page(run: StudentRun) -> list[str]:
    """Return all that is known about the step that is shown, and every variable of every node."""
    step = run.current_step
    lines = [] if step else [run.record.sentence]
    for shown in [step] if step else run.shown_steps:
        lines += _step_lines(shown, has_lines=step is not None)
    lines += [f"Look here: {text}" for text in _remarks(run)]
    if run.failure:
        lines += ["", *failure_lines(run.script.name, run.failure)]
    for id, state in run.nodes.items():
        if state.role is None:
            lines += ["", f"{id} is down."]
            continue
        lines += ["", id if state.has_timer else f"{id}, whose election timer is not running"]
        lines += [f"  {name} = {text}" for name, text in state_fields(state).items()]
    return lines


def _step_lines(step: StudentStep, *, has_lines: bool) -> Iterator[str]:
    yield f"{cause_text(step)}."
    yield from (f"  It sends {text}." for text in sent_texts(step))
    yield from (f"  {answer_text(answer)}." for answer in step.answers)
    if step.has_reset_timer:
        yield "  It resets its election timer."
    yield from (f"  It prints: {line}" for line in step.printed)
    if has_lines:
        yield from (f"  It runs {lines_text({function: numbers})}" for function, numbers in step.lines.items())
