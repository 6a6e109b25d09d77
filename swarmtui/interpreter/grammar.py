"""Parses command lines, for both the shell and the console's `:` line. Nothing here runs a command, prints or exits.

`parse(["service", "scale", "web=5"])` returns a `Parsed` or raises `UsageProblem`. Command names are looked up here, so
that a typo gets a suggestion; click then parses the options of that one command. Parsing uses the command index, and
imports the command itself only if a parameter has its own `reader`.
"""

import shlex
from collections.abc import Callable, Mapping, Sequence
from itertools import islice
from typing import TYPE_CHECKING, Any, NamedTuple

import click

from swarmtui.commands.framework.index import (
    INDEX,
    USE_DOCKER_COMMAND,
    IndexedCommand,
    IndexedParameter,
    common_options,
)
from swarmtui.interpreter.compose_alternatives import COMMANDS as COMPOSE_COMMANDS
from swarmtui.interpreter.compose_alternatives import COMMANDS_ON_SWARM, find_alternative
from swarmtui.interpreter.compose_hidden import IGNORED, with_hidden_options
from swarmtui.interpreter.formats import Format, InvalidFormat, parse_format
from swarmtui.interpreter.global_options import BY_FLAG, DOCKER_OPTIONS, PROJECT_OPTIONS, split_global_options
from swarmtui.interpreter.help_text import PROGRAM, command_help, group_help, usage
from swarmtui.parsing.suggestions import did_you_mean
from swarmtui.util.errors import ExpectedError
from swarmtui.version import __version__
lazy from swarmtui.commands.docker_swarm.docker_advice import advised_command
lazy from swarmtui.commands.framework.command import Arguments
lazy from swarmtui.commands.registry import REGISTRY

if TYPE_CHECKING:
    from swarmtui.commands.framework.command import Command

SYNONYMS = {  # only suggested
    "backup": "raft snapshot save FILE",
    "restore": "up --restore FILE",
    "init": "up",
    "kv set": "kv put KEY VALUE",
}
SUGGESTIONS_MAX = 2
COMPOSE_PROGRAMS = ("compose", "docker-compose")
DOCKER_COMMANDS = (
    *("info", "network", "swarm update"),
    *(f"{noun} {verb}" for noun in ("service", "node", "stack", "secret", "config") for verb in ("list", "remove")),
)
"""The commands that work only through `swarmtui docker`."""
SWARM_ONLY_COMMANDS = ("swarm join-token",)
"""The commands that docker has only for a real swarm."""
STACK_FILE_COMMANDS = (("stack", "deploy"), ("stack", "config"))
"""The commands that read a project's files, but take the project options only before their name."""
DockerAdvice = Callable[[str, Sequence[str]], str]
"""Given the value of `--docker` and a command's words, returns the docker command to run, or "" for a local cluster."""

# For each option, the variable that is its default, and the value that asks for plain output.
_PLAIN_VARIABLES = {"ansi": ("COMPOSE_ANSI", "never"), "progress": ("COMPOSE_PROGRESS", "plain")}


class UsageProblem(ExpectedError):
    """The command line is invalid. The message ends by naming the `--help` to read."""

    exit_code = 2

    def __init__(self, text: str, help_words: Sequence[str] = ()) -> None:
        text = text.rstrip(".")
        self._sentence = text if text.endswith("?") else f"{text}."
        self._help_line = " ".join((*help_words, "--help"))
        super().__init__(self.worded_for(f"{PROGRAM} "))

    def worded_for(self, prompt: str) -> str:
        """Return the message for a place where a command line starts with `prompt`."""
        return f"{self._sentence} See '{prompt}{self._help_line}'"


