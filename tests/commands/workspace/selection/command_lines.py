"""A valid command line for each command."""

from swarmtui.commands.registry import REGISTRY
from swarmtui.commands.workspace.selection.scopes import SCOPES, Scope

# Arguments for the commands that do not accept `db` for every required parameter.
ARGUMENTS = {
    "down": "-v",
    "run": "mock true",
    "exec": "db true",
    "lock": "db -- true",
    "port": "db 80",
    "scale": "db=0",
    "service scale": "db=0",
    "service create": "--name db -- true",
    "swarm init": "--force-new-cluster",
    "docker": "service rm db",
    "pace": "2",
    "partition": "n1 / n2",
    "fill": "1",
    "link": "n1 n2 loss=1%",
    "kv cas": "key 0 0",
    "kv write": "key 0",
}


def line_of(words: str) -> str:
    required = [one for one in REGISTRY[tuple(words.split())].parameters if one.required and not one.flags]
    return f"{words} {ARGUMENTS.get(words, 'db ' * len(required))}"


def commands(*scopes: Scope) -> list[str]:
    return [words for words, scope in SCOPES.items() if scope in scopes]
