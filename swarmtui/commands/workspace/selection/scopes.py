"""Defines what each command may select.

The scopes matter in a "nested project". That is a subdirectory with its own project file, no cluster yet, and no
`include` or `extends` from the project above it.
"""

import enum

from swarmtui.commands.framework.command import Arguments, Command


class Scope(enum.Enum):
    NOTHING = enum.auto()  # uses neither a project nor a cluster
    FILES = enum.auto()  # reads the nearest project's default files, ignoring any cluster
    PROJECT = enum.auto()  # reads the project, nested or not, whose cluster may not exist yet
    OWN_CLUSTER = enum.auto()  # stops, deletes or changes something; refused in a nested project
    NEAREST_CLUSTER = enum.auto()  # reads or adds something; a nested project uses the parent's cluster


_COMMANDS = {
    Scope.NOTHING: (
        "ls, version, completion, replay, demo, lesson ls, lesson run, lesson show, lesson check, lab, lab ls, "
        "lab check, lab new, lab test"
    ),
    Scope.FILES: "stack config",
    Scope.PROJECT: "up, run, config, build, pull, push, images",
    Scope.OWN_CLUSTER: (
        "down, rm, kill, stop, start, restart, pause, resume, unpause, scale, exec, attach, cp, watch, docker, "
        "partition, cut, link, heal, undo, pace, timeout, offer, fill, "
        "drain, activate, node update, node promote, node demote, node rm, swarm join, swarm leave, swarm init, "
        "service update, service rollback, service scale, service rebalance, service rm, "
        "secret update, secret rm, config update, config rm, stack rm, raft transfer, raft snapshot"
    ),
    Scope.NEAREST_CLUSTER: (
        "console, status, ps, logs, top, port, stats, events, explain, record, ask, node ls, node inspect, node ps, "
        "service create, service ls, service ps, service inspect, service logs, "
        "secret create, secret ls, secret inspect, config create, config ls, config inspect, "
        "stack deploy, stack ls, stack ps, stack services, "
        "kv get, kv put, kv cas, kv write, kv delete, kv ls, kv watch, lock, raft log, raft state, raft snapshot save"
    ),
}
SCOPES = {words: scope for scope, text in _COMMANDS.items() for words in text.split(", ")}

# With these verbs, `swarmtui docker` only reads or adds something, and so gets the scope NEAREST_CLUSTER.
_DOCKER_VERBS = {"info", "version", "events", "ls", "list", "ps", "inspect", "logs", "services", "create", "deploy"}


def command_scope(command: Command, arguments: Arguments) -> Scope:
    """Return a command's scope. Commands that are not in SCOPES get the most restrictive scope."""
    if command.words == "stack deploy" and arguments.get_flag("prune") and not arguments.get_text("stack"):
        return Scope.OWN_CLUSTER  # in a nested project, --prune would remove the parent project's services
    if command.words == "docker" and _DOCKER_VERBS.intersection(arguments.get_texts("args")[:2]):
        return Scope.NEAREST_CLUSTER
    return SCOPES.get(command.words, Scope.OWN_CLUSTER)