class Parsed(NamedTuple):
    """A parsed command line. If `help` is set, it is printed and nothing runs. `name` is empty without a command."""

    name: tuple[str, ...] = ()
    values: Mapping[str, Any] = frozendict()  # the command's options and arguments, by parameter name
    cluster: str | None = None  # the value of --cluster
    format: Format = Format()
    help: str | None = None
    project: Mapping[str, Any] = frozendict()  # the project options before the command
    is_plain: bool = False  # no colours and no cursor movement
    style_options: frozenset[str] = frozenset()  # which of `ansi` and `progress` were given, and so override a variable
    docker: str = ""  # the name of a Docker context
    may_write: bool = False  # --write allows changes to that context's swarm
    words: tuple[str, ...] = ()  # as typed after the command's name
    global_words: tuple[str, ...] = ()  # as typed before it

    @property
    def command(self) -> Command | None:
        return _load_command(self.name) if self.name else None

    def is_plain_in(self, environment: Mapping[str, str]) -> bool:
        """Whether the options, or else Compose's variables for them, ask for plain output."""
        settings = (setting for option, setting in _PLAIN_VARIABLES.items() if option not in self.style_options)
        return self.is_plain or any(environment.get(variable) == value for variable, value in settings)

    @property
    def is_quiet(self) -> bool:
        return bool(self.values.get("quiet"))

    @property
    def arguments(self) -> Arguments:
        return Arguments(self.values, self.words, self.global_words)


class _Line(NamedTuple):
    """What the advice in an error needs of the command line. `contexts` is the value of `--docker`, or ""."""

    contexts: str
    words: Sequence[str]
    advise: DockerAdvice

    @property
    def is_local(self) -> bool:
        """Whether advice for a local cluster applies. With `--docker`, it would act on the wrong machine."""
        return not self.contexts

    def refer_to_docker(self, command_name: str) -> str:
        """Return the advice to run the command with docker."""
        line = self.advise(self.contexts, self.words) or f"{PROGRAM} docker {command_name}"
        return f"use: {line}"


def _load_command(name: tuple[str, ...]) -> Command:
    return REGISTRY[name]


def split_line(line: str) -> list[str]:
    """Split one command of the `:` line into arguments, dropping a leading `swarmtui`. Raises UsageProblem."""
    try:
        words = shlex.split(line)
    except ValueError as error:
        raise UsageProblem(f"cannot parse the command line: {error}") from None
    if words[:1] == [PROGRAM]:
        del words[0]
    return words


def _advise_first_context(contexts: str, words: Sequence[str]) -> str:
    if not contexts:
        return ""
    return advised_command(contexts.partition(",")[0], words)


def parse(words: Sequence[str], advise: DockerAdvice = _advise_first_context) -> Parsed:
    """Parse a command line. Raises UsageProblem. `advise` is called only if the line needs the docker command."""
    try:
        options, rest = split_global_options(list(words))
    except ValueError as error:
        raise UsageProblem(str(error)) from None
    parsed = _parse_command(options, rest, advise)
    global_words = tuple(words[: len(words) - len(rest)]) if parsed.name else ()
    parsed = parsed._replace(docker=options.get("docker", ""), may_write="write" in options, global_words=global_words)
    if parsed.may_write and not parsed.docker:
        raise UsageProblem("--write needs --docker CONTEXT")
    if parsed.docker and (parsed.cluster is not None or parsed.project.keys() - {"env_file"}):
        raise UsageProblem("--docker cannot be combined with --cluster or with project options such as -f and -p")
    if parsed.docker and parsed.project and parsed.name not in STACK_FILE_COMMANDS:
        raise UsageProblem("with --docker, only stack deploy and stack config read an --env-file; leave it out")
    return parsed


