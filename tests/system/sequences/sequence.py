"""Applies a user's moves to the model, which turns them into steps: actions, each with the state that must follow."""

from collections.abc import Callable, Iterable, Mapping
from copy import deepcopy
from dataclasses import dataclass, replace
from signal import SIGKILL

from tests.system.sequences.actions import Action, Command, Kill, Shell, write
from tests.system.sequences.model import NO_CLUSTER, OK, Project, require
from tests.system.sequences.projects import Files
from tests.system.sequences.state import Promise
from tests.system.sequences.steps import User

MAIN, NESTED = "shop", "shop/e2e"
KILLED = -SIGKILL
PREAMBLE = """\
set -m; exec </dev/null; checkout=$PWD; cd "$(mktemp -d)"
mkdir shared; touch shared/journal; cp "$checkout/tests/system/sequences/program.sh" shared"""


@dataclass(frozen=True)
class Move:
    """A call of a method of `User`. With `kill`, its command is killed and then repeated."""

    method: Callable[..., list[Action]]
    arguments: tuple[object, ...]
    options: Mapping[str, bool]
    directory: str = MAIN
    kill: Kill | None = None


def move(method: Callable[..., list[Action]], *arguments: object, **options: bool) -> Move:
    return Move(method, arguments, options)


@dataclass(frozen=True)
class Step:
    """`projects` is the model after the step, by directory. The first step writes the files, and has no move."""

    move: Move | None
    actions: list[Action]
    projects: dict[str, Project]

    @property
    def kind(self) -> str:
        return self.move.method.__name__ if self.move else "write_files"

    @property
    def directory(self) -> str:
        return self.move.directory if self.move else MAIN

    def idle(self) -> Step:
        """Return a following step in which nothing is done, and nothing may happen."""
        return Step(None, [], {name: replace(project, promise=Promise()) for name, project in self.projects.items()})

    def __str__(self) -> str:
        return "\n".join(map(str, self.actions))


def script(steps: list[Step]) -> str:
    return "\n".join((PREAMBLE, *map(str, steps)))


def steps_of(all_files: list[Files], moves: Iterable[Move]) -> list[Step]:
    """Return a whole sequence. Raises Unspecified."""
    steps = [first_step(all_files)]
    for chosen in moves:
        steps.append(next_step(steps[-1], chosen))
    return steps


def first_step(all_files: list[Files]) -> Step:
    actions: list[Action] = [Shell(f"mkdir -p {' '.join(files.directory for files in all_files)}")]
    actions += [write(f"{files.directory}/{name}", text) for files in all_files for name, text in files.texts().items()]
    return Step(None, actions, {files.directory: Project(files) for files in all_files})


def next_step(last: Step, chosen: Move) -> Step:
    """Return the step that makes this move. Raises Unspecified."""
    require(chosen.directory in last.projects)
    projects = last.idle().projects
    project = projects[chosen.directory] = deepcopy(projects[chosen.directory])
    actions = chosen.method(User(project), *chosen.arguments, **chosen.options)
    lacks_cluster = not last.projects[chosen.directory].exists
    if chosen.kill:
        actions = _killed_and_repeated(actions, chosen.kill)
        project.repeat()
        lacks_cluster |= not project.exists
    needs_cluster = chosen.directory == NESTED or not project.files.compose
    if needs_cluster and lacks_cluster and chosen.method not in (User.up, User.run):
        actions = [_may_be_refused(action) for action in actions]
    return Step(chosen, actions, projects)


def _killed_and_repeated(actions: list[Action], kill: Kill) -> list[Action]:
    """The second command must succeed, and leave what one alone would have left."""
    [command] = actions
    require(command.codes == OK)
    repeated = replace(command, expected_output="")
    return [replace(repeated, codes=OK | {KILLED}, kill=kill), repeated]


def _may_be_refused(action: Action) -> Action:
    """Also allow "no cluster": only in a Compose project that is not nested must `down` succeed without one."""
    return replace(action, codes=action.codes | NO_CLUSTER) if isinstance(action, Command) else action
