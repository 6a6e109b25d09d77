"""Words the docker command to run in place of one that is not available with `--docker`."""

import shlex
from collections.abc import Sequence

from swarmtui.commands.docker_swarm.docker_cli import docker_command_line
from swarmtui.commands.framework.typed_words import hide_secrets, shell_line
from swarmtui.docker_swarm.client import connect
from swarmtui.docker_swarm.errors import SwarmError

OWN_FLAGS = ("-y", "--yes")  # docker never asks, and would reject them


async def find_answering_context(name: str) -> str:
    """Return the context to advise, given the value of `--docker`. Only a choice among several needs a connection."""
    if "," not in name:
        return name
    try:
        async with connect(name, allow_no_leader=True) as swarm:
            return swarm.context
    except SwarmError:
        return "CONTEXT"


def advised_command(context_name: str, words: Sequence[str]) -> str:
    """Return the docker command with the user's words, but without their secrets."""
    return docker_command_line(context_name, shell_line(_in_dockers_syntax(hide_secrets(words))))


def _in_dockers_syntax(words: list[str]) -> list[str]:
    if words[:2] == ["service", "create"]:  # it never asks, so such a flag is its program's
        return words
    if words[:2] == ["service", "update"] and "--" in words:
        end = words.index("--")
        words = [*words[:end], f"--args={shlex.join(words[end + 1 :])}"]
    return [word for word in words if word not in OWN_FLAGS]
