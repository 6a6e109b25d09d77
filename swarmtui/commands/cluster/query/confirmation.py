"""Asks for confirmation before a command loses the quorum or stops a service's last task.

Scripts are never prompted. The prompt appears only if input and output are a terminal and this process leads the
terminal's foreground process group, as it does when started from an interactive shell.
"""

import os
import sys

import trio

from swarmtui.commands.cluster.query.target_effects import predict_effect
from swarmtui.commands.cluster.query.views import fetch_view
from swarmtui.commands.framework.command import YES, Arguments, Command
from swarmtui.commands.framework.context import Context
from swarmtui.commands.framework.effects import PredictedEffect
from swarmtui.commands.framework.errors import CommandFailed
from swarmtui.commands.framework.output import Note
from swarmtui.util.errors import ExpectedError

PREDICTION_TIMEOUT_S = 3.0  # node commands must work even if the cluster does not respond


async def confirm_and_run(context: Context, command: Command, arguments: Arguments) -> None:
    """Run a command, first prompting an interactive user if it is risky. Raises CommandFailed if the user declines."""
    may_prompt = command.effect is not None and not arguments.get(YES) and context.confirm is not None
    if may_prompt and is_interactive():
        await _confirm(context, command, arguments)
    await command.run(context, arguments)


def is_interactive() -> bool:
    """Whether this process was started from an interactive shell rather than by a script."""
    try:
        return os.getpgrp() == os.getpid() == os.tcgetpgrp(sys.stdin.fileno())
    except OSError, ValueError:  # standard input is closed or not a terminal
        return False


async def _confirm(context: Context, command: Command, arguments: Arguments) -> None:
    """Prompt for a risky effect, and prompt again if the effect changed while the user was deciding."""
    assert context.confirm is not None
    confirmed_text = ""
    while True:
        effect = await _fetch_and_predict(context, command, arguments)
        if not effect.needs_confirmation or effect.text == confirmed_text:
            return
        context.out.show(Note(effect.text))
        if not context.confirm("Continue?"):
            raise CommandFailed("nothing was changed")
        confirmed_text = effect.text


async def _fetch_and_predict(context: Context, command: Command, arguments: Arguments) -> PredictedEffect:
    """Predict the command's effect. If the cluster cannot be read in time, the effect is empty and needs no prompt."""
    with trio.move_on_after(PREDICTION_TIMEOUT_S):
        try:
            view = await fetch_view(context, "node", "service", "task")
        except ExpectedError:
            return PredictedEffect()
        return predict_effect(command, view, arguments)
    return PredictedEffect()
