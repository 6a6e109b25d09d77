"""Keeps development settings from reaching a Docker swarm through a file or a value that nobody has named.

`up` merges an override file and reads `.env` by itself, so those usually hold what suits a laptop. A file counts as
named if it is on the command line, or in the shell's COMPOSE_FILE or COMPOSE_ENV_FILES.

Whether a deploy depends on a `.env` or on a variable is found out by translating the project again without it. So a
`.env` for another tool, or a variable of an inactive profile, is no reason to refuse.
"""

import copy
import os
import re
import shlex
from collections.abc import Callable, Collection, Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from pathlib import Path
from typing import Any

import attrs
from msgspec.structs import replace

from swarmtui.commands.docker_swarm.deploy.translation import Translated, UnsetVariable, translate_project
from swarmtui.commands.framework.command import Arguments
from swarmtui.commands.framework.errors import CommandFailed
from swarmtui.commands.framework.options.risk import Hazard
from swarmtui.commands.framework.place import Place
from swarmtui.commands.workspace.selection.files import COMPOSE_FILE, OVERRIDE_FILES, SEPARATOR
from swarmtui.commands.workspace.selection.resolved import ResolvedProject
from swarmtui.commands.workspace.selection.stack_files import select_files
from swarmtui.commands.workspace.selection.surroundings import Surroundings
from swarmtui.objects.stacks import check_stack_name
from swarmtui.parsing.env_file import read_env_file
from swarmtui.parsing.text_files import decode_text
from swarmtui.parsing.user_files import read_user_file
from swarmtui.project.file_text import is_yaml
lazy from swarmtui.commands.framework.machine_api import Machine

VARIABLES_TRIED_MAX = 20  # each costs a translation; of more unset variables, all are named
TRIAL_VALUE = "unset"
_REFERENCE = re.compile(r"\$\{?([A-Za-z_]\w*)")
FILE_FLAGS = ("-c", "--compose-file")

_Uses = tuple[tuple[str, str], ...]
_Compare = Callable[[ResolvedProject], _Uses | None]
"""Returns None if that project gives the same deploy, and otherwise the `uses` of an `UnsetVariable`."""


def read_deployed_project(place: Place, machine: Machine, arguments: Arguments) -> Translated:
    """Translate the project for a deploy. Raises CommandFailed if it depends on a file that nobody has named."""
    resolved = select_files(place, machine, arguments)
    project = translate_project(place, arguments, resolved, to_deploy=True)
    is_stack_named = bool(arguments.get_text("stack"))
    stack = "" if is_stack_named else _name_for_stack(project)

    def compare(other: ResolvedProject, skips_included_dot_envs: bool = False) -> _Uses | None:
        try:
            variant = translate_project(
                place, arguments, other, to_deploy=True, skips_included_dot_envs=skips_included_dot_envs
            )
        except CommandFailed:
            return ()
        is_renamed = variant.name != project.name and not is_stack_named
        if is_renamed or variant.file.sources != project.file.sources:
            return ()
        return _compare_tables(project.file.tables, variant.file.tables)

    def differs(other: ResolvedProject, skips_included_dot_envs: bool = False) -> bool:
        return compare(other, skips_included_dot_envs) is not None

    refuse_unnamed_overrides(place, arguments, resolved, stack)
    _refuse_unnamed_dot_env(place, machine, arguments, resolved, stack, differs)
    if project.file.included_dot_envs and differs(resolved, skips_included_dot_envs=True):
        raise CommandFailed(
            f"the deploy would take values from {', '.join(project.file.included_dot_envs)}, which nobody has named; "
            f"give its entry in include an env_file: that file, another, or {os.devnull}"
        )
    unset_variables = (
        *_find_used_variables(project.file.unset_variables, resolved, compare),
        *_find_gaps_in_named_env_files(resolved, compare),
        *(UnsetVariable(_gap_hazard(gap)) for gap in project.file.env_file_gaps),
    )
    return attrs.evolve(project, unset_variables=unset_variables)


def _compare_tables(tables: Mapping[str, Any], other: Mapping[str, Any]) -> _Uses | None:
    if tables == other:
        return None
    uses = []
    patched = copy.deepcopy(tables)
    for key, service in patched["services"].items():
        variables = service.get("environment", {})
        for name, value in other["services"].get(key, {}).get("environment", {}).items():
            if variables.get(name, value) != value:
                variables[name] = value
                uses.append((key, name))
    return tuple(uses) if patched == other else ()


def refuse_unnamed_overrides(place: Place, arguments: Arguments, resolved: ResolvedProject, stack: str = "") -> None:
    """Raise CommandFailed if a file would be merged that nobody has named. `stack` is added to the advised commands."""
    later_paths = resolved.paths[1:]
    if names := _named_files(place, arguments):  # the name of a directory still brings its override file
        base_names = set(map(os.path.basename, names))
        unnamed = [path for path in later_paths if path.name in OVERRIDE_FILES and path.name not in base_names]
    else:
        unnamed = list(later_paths)
    if not unnamed:
        return
    other_paths = [path for path in resolved.paths if path not in unnamed]
    raise _choice_error(
        f"this would merge {', '.join(_relative(place, path) for path in unnamed)}",
        without=_command_line(place, arguments, stack, files=other_paths),
        with_it=_command_line(place, arguments, stack, files=resolved.paths),
    )