def _parse_command(options: Mapping[str, Any], words: list[str], advise: DockerAdvice) -> Parsed:
    """Parse the words that follow the global `options`."""
    if "version" in options or words == ["-v"]:  # before a command, -v more likely means verbose
        return Parsed(help=f"{PROGRAM} {__version__}")
    if words and words[0].startswith("-"):
        flag = words[0].partition("=")[0]
        if reason := find_alternative("", flag):
            raise UsageProblem(_unsupported_message(flag, reason))
        long_flags = [name for name in BY_FLAG if name.startswith("--")]
        raise UsageProblem(f"no such option: {flag}{_suggestion_text(flag, long_flags)}")
    cluster = options.get("cluster")
    form = options.get("format")
    help_asked = "help" in options
    project = {option.name: options[option.name] for option in PROJECT_OPTIONS if option.name in options}
    if words[:1] == ["help"]:
        help_asked = True
        words = words[1:]
    line = _Line(options.get("docker", ""), words, advise)
    command, rest = _find_command(words, line)
    if command is None:
        shows_help = help_asked or bool(words)
        text = group_help(tuple(words)) if shows_help else None
        return Parsed(cluster=cluster, format=_parse_format_option(form, ()), help=text, project=project)
    if help_asked:
        return Parsed(command.name, help=command_help(command))
    command = _with_progress_default(with_hidden_options(command), options.get("progress"))
    parsed = _parse_arguments(command, rest, cluster, form, line)
    is_plain = (
        "no_ansi" in options
        or options.get("ansi") == "never"
        or options.get("progress") == "plain"
        or bool(parsed.values.get("no_color"))
    )
    style_options = frozenset(options.keys() & _PLAIN_VARIABLES.keys())
    return parsed._replace(project=project, is_plain=is_plain, style_options=style_options, words=tuple(rest))


def _with_progress_default(command: IndexedCommand, progress: str | None) -> IndexedCommand:
    """Make `--progress plain build` mean the same as `build --progress plain`."""
    parameters = (
        parameter._replace(default=progress) if parameter.name == "progress" else parameter
        for parameter in command.parameters
    )
    return command._replace(parameters=tuple(parameters))


def _find_command(words: list[str], line: _Line) -> tuple[IndexedCommand | None, list[str]]:
    """Split the arguments into the command that they name and the rest. Raises UsageProblem.

    The command is None if they name only a group, or nothing. If `--help` follows a group, it is removed from `words`
    along with everything after it, which leaves the name of the group.
    """
    prefix: tuple[str, ...] = ()
    while True:
        command = INDEX.get(prefix)
        next_word = words[len(prefix) : len(prefix) + 1]
        has_subcommand = bool(next_word) and next_word[0] in subcommands(prefix)
        if command is not None and not has_subcommand:
            return command, words[len(prefix) :]
        if len(prefix) == len(words):
            return None, []
        word = words[len(prefix)]
        if word in ("-h", "--help") and prefix:
            del words[len(prefix) :]
            return None, []
        choices = subcommands(prefix)
        if word not in choices:
            alternatives = COMPOSE_COMMANDS if line.is_local else COMMANDS_ON_SWARM
            if not prefix and word in alternatives:
                advice = alternatives[word].format(contexts=shlex.quote(line.contexts))
                raise UsageProblem(_unsupported_message(f"{word} command", advice))
            suggestion = _suggest_command(prefix, word, choices, line)
            if prefix:
                raise UsageProblem(f"unknown {' '.join(prefix)} command {word!r}{suggestion}", prefix)
            raise UsageProblem(f"unknown command {word!r}{suggestion}")
        prefix = (*prefix, word)


def subcommands(prefix: tuple[str, ...]) -> tuple[str, ...]:
    length = len(prefix)
    next_words = (name[length] for name in INDEX if name[:length] == prefix and len(name) > length)
    return tuple(dict.fromkeys(next_words))


