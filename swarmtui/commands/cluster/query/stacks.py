"""The error for a stack without services."""

from swarmtui.commands.framework.errors import CommandFailed


def empty_stack_error(stack: str) -> CommandFailed:
    return CommandFailed(f"nothing found in stack: {stack}; see: swarmtui stack ls")