def _refuse_unnamed_dot_env(
    place: Place,
    machine: Machine,
    arguments: Arguments,
    resolved: ResolvedProject,
    stack: str,
    differs: Callable[[ResolvedProject], bool],
) -> None:
    env_files = resolved.variables
    first_path = resolved.paths[0]
    if env_files.variables_replacing_dot_env(is_compose=is_yaml(first_path.name)) is not None:
        return
    found = None if _named_files(place, arguments) else Surroundings(place, machine, ()).nearest_project()
    listed_in = found.listed_in if found else None  # the directory whose `.env` has chosen the files
    has_values = bool(env_files.project_variables(first_path))
    if not listed_in and not (
        has_values and differs(replace(resolved, variables=replace(env_files, names=[os.devnull])))
    ):
        return
    dot_env = _relative(place, (first_path.parent if has_values or not listed_in else listed_in) / ".env")
    raise _choice_error(
        f"the deploy would take values from {dot_env}",
        without=_command_line(place, arguments, stack, env_file=os.devnull),
        with_it=_command_line(place, arguments, stack, env_file=dot_env, files=resolved.paths if listed_in else ()),
        goal="name production's file with --env-file, or choose",
    )


def _find_used_variables(
    names: Collection[str], resolved: ResolvedProject, compare: _Compare
) -> Iterator[UnsetVariable]:
    """Yield those of the unset variables whose value would change the deploy."""
    all_uses = compare(_with_trial_values(resolved, names)) if names else None
    if all_uses is None:
        return
    for name in sorted(names):
        uses = all_uses if len(names) > VARIABLES_TRIED_MAX else compare(_with_trial_values(resolved, [name]))
        if uses is not None:
            advice = f"set it in the shell or an --env-file, or write ${{{name}:-}} to leave it empty"
            yield UnsetVariable(Hazard(f"variable {name} is not set", advice), uses)


def _find_gaps_in_named_env_files(resolved: ResolvedProject, compare: _Compare) -> Iterator[UnsetVariable]:
    """Yield each line that refers to an unset variable, if that changes the deploy.

    The variable is not named, because it is often the rest of a password that has a dollar sign.
    """
    env_files = resolved.variables
    variables: dict[str, str] = {}
    for path in env_files.paths(is_compose=is_yaml(resolved.paths[0].name)):
        text = decode_text(read_user_file(path))
        parsed = read_env_file(text, env_files.shell, variables)
        variables |= parsed.variables
        unset_names = set(_REFERENCE.findall(text)).difference(variables, env_files.shell)
        if parsed.notes and (uses := compare(_with_trial_values(resolved, unset_names))) is not None:
            yield from (UnsetVariable(_gap_hazard(f"{path.name}: {note}"), uses) for note in parsed.notes)


def _gap_hazard(note: str) -> Hazard:
    return Hazard(note, "otherwise set that variable")


def _with_trial_values(resolved: ResolvedProject, names: Iterable[str]) -> ResolvedProject:
    shell = {**resolved.variables.shell, **dict.fromkeys(names, TRIAL_VALUE)}
    return replace(resolved, variables=replace(resolved.variables, shell=shell))


def _named_files(place: Place, arguments: Arguments) -> Sequence[str]:
    shell = place.environment
    listed = (name.strip() for name in shell.get(COMPOSE_FILE, "").split(shell.get(SEPARATOR) or os.pathsep))
    return arguments.get_texts("compose_file") or place.project.paths or list(filter(None, listed))


def _name_for_stack(project: Translated) -> str:
    """Return today's name, which may come from the very file that an advised command leaves out."""
    with suppress(ValueError):  # the deploy then asks for a name
        return check_stack_name(project.name)
    return ""


def _choice_error(problem: str, *, without: str, with_it: str, goal: str = "choose") -> CommandFailed:
    return CommandFailed(
        f"{problem}, which nobody has named and which may hold settings for development; {goal}:\n"
        f"without it: {without}\n"
        f"with it: {with_it}"
    )


def _command_line(
    place: Place, arguments: Arguments, stack: str, *, files: Sequence[Path] = (), env_file: str = ""
) -> str:
    """Repeat the user's command with these `files` in place of its own, an `env_file`, and the name of the `stack`."""
    words = ["swarmtui", *arguments.global_words]
    if env_file:
        words += ["--env-file", env_file]
    words += ["stack", "deploy" if "stack" in arguments.values else "config"]
    for path in files:
        words += ["-c", _relative(place, path)]
    words += _without_files(arguments.words) if files else arguments.words
    if stack:
        words.append(stack)
    return shlex.join(words)


def _without_files(words: Sequence[str]) -> list[str]:
    pairs = zip(["", *words], words, strict=False)
    return [word for previous, word in pairs if previous not in FILE_FLAGS and not word.startswith(FILE_FLAGS)]


def _relative(place: Place, path: Path) -> str:
    return os.path.relpath(path, place.working_directory.resolve())