def _suggest_command(prefix: tuple[str, ...], word: str, choices: Sequence[str], line: _Line) -> str:
    """Return advice to append to the error for an unknown command, or ""."""
    words = " ".join((*prefix, word))
    if line.is_local and words in SYNONYMS:
        return f"; use: {PROGRAM} {SYNONYMS[words]}"
    if words in DOCKER_COMMANDS or (words in SWARM_ONLY_COMMANDS and not line.is_local):
        return f"; {line.refer_to_docker(words)}"
    if not prefix and word in COMPOSE_PROGRAMS:
        example = f", as in: {PROGRAM} up" if line.is_local else ""
        return f"; leave that word out{example}"
    nested_commands = [repr(" ".join(name)) for name in INDEX if word in name[1:]]
    if nested_commands and not prefix:
        return f"; did you mean {' or '.join(nested_commands[:SUGGESTIONS_MAX])}?"
    return _suggestion_text(word, [choice for choice in choices if _may_suggest(word, (*prefix, choice))])


def _may_suggest(word: str, name: tuple[str, ...]) -> bool:
    """Whether to suggest this command for a mistyped word.

    A harmful command is suggested only if the first letter matches, so that `top` never suggests `stop`.
    """
    if word[:1] == name[-1][:1] or name not in INDEX:
        return True
    return INDEX[name].risk not in ("fault", "destroys")


def _suggestion_text(word: str, choices: Sequence[str]) -> str:
    """Return `; did you mean …?` for a mistyped word, or "" if no choice is close."""
    prefix_matches = [choice for choice in choices if len(word) >= 2 and choice.startswith(word)]
    if len(prefix_matches) == 1:
        suggestion = did_you_mean(word, prefix_matches, repr, cutoff=0)
    else:
        suggestion = did_you_mean(word, choices, repr)
    return f"; {suggestion}" if suggestion else ""


def _parse_arguments(
    command: IndexedCommand,
    words: list[str],
    cluster: str | None,
    form: str | None,
    line: _Line,
) -> Parsed:
    """Parse the words after the command's name.

    `cluster` and `form` are the values of `--cluster` and `--format` before the name. Later ones override them.
    """
    rest_parameter = _choose_rest_parameter(command, words)
    program_words: tuple[str, ...] = ()
    if rest_parameter is not None and rest_parameter.bare:
        words, program_words = _split_off_program(command, words)
    elif rest_parameter is not None and "--" in words:
        position = words.index("--")
        program_words = tuple(words[position + 1 :])
        words = words[:position]
    bytes_allowed = any(parameter.is_bytes for parameter in command.parameters)
    for word in (*words, *program_words):
        if not bytes_allowed and not _is_utf8(word):
            raise UsageProblem(f"{_describe_invalid_word(word)} is not valid UTF-8", command.name)
    if "--help" in words or "-h" in words:
        stop = words.index("--") if "--" in words else len(words)
        if {"--help", "-h"} & set(words[:stop]):
            return Parsed(command.name, help=command_help(INDEX[command.name]))
    words, flag_values = _extract_boolean_flags(command, words)
    try:
        context = _click_command(command).make_context(command.words, list(words))
    except click.NoSuchOption as error:
        raise UsageProblem(_unknown_option_message(command, error, line), command.name) from None
    except click.UsageError as error:
        text = _lower_first(error.format_message())
        if rest_parameter is not None and not program_words and text.startswith("got unexpected"):
            text = f"the command to run goes after --: {usage(command)}"
        raise UsageProblem(text, command.name) from None
    values: dict[str, Any] = {**context.params, **flag_values}
    for parameter in command.parameters:
        if parameter.rest:
            values[parameter.name] = program_words if parameter is rest_parameter else ()
        elif parameter.is_flag and parameter.default is None and parameter.name not in flag_values:
            values[parameter.name] = values[parameter.name] or None  # omitted, which differs from `=false`
    cluster_after_command = values.pop("cluster", None)
    if cluster_after_command is not None:
        cluster = cluster_after_command
    if cluster == "":  # probably an unset shell variable, which must not select the default cluster
        raise UsageProblem("--cluster needs a value", command.name)
    form = values.pop("format", None) or form
    values.pop("help", None)
    values.pop(IGNORED, None)
    return Parsed(command.name, values, cluster, _parse_format_option(form, command.name))


