"""The options that Docker Compose accepts without listing them in its help. They are not in our help either.

They are the hidden and the renamed flags in docker/compose 5, cmd/compose/ and cmd/compatibility/.
"""

from collections.abc import Mapping

from swarmtui.commands.framework.index import IndexedCommand, IndexedParameter

IGNORED = "ignored"  # the name of the parameters that nothing reads

IGNORED_FLAGS: Mapping[str, tuple[str, ...]] = {
    "build": ("--compress", "--force-rm", "--no-rm", "--parallel"),
    "pull": ("--no-parallel", "--parallel"),
    "rm": ("-a", "--all"),
}
"""By command, the flags that have no effect in Compose either."""

OLD_SPELLINGS: Mapping[tuple[str, str], str] = {("down", "volumes"): "--volume", ("run", "volume"): "--volumes"}
"""Another flag for a parameter, by the names of the command and the parameter."""

HIDDEN_GLOBAL_OPTIONS = (
    IndexedParameter("no_ansi", flags=("--no-ansi",), is_flag=True),
    IndexedParameter("project_directory", flags=("--workdir",)),
    # These concern only Compose's own log, and project files that it pulls from a registry.
    IndexedParameter(IGNORED, flags=("-D", "--debug", "--verbose"), is_flag=True),
    IndexedParameter(IGNORED, flags=("--log-level", "--insecure-registry")),
)


def with_hidden_options(command: IndexedCommand) -> IndexedCommand:
    parameters = [_with_old_spelling(command, parameter) for parameter in command.parameters]
    if flags := IGNORED_FLAGS.get(command.words):
        parameters.append(IndexedParameter(IGNORED, flags=flags, is_flag=True))
    return command._replace(parameters=tuple(parameters))


def _with_old_spelling(command: IndexedCommand, parameter: IndexedParameter) -> IndexedParameter:
    if flag := OLD_SPELLINGS.get((command.words, parameter.name)):
        return parameter._replace(flags=(*parameter.flags, flag))
    return parameter
