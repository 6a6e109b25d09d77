"""The registry of all commands.

A command's module is imported on first use, so running one command does not load the others.
"""

from collections.abc import Iterator, Mapping
from importlib import import_module

from swarmtui.commands.framework.command import Command

MODULES: tuple[tuple[str, str], ...] = (
    ("up", "up"),
    ("config", "config"),
    ("down", "down"),
    ("ls", "ls"),
    ("console", "console"),
    ("status", "status"),
    ("ps", "ps"),
    ("logs", "logs"),
    ("run", "run"),
    ("exec", "exec"),
    ("attach", "attach"),
    ("cp", "cp"),
    ("rm", "rm"),
    ("images", "build, pull, push, images"),
    ("top", "top"),
    ("port", "port"),
    ("stats", "stats"),
    ("watch", "watch"),
    ("events", "events"),
    ("explain", "explain"),
    ("recordings", "record, replay"),
    ("power", "kill, stop, start, restart, pause, resume"),
    ("faults", "partition, cut, link, heal, undo"),
    ("timers", "pace, timeout"),
    ("experiments", "offer, ask, fill"),
    ("node", "drain, activate, node ls, node inspect, node ps, node update"),
    ("members", "node promote, node demote, node rm, swarm join, swarm leave"),
    ("swarm_init", "swarm init"),
    ("service", "service create"),
    ("service_listings", "service ls, service ps"),
    ("service", "service inspect, service logs, service update, service rollback, service scale, service rm"),
    (
        "secret",
        "secret create, secret ls, secret inspect, secret update, secret rm, "
        "config create, config ls, config inspect, config update, config rm",
    ),
    ("rebalance", "service rebalance"),
    ("stack", "stack deploy, stack config, stack ls, stack ps, stack services, stack rm"),
    ("kv", "kv get, kv put, kv cas, kv write, kv delete, kv ls, kv watch"),
    ("lock", "lock"),
    ("docker", "docker"),
    ("lesson", "demo, lesson ls, lesson run, lesson show, lesson check"),
    ("lab", "lab, lab ls, lab check, lab new, lab test"),
    ("completion", "completion"),
    ("version", "version"),
    ("aliases", "scale, unpause"),
    ("raft", "raft log, raft state, raft transfer, raft snapshot, raft snapshot save"),
)
"""Each module of `verbs` with the commands that it defines, in the order of `--help`."""


class _Registry(Mapping[tuple[str, ...], Command]):
    def __init__(self) -> None:
        self._modules = {tuple(words.split()): module for module, text in MODULES for words in text.split(", ")}
        self._loaded: dict[tuple[str, ...], Command] = {}

    def __getitem__(self, name: tuple[str, ...]) -> Command:
        module_name = self._modules[name]
        if name not in self._loaded:
            module = import_module(f"swarmtui.commands.verbs.{module_name}")
            self._loaded.update((command.name, command) for command in module.COMMANDS)
        return self._loaded[name]

    def __iter__(self) -> Iterator[tuple[str, ...]]:
        return iter(self._modules)

    def __len__(self) -> int:
        return len(self._modules)

    def __contains__(self, name: object) -> bool:
        return name in self._modules


REGISTRY: Mapping[tuple[str, ...], Command] = _Registry()

GROUPS: Mapping[str, str] = {
    "service": "Manage services",
    "stack": "Manage stacks",
    "node": "Manage nodes",
    "swarm": "Add and remove nodes, or recover the swarm",
    "secret": "Manage secrets",
    "config": "Manage configs",
    "kv": "Use the replicated key-value store",
    "lesson": "Take guided lessons on Raft and scheduling",
    "lab": "Work with scenes and your own Raft",
    "raft": "Inspect and operate Raft",
}
"""The commands that have subcommands, each with its summary."""
