"""Runs a command against a connected cluster, the same way for the shell and the console."""

from __future__ import annotations

from swarmtui.commands.framework.command import Arguments, Command, Context

ERROR_LENGTH_MAX = 200  # characters


async def run_connected(command: Command, context: Context, arguments: Arguments) -> None:
    """Asks for confirmation if the context can, runs the command, and adds recovery advice to a no-quorum error."""
    try:
        if command.effect is None:
            await command.run(context, arguments)
        else:
            from swarmtui.commands.query.confirmation import obey  # most commands never need it

            await obey(context, command, arguments)
    except Exception as error:
        from swarmtui.commands.query.quorum_advice import with_way_back  # nor this

        raise await with_way_back(context, error) from None


def internal_error_text(error: BaseException) -> str:
    """Describes an unexpected exception in one line."""
    message = str(error).strip().partition("\n")[0][:ERROR_LENGTH_MAX] or "no message"
    return f"internal error: {type(error).__name__}: {message}"
