"""Parses the options that precede the command, as in `swarmtui -f compose.yaml -p shop up`."""

from typing import Any

from swarmtui.commands.framework.index import COMMON, IndexedParameter
from swarmtui.interpreter.compose_hidden import HIDDEN_GLOBAL_OPTIONS

PROJECT_OPTIONS = (
    IndexedParameter(
        "file", "Project file; repeat to merge files", ("-f", "--file"), metavar="FILE", repeated=True, completes="file"
    ),
    IndexedParameter("project_name", "Project name", ("-p", "--project-name"), metavar="NAME", completes="cluster"),
    IndexedParameter(
        "project_directory", "Project directory", ("--project-directory",), metavar="DIR", completes="file"
    ),
    IndexedParameter("profile", "Enable a profile", ("--profile",), metavar="NAME", repeated=True),
    IndexedParameter(
        "env_file", "Read this file instead of .env", ("--env-file",), metavar="FILE", repeated=True, completes="file"
    ),
)
DOCKER_OPTIONS = (
    IndexedParameter(
        "docker",
        "Use the real swarm of these Docker contexts: m1,m2",
        ("--docker",),
        metavar="CONTEXT",
        completes="context",
    ),
    IndexedParameter("write", "Allow changes to that swarm", ("--write",), is_flag=True),
)
GLOBAL_OPTIONS = (
    *PROJECT_OPTIONS,
    *DOCKER_OPTIONS,
    IndexedParameter("ansi", "Use colours: auto or never", ("--ansi",), metavar="WHEN"),
    IndexedParameter("progress", "Progress output: auto or plain", ("--progress",), metavar="TYPE"),
    IndexedParameter("compatibility", "Ignored; deploy settings always apply", ("--compatibility",), is_flag=True),
    *COMMON,
    IndexedParameter("version", "Show the version", ("-V", "--version"), is_flag=True),
)
BY_FLAG = {flag: option for option in (*GLOBAL_OPTIONS, *HIDDEN_GLOBAL_OPTIONS) for flag in option.flags}
_SELECTING = {option.name for option in (*PROJECT_OPTIONS, *DOCKER_OPTIONS)}  # these choose the cluster to act on
CHOICES = {"ansi": ("auto", "never"), "progress": ("auto", "plain")}


def split_global_options(words: list[str]) -> tuple[dict[str, Any], list[str]]:
    """Split the arguments into the global options and the rest. Raises ValueError."""
    values: dict[str, Any] = {}
    rest = list(words)
    while rest:
        word = rest[0]
        flag = word.partition("=")[0] if word.startswith("--") else word[:2]
        option = BY_FLAG.get(flag)
        if option is None or (option.is_flag and word != flag):
            break
        del rest[0]
        if option.is_flag:
            values[option.name] = True
            continue
        value = word.removeprefix(flag).removeprefix("=")
        if word == flag and rest:  # the value is the next word
            value = rest.pop(0)
        is_missing = not value and word == flag and not rest
        # An empty value usually comes from an unset variable, and must not select another cluster.
        if is_missing or (not value and option.name in _SELECTING):
            raise ValueError(f"{flag} needs a value")
        if option.name == "docker" and (value.startswith("-") or values.get("docker", value) != value):
            raise ValueError("--docker needs a context, or several as in m1,m2; list them with: docker context ls")
        if option.name in CHOICES and value not in CHOICES[option.name]:
            raise ValueError(f"{flag} {value} is not supported: use {' or '.join(CHOICES[option.name])}")
        values[option.name] = (*values.get(option.name, ()), value) if option.repeated else value
    return values, rest
