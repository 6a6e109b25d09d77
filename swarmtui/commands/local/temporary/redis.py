"""Gives a test's Redis processes an empty directory, or they would overwrite the development data when they stop.

Redis resolves the paths in its options and its configuration file from `--dir`. A server with such paths is left alone,
and so is one whose data `allow_volumes` names. The files of those servers stay on the list of `sharing`.
"""

import re
import shlex
from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress
from itertools import pairwise
from pathlib import Path

import attrs

from swarmtui.agent.task.executor import TaskRejected
from swarmtui.agent.task.other_user import hand_over, task_account
from swarmtui.commands.local.temporary.databases import real_path
from swarmtui.objects.image_label import with_container
from swarmtui.objects.specs import ServiceSpec
from swarmtui.project.cluster_file import ClusterFile

_PROGRAM = re.compile(r"(?:redis|valkey)-server")
_SHELL_OPTION = re.compile(r"-[a-z]*c")
_ASSIGNMENT = re.compile(r"[A-Za-z_]\w*=")
# A word of a shell line, but not a comment or the descriptor of a redirection.
_SHELL_WORD = re.compile(r"""[ \t]*+(?!#|\d[<>])((?:'[^']*'|"(?:\\.|[^"\\])*"|\\.|[^\s'"\\;&|<>()`])++)""")
_END_OF_COMMAND = re.compile(r"[ \t]*(?:$|[\n;&|#]|\d?[<>])")
_PATH_OPTION = re.compile(r"--(include|loadmodule|unixsocket|[\w-]*(file|dir)(name)?)")
_RELATIVE_PATH = re.compile(
    r"""^[ \t]*(logfile|aclfile|unixsocket|loadmodule|tls-\S+-(file|dir))[ \t]+["']?[^/"'\s]""", re.MULTILINE
)
_DATA_DEFAULTS = {"dbfilename": "dump.rdb", "appendfilename": "appendonly.aof", "appenddirname": "appendonlydir"}


@attrs.frozen
class _Command:
    """A command that starts Redis. In a shell line, the words keep their quotes."""

    start: Sequence[str]  # up to and including the program
    config: str  # the path of the configuration file, or ""
    options: Sequence[str]
    shell: Sequence[str] = ()  # such as `sh -c`
    rest_of_line: str = ""  # what follows the command in a shell line

    def with_directory(self, directory: Path) -> tuple[str, ...]:
        """Return the arguments that start this Redis with its data in `directory`."""
        # The configuration file is passed with --include. Were it the main file, CONFIG REWRITE would write the test's
        # directory into it.
        include = ("--include", self.config) if self.config else ()
        words = (*self.start, *include, *self.options, "--dir")
        if not self.shell:
            return (*words, str(directory))
        line = " ".join((*words, shlex.quote(str(directory))))
        return (*self.shell, line + self.rest_of_line)


@attrs.frozen
class _Server:
    """A Redis process. `directory` and `files` are where its data is, unless it is moved."""

    command: _Command
    directory: Path
    files: frozenset[Path]
    is_movable: bool  # whether it would work the same in another directory


def with_own_redis_data(file: ClusterFile, project: Path, directory: Path) -> ClusterFile:
    """Give each Redis process that can be isolated a new directory in `directory`."""
    services = dict(file.services)
    for name, server in _servers_to_isolate(file, project).items():
        container = services[name].task_template.container_spec
        data_directory = directory / f"redis-{name}"
        data_directory.mkdir(parents=True, exist_ok=True)
        with suppress(TaskRejected):  # the task will report that its user does not exist
            if account := task_account(container.user):
                hand_over(account, data_directory, directory)
        services[name] = with_container(
            services[name], attrs.evolve(container, args=server.command.with_directory(data_directory))
        )
    return attrs.evolve(file, services=services)


def spared_redis_files(file: ClusterFile, project: Path) -> set[Path]:
    """Return the real paths of the data that `with_own_redis_data` keeps the test away from."""
    isolated = _servers_to_isolate(file, project)
    for name, spec in file.services.items():
        command_line = " ".join(spec.task_template.container_spec.args)
        if name not in isolated and not spec.task_template.is_container and _PROGRAM.search(command_line):
            return set()  # this one may use the same files
    return {*server.files for server in isolated.values()}


