"""`lab new` and `lab test`: writes the skeleton of a student's Raft, and tests students' files."""

import shlex
from importlib import resources

from swarmtui.commands.framework.command import Context
from swarmtui.commands.framework.errors import CommandFailed, WrongUsage
from swarmtui.commands.framework.follow_ups import ExamineRafts, WriteSkeleton
from swarmtui.commands.framework.output import Column, Document, Line, Listing, Note, Row, WaitProgress
from swarmtui.health.slot_progress import SlotMark, SlotProgress
from swarmtui.interpreter.exit_codes import DONE, FAILED, USAGE
from swarmtui.lab.student.batch import examine_files
from swarmtui.lab.student.failures import FailureKind
from swarmtui.lab.student.records import Examine, Progress, StageStatus, Verdict
from swarmtui.lab.student.report import report_text, report_value
from swarmtui.lab.student.stages import STAGES

COLUMNS = (
    Column("FILE", "file"),
    Column("RESULT", "result"),
    Column("STAGES PASSED", "stages"),
    Column("FAILURE", "failure", shrinks=True),
)


def write_skeleton(context: Context, request: WriteSkeleton) -> int:
    """Write the skeleton to a new file, and return the exit code. Raises CommandFailed."""
    name = request.file
    if not name.endswith(".py"):
        raise WrongUsage(f"{name!r} is not the name of a Python file; use one that ends in .py")
    skeleton = (resources.files("swarmtui.lab.student") / "skeleton.txt").read_text("utf-8")
    try:
        with (context.place.working_directory / name).open("x", encoding="utf-8") as file:
            file.write(skeleton)
    except FileExistsError:
        raise CommandFailed(f"{name} already exists; choose another name") from None
    except OSError as error:
        raise CommandFailed(f"cannot write {name}: {error.strerror}") from None
    context.out.show(Line(name))
    context.out.show(Note(f"fill in its handlers, and check them with: swarmtui lab test {shlex.quote(name)}"))
    return DONE


def run_test(context: Context, request: ExamineRafts) -> int:
    """Test the files, print a report for one file or a table for several, and return the exit code."""
    verdicts = _wait_for_verdicts(context, request)
    if len(verdicts) == 1:
        report = (request.files[0], request.seed, verdicts[0])
        context.out.show(Document(report_value(*report), report_text(*report)))
        return _exit_code(verdicts[0])
    rows = [_row(name, request.seed, verdict) for name, verdict in zip(request.files, verdicts, strict=True)]
    context.out.show(Listing(COLUMNS, rows, quiet="file"))
    context.out.show(Note("a pass is no proof; to see the run in which a file fails, test that file alone"))
    return max(map(_exit_code, verdicts))


def _exit_code(verdict: Verdict) -> int:
    if verdict.failure is None:
        return DONE
    return USAGE if verdict.failure.kind is FailureKind.DOES_NOT_LOAD else FAILED


def _wait_for_verdicts(context: Context, request: ExamineRafts) -> list[Verdict]:
    paths = [context.place.working_directory / name for name in request.files]
    verdicts: dict[int, Verdict] = {}
    for position, answer in examine_files(paths, Examine(request.seed, request.seconds)):
        if isinstance(answer, Verdict):
            verdicts[position] = answer
        if len(paths) > 1:
            context.out.show(WaitProgress("files", (), len(verdicts), len(paths), unit="files", word="tested"))
        elif isinstance(answer, Progress):
            context.out.show(_stage_progress(answer))
    return [verdicts[position] for position in range(len(paths))]


def _stage_progress(progress: Progress) -> WaitProgress:
    """Show the count of runs only in the current stage's own line, so that a pipe gets one line for each stage."""
    count = len(progress.finished)
    name = STAGES[count].name
    if progress.is_shortening:
        current = SlotProgress(name, SlotMark.FAILED, "a run fails; looking for a shorter one", trouble=True)
    else:
        current = SlotProgress(name, SlotMark.MOVING, f"{progress.runs:,} of {progress.planned_runs:,} runs")
    finished = [SlotProgress(stage.name, SlotMark.RUNNING, stage.status) for stage in progress.finished]
    return WaitProgress("stages", (*finished, current), count, len(STAGES), unit="stages", word="done")


def _row(name: str, seed: int, verdict: Verdict) -> Row:
    passed = [stage.name for stage in verdict.stages if stage.status is StageStatus.PASSED]
    failure = verdict.failure
    cells = {"stages": ", ".join(passed) or "none", "failure": f"{failure.kind}: {failure.detail}" if failure else ""}
    return Row(report_value(name, seed, verdict), cells)
