"""Finds a lesson by number, name or file path."""

from pathlib import Path

import attrs

from swarmtui import lessons
from swarmtui.commands.framework.errors import CommandFailed
from swarmtui.lessons.lesson import Lesson
from swarmtui.lessons.lesson_file import CheckCommand, parse_lesson
from swarmtui.lessons.syllabus import FIRST_COMMAND, ORDER, command_after, lesson_after
from swarmtui.objects.specs import ServiceSpec
from swarmtui.parsing.tables import InvalidClusterFile, typo_hint
from swarmtui.parsing.text_files import decode_text
from swarmtui.parsing.user_files import read_user_file
from swarmtui.platforms.free_ports import free_port


def packaged_lessons() -> dict[str, Path]:
    """Return the paths of the built-in lessons by name, in course order."""
    paths = Path(lessons.__file__).with_name("packaged").glob("*.toml")
    by_name = {path.stem.partition("-")[2]: path for path in paths}
    return {name: by_name[name] for name in ORDER}


def load_tour(check_command: CheckCommand) -> Lesson:
    """Return the demo tour, with its web service on a port that is free now."""
    text = Path(lessons.__file__).with_name("tour.toml").read_text(encoding="utf-8")
    text = text.replace("WEB_PORT", str(free_port(excluded=lambda port: False)))
    return attrs.evolve(parse_lesson(text, "tour", check_command), noun="tour", next_command=FIRST_COMMAND)


def lesson_text(name_or_path: str, start: Path) -> tuple[int, str, str]:
    """Return a lesson's number (0 unless it is built in), name and source text. Raises CommandFailed."""
    for name, path in packaged_lessons().items():
        number = int(path.stem.partition("-")[0])
        if name_or_path in (str(number), name):
            return number, name, path.read_text(encoding="utf-8")
    try:
        return 0, Path(name_or_path).stem, decode_text(read_user_file(start / name_or_path))
    except OSError as error:
        if "." in name_or_path or "/" in name_or_path:
            raise CommandFailed(f"cannot read {name_or_path}: {error.strerror}") from None
        raise CommandFailed(f"no such lesson: {name_or_path}; {typo_hint(name_or_path, packaged_lessons())}") from None


def find_lesson(name_or_path: str, start: Path, check_command: CheckCommand = lambda words: None) -> Lesson:
    """Load and parse a lesson. Raises CommandFailed, with one line per error."""
    number, name, text = lesson_text(name_or_path, start)
    try:
        lesson = attrs.evolve(parse_lesson(text, name, check_command), number=number)
    except InvalidClusterFile as error:
        raise CommandFailed("\n".join(f"{name_or_path}: {line}" for line in str(error).splitlines())) from None
    if number:  # it is built in
        return attrs.evolve(lesson, next_name=lesson_after(name), next_command=command_after(name))
    lesson_directory = (start / name_or_path).absolute().parent
    services = {name: _with_working_directory(lesson_directory, spec) for name, spec in lesson.cluster.services.items()}
    return attrs.evolve(lesson, cluster=attrs.evolve(lesson.cluster, services=services))


def _with_working_directory(directory: Path, spec: ServiceSpec) -> ServiceSpec:
    """Make a process's working directory relative to the lesson file, because the cluster's directory is empty."""
    template = spec.task_template
    program = spec.task_template.container_spec
    if template.is_container or program.dir.startswith(("~", "$", "{{")):
        return spec
    program = attrs.evolve(program, dir=str(directory / program.dir))
    return attrs.evolve(spec, task_template=attrs.evolve(template, container_spec=program))