def _choose_rest_parameter(command: IndexedCommand, words: list[str]) -> IndexedParameter | None:
    """Return the parameter that takes the program and its arguments, or None if the command runs no program.

    A parameter is `bare` if the program needs no `--` before it. `service create` has both kinds: a bare one for the
    words that follow the image, and another for the words after `--`. Once a bare program has begun, a `--` belongs to
    that program, as in `node npm test -- -u`.
    """
    parameter_by_bare = {parameter.bare: parameter for parameter in command.parameters if parameter.rest}
    if len(parameter_by_bare) < 2:
        return next(iter(parameter_by_bare.values()), None)
    if "--" not in words:
        _, program = _split_off_program(command, words)
        is_bare = program not in (("-h",), ("--help",))
        return parameter_by_bare[is_bare]
    position = words.index("--")
    _, program = _split_off_program(command, words[:position])
    is_bare = bool(program) and not program[0].startswith("-")
    if not is_bare and not words[position + 1 :]:
        raise UsageProblem("missing command after --", command.name)
    return parameter_by_bare[is_bare]


def _extract_boolean_flags(command: IndexedCommand, words: list[str]) -> tuple[list[str], dict[str, bool]]:
    """Extract flags written as in Docker's `--detach=false`, which click cannot parse.

    Return the remaining arguments, and the values of those flags and of the flags that are on by default.
    """
    parameters = (*command.parameters, *common_options(command))
    options = {name: parameter for parameter in parameters for name in parameter.flags}
    flag_values = {parameter.name: True for parameter in command.parameters if parameter.is_flag and parameter.default}
    other_words: list[str] = []
    remaining_words = iter(words)
    for word in remaining_words:
        name, equals, value = word.partition("=")
        option = options.get(name)
        if option is not None and option.is_flag and value in ("true", "false"):
            flag_values[option.name] = value == "true"
            continue
        other_words.append(word)
        if word == "--":
            other_words += remaining_words
        elif option is not None and not option.is_flag and not equals:
            other_words += islice(remaining_words, 1)
    return other_words, flag_values


def _split_off_program(command: IndexedCommand, words: list[str]) -> tuple[list[str], tuple[str, ...]]:
    """Split the arguments into the command's own and those of the program to run.

    The program starts after the command's positional arguments. If it takes none, the first non-option starts it.
    """
    parameters = (*command.parameters, *common_options(command))
    options = {name: parameter for parameter in parameters for name in parameter.flags}
    positionals_left = sum(not parameter.flags and not parameter.rest for parameter in command.parameters)
    position = 0
    # A command without positional arguments: skip its options.
    while not positionals_left and position < len(words) and words[position].partition("=")[0] in options:
        position += 2 if _takes_next_word(words[position], options) else 1
    # Any other command: stop right after its last positional argument.
    while position < len(words) and positionals_left:
        word = words[position]
        position += 2 if _takes_next_word(word, options) else 1
        if not word.startswith("-"):
            positionals_left -= 1
    program_words = words[position:]
    if program_words[:1] == ["--"]:
        del program_words[0]
    return words[:position], tuple(program_words)


def _takes_next_word(word: str, options: Mapping[str, IndexedParameter]) -> bool:
    """Whether the option's value is the next argument: true for `--user` and `-Tu`, false for `-uroot`."""
    is_short = word.startswith("-") and not word.startswith("--")
    flags = [f"-{letter}" for letter in word[1:]] if is_short else [word]
    takes_value = [flag in options and not options[flag].is_flag for flag in flags]
    # In a group of short flags, one that takes a value uses the rest of the word, unless it is the last letter.
    return any(takes_value) and not any(takes_value[:-1])


def _unsupported_message(word: str, reason: str) -> str:
    return f"Docker's {word} is not supported: {reason}"


