"""Reads the texts that a command has shown."""

from swarmtui.commands.framework.output import Failure, Line, Note


def texts(out) -> list[str]:
    """Return the output texts, without a leading "using cluster.toml"."""
    messages = [item.text for item in out.items if isinstance(item, (Line, Note, Failure))]
    return messages[1:] if messages[:1] == ["using cluster.toml"] else messages