def shared_redis_files(file: ClusterFile, project: Path) -> dict[str, frozenset[Path]]:
    """Return the real paths of the data of each service whose Redis gets no new directory."""
    isolated = _servers_to_isolate(file, project)
    servers = {name: _find_server(spec, project) for name, spec in file.services.items() if name not in isolated}
    return {name: server.files for name, server in servers.items() if server is not None}


def _servers_to_isolate(file: ClusterFile, project: Path) -> dict[str, _Server]:
    # "." is commonly listed for the sake of other data, so it does not name a Redis's directory.
    allowed = {real_path(project, path) for path in file.allow_volumes} - {real_path(project, ".")}
    servers = {}
    for name, spec in file.services.items():
        server = _find_server(spec, project)
        if server is not None and server.is_movable and allowed.isdisjoint({server.directory, *server.files}):
            servers[name] = server
    return servers


def _find_server(spec: ServiceSpec, project: Path) -> _Server | None:
    """Return the service's Redis, or None if it runs none whose data is known to be outside the volumes."""
    container = spec.task_template.container_spec
    is_in_volume = "{{" in container.dir
    if spec.task_template.is_container or is_in_volume:
        return None
    command = _parse_command(container.args)
    if command is None:
        return None
    options = [_unquoted(word) for word in command.options]
    working_directory = real_path(project, container.dir)
    try:
        config = _read_config(working_directory, command)
    except OSError:
        return None
    is_movable = not _has_path(options) and not _RELATIVE_PATH.search(config)
    settings = dict(_settings(config, options))
    directory = real_path(working_directory, settings.get("dir", "."))
    return _Server(command, directory, _data_files(directory, settings), is_movable)


def _parse_command(args: Sequence[str]) -> _Command | None:
    """Return the parts of the command, if it begins by starting its only Redis."""
    shell: Sequence[str] = ()
    words = list(args)
    rest = ""
    is_shell_line = len(args) == 3 and _SHELL_OPTION.fullmatch(args[1])  # as in `sh -c LINE`
    if is_shell_line:
        shell = args[:2]
        words, rest = _split_first_command(args[2])
        if not _END_OF_COMMAND.match(rest) or _PROGRAM.search(rest):
            return None
    start = []
    while words and (words[0] in ("exec", "env") or _ASSIGNMENT.match(words[0])):
        start.append(words.pop(0))
    if not words or not _PROGRAM.fullmatch(_unquoted(words[0]).rpartition("/")[2]):
        return None
    start.append(words.pop(0))
    has_config = bool(words) and _unquoted(words[0]).endswith(".conf")
    config = words.pop(0) if has_config else ""
    return _Command(start, config, words, shell, rest)


def _split_first_command(line: str) -> tuple[list[str], str]:
    """Return the first words of a shell line, up to an operator or a comment, and the text after them."""
    words = []
    position = 0
    while word := _SHELL_WORD.match(line, position):
        words.append(word[1])
        position = word.end()
    return words, line[position:]


def _unquoted(word: str) -> str:
    return word.strip("\"'")


def _has_path(options: Sequence[str]) -> bool:
    """Whether the options choose a directory or name a file. A first word that is no option is a configuration file."""
    if "--dir" in options or "--sentinel" in options:
        return True
    for option, value in pairwise(["--include", *options]):
        if _PATH_OPTION.fullmatch(option) and ("." in value or "/" in value):
            return True
    return False


def _read_config(working_directory: Path, command: _Command) -> str:
    if not command.config:
        return ""
    return (working_directory / _unquoted(command.config)).read_text(errors="replace")


def _settings(config: str, options: Sequence[str]) -> Iterator[tuple[str, str]]:
    """Yield names and values in the order in which Redis applies them."""
    for line in config.splitlines():
        match line.split(maxsplit=1):
            case [name, value]:
                yield name.lower(), _unquoted(value.strip())
    for option, value in pairwise(options):
        if option.startswith("--"):
            yield option.removeprefix("--"), value


def _data_files(directory: Path, settings: Mapping[str, str]) -> frozenset[Path]:
    return frozenset(real_path(directory, settings.get(name, default)) for name, default in _DATA_DEFAULTS.items())
