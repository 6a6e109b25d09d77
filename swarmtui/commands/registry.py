"""The list of all commands: the one place that says what a person can order.

A command's module is imported when the command is asked for: an order then costs what it needs itself, and not the reading
of a dozen modules for the sake of one. Names alone, for completion and for the nearest word, cost nothing.
"""

from __future__ import annotations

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
    ("tasks", "ps, logs"),
    ("run", "run"),
    ("exec", "exec, attach"),
    ("stats", "stats"),
    ("watch", "watch"),
    ("events", "events"),
    ("explain", "explain"),
    ("recordings", "record, replay"),
    ("faults", "kill, stop, start, restart, pause, resume, partition, cut, link, heal, undo"),
    ("timers", "pace, timeout"),
    ("experiments", "offer, fill"),
    ("node", "drain, activate, node ls, node inspect, node ps, node update"),
    ("members", "node promote, node demote, node rm, swarm join, swarm leave"),
    ("swarm_init", "swarm init"),
    (
        "service",
        "service create, service ls, service ps, service inspect, service logs, service update, service rollback, service scale, "
        "service rm",
    ),
    (
        "secret",
        "secret create, secret ls, secret inspect, secret update, secret rm, "
        "config create, config ls, config inspect, config update, config rm",
    ),
    ("rebalance", "service rebalance"),
    ("stack", "stack deploy, stack config, stack ls, stack ps, stack services, stack rm"),
    ("kv", "kv get, kv put, kv cas, kv delete, kv ls, kv watch"),
    ("lock", "lock"),
    ("lesson", "lesson ls, lesson run, lesson show, lesson check"),
    ("completion", "completion"),
    ("raft", "raft log, raft state, raft transfer, raft snapshot, raft snapshot save"),
)
"""The modules with the commands of each, in the order in which help lists them."""


class _Registry(Mapping[tuple[str, ...], Command]):
    """Every command by its words."""

    def __init__(self) -> None:
        self._homes = {tuple(words.split()): module for module, text in MODULES for words in text.split(", ")}
        self._read: dict[tuple[str, ...], Command] = {}

    def __getitem__(self, name: tuple[str, ...]) -> Command:
        home = self._homes[name]
        if name not in self._read:
            module = import_module(f"swarmtui.commands.verbs.{home}")
            self._read.update((command.name, command) for command in module.COMMANDS)
        return self._read[name]

    def __iter__(self) -> Iterator[tuple[str, ...]]:
        return iter(self._homes)

    def __len__(self) -> int:
        return len(self._homes)

    def __contains__(self, name: object) -> bool:
        return name in self._homes


REGISTRY: Mapping[tuple[str, ...], Command] = _Registry()
"""Every command by its words, in the order in which help lists them."""

GROUPS: Mapping[str, str] = {
    "service": "Services: programs that the swarm keeps running",
    "stack": "Stacks: the services of one file, under a name",
    "node": "Nodes: managers and workers",
    "swarm": "The swarm as a whole",
    "secret": "Secrets: passwords and keys, given to tasks as files",
    "config": "Configs: files for tasks that are no secret",
    "kv": "The replicated key-value store",
    "lesson": "Guided lessons on Raft and scheduling",
    "raft": "The consensus underneath: log, state, leadership",
}
"""The nouns that have verbs, with one line each."""
