"""Compose's names for `service scale` and `resume`."""

from msgspec.structs import replace

from swarmtui.commands.framework.command import Command
from swarmtui.commands.verbs import power, service

ALIASES = {"service scale": "scale", "resume": "unpause"}

COMMANDS: tuple[Command, ...] = tuple(
    replace(
        command, name=(ALIASES[command.words],), summary=f"Alias for {command.words}", examples=(), in_console=False
    )
    for command in (*service.COMMANDS, *power.COMMANDS)
    if command.words in ALIASES
)
