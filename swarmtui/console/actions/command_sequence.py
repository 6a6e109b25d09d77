"""Runs a `:` line that has several commands, as in `a; b && c`, and shows their results together."""

from collections.abc import Awaitable, Callable, Sequence

from swarmtui.console.actions.console_commands import QUIT_COMMANDS
from swarmtui.console.actions.context import KeyContext
from swarmtui.console.actions.dispatch import CommandDispatcher, CommandResult
from swarmtui.console.keys.commands import Invocation
from swarmtui.console.modals.text import TextPage
from swarmtui.interpreter.answer import Answer
lazy from swarmtui.interpreter.typed_line import TypedCommand

RunConsoleCommand = Callable[[Sequence[str]], Awaitable[Answer | None]]
"""Runs a command that the console implements itself, such as `theme`. It returns None for any other."""


class CommandSequence:
    def __init__(self, context: KeyContext, dispatcher: CommandDispatcher, run_own: RunConsoleCommand) -> None:
        self._app = context.app
        self._state = context.state
        self._dispatcher = dispatcher
        self._run_own = run_own

    async def run(self, commands: Sequence[TypedCommand]) -> None:
        """Run the commands in order, until the user declines one. The caller must be a Textual worker."""
        results: list[CommandResult] = []
        for command in commands:
            if command.needs_success and results[-1].answer.exit_code:
                continue
            result = await self._run_command(command.words, is_first=not results)
            if result is None and self._state.read_only:
                return  # earlier results would hide the refusal
            if result is None:
                break
            if command.words[0] in QUIT_COMMANDS and not result.answer.exit_code:
                return
            results.append(result)
        self._show_results(results)

    async def _run_command(self, words: Sequence[str], *, is_first: bool) -> CommandResult | None:
        if answer := await self._run_own(words):
            return CommandResult(Invocation(tuple(words)), answer, self._state.now())
        invocation = self._dispatcher.typed_invocation(words)
        if not is_first:
            await self._dispatcher.catch_up_for(invocation)
        return await self._dispatcher.run_in_sequence(invocation)

    def _show_results(self, results: Sequence[CommandResult]) -> None:
        """Show short results in one notification, and any others on one page, so that none hides another."""
        outputs = [result.lines for result in results]
        if len(results) == 1:
            self._dispatcher.show_result(results[0], typed=True)
        elif any(self._dispatcher.must_conceal(result.invocation) for result in results):
            self._dispatcher.show_concealed_outcome(has_failed=any(result.answer.exit_code for result in results))
        elif any(result.problem for result in results) or any(len(output) > 1 for output in outputs):
            rows = []
            for result, output in zip(results, outputs, strict=True):
                rows += [f"$ {result.invocation.line}", *self._page_rows(result, output), ""]
            self._app.push_screen(TextPage("Results", rows[:-1], ascii_only=self._state.ascii_only))
        elif any(outputs):
            self._app.notify(" · ".join(line for output in outputs for line in output))

    def _page_rows(self, result: CommandResult, output: list[str]) -> list[str]:
        """Return a command's output, after its notes or before its error."""
        wrap = self._dispatcher.wrap
        if len(output) == 1:  # several lines may be a table
            output = wrap(output)
        remarks = wrap(result.answer.error.splitlines())
        if not result.answer.exit_code:
            return [*remarks, *output]
        return [*output, *(remarks or [f"exit code {result.answer.exit_code}"])]