def _unknown_option_message(command: IndexedCommand, error: click.NoSuchOption, line: _Line) -> str:
    if BY_FLAG.get(error.option_name) in DOCKER_OPTIONS:
        return f"{error.option_name} goes before the command: {PROGRAM} --docker CONTEXT [--write] {command.words}"
    if error.option_name == "--env-file" and command.name in STACK_FILE_COMMANDS:
        program = PROGRAM if line.is_local else f"{PROGRAM} --docker CONTEXT [--write]"
        return f"--env-file goes before the command: {program} --env-file FILE {command.words}"
    if command.foreign.get(error.option_name) == USE_DOCKER_COMMAND:
        return _unsupported_message(error.option_name, line.refer_to_docker(command.words))
    reason = command.foreign.get(error.option_name)
    if reason is None and line.is_local:
        reason = find_alternative(command.words, error.option_name)
    if reason is None:
        text = _lower_first(error.format_message())
        metavars = [parameter.metavar for parameter in command.parameters if not parameter.flags]
        first_character = error.option_name[1:2]
        looks_like_signal = first_character.isdecimal() or first_character.isupper()  # as for kill(1)
        if line.is_local and command.words == "kill" and looks_like_signal:
            text = f"{text.rstrip('.')}; kill always sends SIGKILL. To stop gracefully: {PROGRAM} stop TARGET"
        elif command.name[0] == "kv" and first_character.isdecimal():
            example = f"{PROGRAM} {command.words} -- {' '.join(metavars)}"
            text = f"{text.rstrip('.')}; put -- before a value that starts with a dash: {example}"
        return text
    return _unsupported_message(error.option_name, reason)


def _parse_format_option(text: str | None, help_words: Sequence[str]) -> Format:
    try:
        return parse_format(text)
    except InvalidFormat as error:
        raise UsageProblem(str(error), help_words) from None


def _is_utf8(word: str) -> bool:
    """Whether the argument was valid UTF-8. Python decodes invalid bytes to surrogates."""
    return not any("\ud800" <= character <= "\udfff" for character in word)


def _describe_invalid_word(word: str) -> str:
    """Leave out the value of a KEY=VALUE, which may be a secret."""
    key, equals, _ = word.partition("=")
    shown = f"{key}=..." if equals else word
    return repr(shown.encode(errors="surrogateescape"))


def _lower_first(text: str) -> str:
    return text[:1].lower() + text[1:]


class _ReaderType(click.ParamType[Any]):
    """A click type that parses with a parameter's `reader` and turns its ValueError into a usage error."""

    def __init__(self, command: IndexedCommand, parameter: IndexedParameter) -> None:
        self.name = parameter.metavar or parameter.name
        self._command_name = command.name
        self._parameter_name = parameter.name

    def convert(self, value: Any, param: click.Parameter | None, ctx: click.Context | None) -> Any:
        if not isinstance(value, str):
            return value
        parameters = _load_command(self._command_name).parameters
        (reader,) = (parameter.reader for parameter in parameters if parameter.name == self._parameter_name)
        assert reader is not None
        try:
            return reader(value)
        except ValueError as error:
            self.fail(str(error), param, ctx)


def _click_command(command: IndexedCommand) -> click.Command:
    all_parameters = (*command.parameters, *common_options(command))
    parameters = [_click_parameter(command, parameter) for parameter in all_parameters if not parameter.rest]
    return click.Command(command.words, params=parameters, add_help_option=False)


def _click_parameter(command: IndexedCommand, parameter: IndexedParameter) -> click.Parameter:
    kind = _ReaderType(command, parameter) if parameter.has_reader else click.STRING
    if not parameter.flags:
        return click.Argument(
            [parameter.name],
            type=kind,
            nargs=-1 if parameter.repeated else 1,
            required=parameter.required,
            metavar=parameter.metavar,
        )
    if parameter.is_flag:
        return click.Option([*parameter.flags, parameter.name], is_flag=True, default=False, help=parameter.help)
    return click.Option(
        [*parameter.flags, parameter.name],
        type=kind,
        default=parameter.default,
        multiple=parameter.repeated,
        metavar=parameter.metavar,
        help=parameter.help,
    )
