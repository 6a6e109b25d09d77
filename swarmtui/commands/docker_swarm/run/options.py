"""Reads the options of `run` for a Docker swarm."""

from collections.abc import Mapping, Sequence

import attrs

from swarmtui.commands.framework.command import Arguments
from swarmtui.commands.framework.errors import WrongUsage
from swarmtui.commands.framework.options.one_off import ENTRYPOINT

_DEPLOY_FIRST = "omit it, or change the service first with: swarmtui stack deploy STACK"
REFUSED_OPTIONS = {
    **dict.fromkeys(
        ("interactive", "tty"),
        "the command has no input and no terminal; omit it, or use: swarmtui exec SERVICE COMMAND",
    ),
    **dict.fromkeys(
        ("file", "project_name", "profile", "env_file"),
        f"the command gets the deployed service's settings; {_DEPLOY_FIRST}",
    ),
    **dict.fromkeys(
        ("build", "pull", "quiet_pull", "quiet_build"),
        f"the command gets the deployed service's image; {_DEPLOY_FIRST}",
    ),
    **dict.fromkeys(
        ("free_ports", "service_ports"),
        "the command gets no traffic; omit it, or use: swarmtui exec SERVICE COMMAND",
    ),
    "volume": f"the node does not have this machine's files; {_DEPLOY_FIRST}",
}
"""The reason and the next step, by the option's name. --rm, --no-deps and -T ask for what always happens."""


@attrs.frozen
class OneOff:
    """What the user has asked for. `entrypoint` is None to keep the service's."""

    command: Sequence[str]
    entrypoint: Sequence[str] | None = None
    variables: Mapping[str, str] = attrs.field(factory=dict, repr=False)
    user: str = ""
    directory: str = ""


def read_one_off(arguments: Arguments, variables: Mapping[str, str]) -> OneOff:
    """Raises WrongUsage."""
    for name, reason in REFUSED_OPTIONS.items():
        if arguments.by_name(name):
            raise WrongUsage(f"run --{name.replace('_', '-')} is not available with --docker: {reason}")
    if "" in variables:  # Docker's error would quote the value
        raise WrongUsage("a variable has no name; write -e KEY=VALUE")
    command = arguments.get_texts("command")
    entrypoint = arguments.get(ENTRYPOINT)
    if not command and not entrypoint:
        raise WrongUsage(
            "missing command: the service's own would start a second copy of it, on the same volumes; "
            f"for example: swarmtui run {arguments.get_text('service')} env"
        )
    return OneOff(command, entrypoint, variables, arguments.get_text("user"), arguments.get_text("workdir"))
