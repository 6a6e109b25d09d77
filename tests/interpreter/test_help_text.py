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
    assert sections["Everyday commands"][0] == "up"
    assert {"kill", "partition", "heal"} <= set(sections["Inject faults"])


def test_everyday_commands_come_first_and_teaching_commands_last() -> None:
    commands = listed(group_help().partition("Options before the command")[0])
    assert commands[:10] == ["up", "down", "status", "ps", "logs", "console", "restart", "scale", "exec", "run"]
    assert commands[-9:] == ["demo", "lab", "lesson", "raft", "pace", "timeout", "offer", "ask", "fill"]
