"""`swarmtui --help` groups the commands by purpose."""

import re

from swarmtui.commands.registry import REGISTRY
from swarmtui.interpreter.help_text import group_help


def listed(text: str) -> list[str]:
    return re.findall(r"^  (\S+)", text, re.MULTILINE)


def test_every_top_level_command_is_listed_once() -> None:
    commands = group_help().partition("Options before the command")[0]
    assert sorted(listed(commands)) == sorted({name[0] for name in REGISTRY}), "update help_text.SECTIONS"


def test_commands_are_listed_under_their_purpose() -> None:
    sections = {block.partition(":")[0]: listed(block) for block in group_help().split("\n\n")}
    assert sections["Run a project"][0] == "up"
    assert {"kill", "partition", "heal"} <= set(sections["Inject faults"])
