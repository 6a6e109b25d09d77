"""Runs the user's commands, from a key or typed: asks for confirmation if needed, echoes it and shows the result."""

import textwrap
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager
from functools import partial
from typing import NamedTuple

import attrs
from textual.notifications import SeverityLevel

from swarmtui.console.actions.command_order import CommandOrder
from swarmtui.console.actions.context import KeyContext
from swarmtui.console.actions.programs import (
    run_on_terminal,
    run_swarmtui_in_background,
    swarmtui_argv,
)
from swarmtui.console.keys.commands import Invocation, Question, confirmation_for, expand_short_form
from swarmtui.console.modals.confirm import Confirm
from swarmtui.console.modals.text import TextPage
from swarmtui.interpreter.answer import Answer
from swarmtui.objects.faults.fault_kinds import FAULT_KINDS
from swarmtui.util.durations import clock_text
lazy from swarmtui.console.actions.risk import own_command, predict
lazy from swarmtui.console.actions.up_arguments import with_up_arguments
lazy from swarmtui.console.actions.used_key import key_used_by, writes_of
lazy from swarmtui.console.modals.why import FRAME
lazy from swarmtui.interpreter.captured_run import refuse_other_cluster

ON_TERMINAL = ("exec", "run", "attach")
# These commands take seconds, so their output never opens a page: it would appear late and steal the focus.
DEPLOYMENTS = tuple(("service", verb) for verb in ("create", "update", "rollback", "scale"))
# Commands that start with one of these words need a leader, unless they are read-only.
THROUGH_LEADER = ("kv", "service", "secret", "config", "stack", "node", "swarm", "drain", "activate")
RECOVERY = ("swarm", "init")  # needs no leader, and says at length what it keeps and loses
PRIVATE_LINE = "a hidden command"
WAITING_SECONDS = 3600.0  # a "waiting" notification must stay until the result replaces it
ERROR_SECONDS = 10.0
NOTIFICATION_PADDING = 3  # cells of border and padding around a notification
LAST_LINES = 3  # output lines shown for a command that failed without an error message
_RESULT_TEMPLATES = {
    **{kind: f"{{}} {traits.power_state}" for kind, traits in FAULT_KINDS.items() if traits.is_power},
    "start": "{} started",
    "restart": "{} restarted",
    "resume": "{} resumed",
    "timeout": "{} timed out",
    "drain": "{} drained",
    "activate": "{} activated",
    "update": "{} updated",
    "rollback": "{} rolled back",
    "rm": "{} removed",
    "delete": "{} deleted",
    "create": "created with ID {}",
    "put": "written as version {}",
    "cas": "written as version {}",
    "write": "written as version {}",
}


class CommandResult(NamedTuple):
    invocation: Invocation
    answer: Answer
    began: float

    @property
    def problem(self) -> str:
        """The command's error or warning, or "" if it has none."""
        if self.answer.error or not self.answer.exit_code:
            return self.answer.error
        return "\n".join(self.answer.lines[-LAST_LINES:]) or f"exit code {self.answer.exit_code}"

    @property
    def lines(self) -> list[str]:
        """The command's output as the console shows it. A key's value gets its version, which `kv cas` needs."""
        lines = merge_one_word_lines(self.invocation.words, self.answer.lines)
        if not self.answer.key_version:
            return lines
        version = f"(version {self.answer.key_version})"
        return [f"{lines[0]} {version}"] if len(lines) == 1 else [*lines, version]


class CommandDispatcher:
    """Runs the commands of keys and of the `:` line."""

    def __init__(self, context: KeyContext, *, asks_first: bool = True) -> None:
        self._context = context
        self._app = context.app
        self._state = context.state
        self._order = CommandOrder()
        self.asks_first = asks_first  # whether a risky command needs confirmation
        self.up_arguments: tuple[str, ...] = ()  # the project arguments of the `up` that opened the console

    def submit(
        self, invocation: Invocation, *, typed: bool = False, on_success: Callable[[], None] = lambda: None
    ) -> None:
        """Run the command in a background worker: confirm it if necessary, echo it, run it and show the result.

        `typed` means that the command comes from the `:` line rather than from a key.
        """

        async def run() -> None:
            if await self.run_and_wait(invocation, typed=typed):
                on_success()

        # A second key press while the command runs is ignored, but nobody types a command twice by accident.
        if typed or invocation not in self._state.pending_commands:
            self._state.pending_commands.add(invocation)
            self._app.run_worker(run(), group="commands", exit_on_error=False)

    def writes_key(self, words: Sequence[str]) -> bool:
        return bool(writes_of(self._parse_typed(words).words))

    def note_typed(self, words: Sequence[str], *, is_private: bool) -> None:
        """Note whether the viewers have seen this command. It may run only after the screen is shown again."""
        command = self._parse_typed(words).words
        if is_private:
            self._state.private_commands.add(command)
        else:
            self._state.private_commands.discard(command)

    def typed_invocation(self, words: Sequence[str]) -> Invocation:
        invocation = self._parse_typed(words)
        return attrs.evolve(invocation, is_private=invocation.words in self._state.private_commands)

    def _parse_typed(self, words: Sequence[str]) -> Invocation:
        return Invocation(expand_short_form(words))

    def must_conceal(self, invocation: Invocation) -> bool:
        """Whether the command was typed while the screen was hidden, and the viewers see it again."""
        return invocation.is_private and not self._app.is_hidden_from_viewers

    def _echo(self, invocation: Invocation, ink: str) -> None:
        self._context.echo(_public_line(invocation), ink)

    async def run_and_wait(self, invocation: Invocation, *, typed: bool = False) -> bool:
        """Run the command, show its result and return whether it succeeded. The caller must be a Textual worker."""
        result = await self._run_as_pending(invocation, typed)
        if result is None:
            return False
        self.show_result(result, typed=typed)
        return result.answer.exit_code == 0

    async def run_in_sequence(self, invocation: Invocation) -> CommandResult | None:
        """Run one of several typed commands. Only a failure is shown, as it matters for the next one's question."""
        result = await self._run_as_pending(invocation, typed=True)
        if result is not None and result.answer.exit_code and not self.must_conceal(invocation):
            self._notify(result.invocation, result.problem, "error")
        return result

    async def _run_as_pending(self, invocation: Invocation, typed: bool) -> CommandResult | None:
        self._state.pending_commands.add(invocation)
        follows_another = self._order.is_busy or bool(self._state.running_lines)
        try:
            async with self._order.turn():
                if follows_another:
                    await self.catch_up_for(invocation)
                result = await self._confirm_and_run(self._with_up_arguments(invocation), typed)
        finally:
            self._state.pending_commands.discard(invocation)
        if result is not None:
            self._echo(result.invocation, "bad" if result.answer.exit_code else "good")
        return result

    def _with_up_arguments(self, invocation: Invocation) -> Invocation:
        if not self.up_arguments or invocation.words[0] not in ("up", "run"):
            return invocation
        return attrs.evolve(invocation, words=with_up_arguments(invocation.words, self.up_arguments))

    async def _confirm_and_run(self, invocation: Invocation, typed: bool) -> CommandResult | None:
        """Return the command's result, or None if the user declines it or the console is read-only."""
        if invocation.words[0] == "up" and "--watch" in invocation.words:
            answer = Answer(2, error="up --watch keeps running: run it in another terminal")
            return CommandResult(invocation, answer, self._state.now())
        try:
            if refusal := refuse_other_cluster(invocation.words, self._state.directory):
                return CommandResult(invocation, refusal, self._state.now())
            if not await self._confirm(invocation, typed):
                return None
            self._app.clear_notifications()
            self._echo(invocation, "echo")
            began = self._state.now()
            will_wait = self._would_wait_for_leader(invocation)
            if will_wait:
                self._app.notify("waiting for a leader…", title=_public_line(invocation), timeout=WAITING_SECONDS)
            with self._running(invocation):
                if typed:
                    await self._follow_used_key(invocation)
                answer = await self._run_as_own_change(invocation, typed)
            if will_wait:
                self._app.clear_notifications()
        except Exception as error:  # a bug must be reported without crashing the console
            answer = Answer(1, error=f"internal error: {type(error).__name__}: {error}; try it in a shell")
            began = self._state.now()
        return CommandResult(invocation, answer, began)

    @contextmanager
    def _running(self, invocation: Invocation) -> Iterator[None]:
        """Count the command as running, which it is not while it waits for its turn or for confirmation."""
        self._order.limit_turn()
        self._state.running_lines.append(_public_line(invocation))
        try:
            yield
        finally:
            self._state.running_lines.remove(_public_line(invocation))

    async def catch_up_for(self, invocation: Invocation) -> None:
        """Learn what the earlier commands have just done, if that can decide whether this one needs confirmation."""
        prediction = predict(invocation, self._state.model, self._state.live_snapshot())
        if self.asks_first and prediction is not None and prediction.may_ask:
            await self._state.backend.catch_up()

    def _would_wait_for_leader(self, invocation: Invocation) -> bool:
        if invocation.words[:2] == RECOVERY:
            return False
        snapshot = self._state.live_snapshot()
        if invocation.words[0] not in THROUGH_LEADER or (snapshot.leadership.name and snapshot.quorum.held):
            return False
        prediction = predict(invocation, self._state.model, snapshot)
        return prediction is not None and prediction.changes_cluster

    async def _follow_used_key(self, invocation: Invocation) -> None:
        """Show the values of the command's key on the cards, unless the presenter is hiding it from the viewers."""
        if not invocation.is_private and (key := key_used_by(invocation.words)):
            await self._state.backend.follow_key(key)

    async def _run_as_own_change(self, invocation: Invocation, typed: bool) -> Answer:
        """Run the command, and look out for its entry or fault, which can then be replayed."""
        state = self._state
        is_replayable = state.model.capabilities.shows_raft and not invocation.is_private
        command = own_command(invocation, state.model, state.now()) if is_replayable else None
        if command is None:
            return await self._run(invocation, typed)
        state.own_changes.begin(command)
        answer = await self._run(invocation, typed)
        state.own_changes.end(command, state.now(), answer.lines, has_failed=answer.exit_code != 0)
        return answer

    async def _run(self, invocation: Invocation, typed: bool) -> Answer:
        """Run the command. Interactive commands get their own process, and so does `up`, whose builds print output."""
        verb, *rest = invocation.words
        if self._state.directory is not None and verb == "up":
            return await run_swarmtui_in_background(self._state.directory, ("up", "--detach", *rest))
        if self._state.directory is not None and verb in ON_TERMINAL:
            argv = swarmtui_argv(self._state.directory, invocation.words)
            return await self._run_on_terminal(invocation, argv, typed)
        return await self._state.backend.run(invocation.words)

    async def _run_on_terminal(self, invocation: Invocation, argv: Sequence[str], typed: bool) -> Answer:
        title = f"$ {invocation.line}"
        if not typed and invocation.words[0] != "attach":
            title += "    (exit returns to the console)"
        answer = await run_on_terminal(self._context, title, argv, {}, waits_for_enter=typed)
        # A shell that a key has opened exits with the code of its last command, which is no failure of that key.
        return answer if typed or answer.error else Answer(0)

    def refuse_if_read_only(self, action_name: str) -> bool:
        """Return whether the console is read-only and, if so, notify the user that `action_name` is refused."""
        if self._state.read_only:
            self._app.notify(f"read-only: {action_name} changes the cluster; open the console without --read-only")
        return self._state.read_only

    async def _confirm(self, invocation: Invocation, typed: bool) -> bool:
        """Return whether the command may run, asking for confirmation if it is risky.

        If the risk has changed by the time the user answers, ask again. If the view is held (frozen), return to the
        live view, so that the user sees the command's effect.
        """
        prediction = predict(invocation, self._state.model, self._state.live_snapshot())
        if prediction is None or not prediction.changes_cluster:
            return True
        if self.refuse_if_read_only(prediction.command.words):
            return False
        answered = None
        while self.asks_first:
            question = self._question(invocation, typed)
            if question is None or question == answered:
                break
            if self.must_conceal(invocation):
                self._app.notify(f"{PRIVATE_LINE} was not run, because it needs a confirmation", severity="warning")
                return False
            current_question = partial(self._question, invocation, typed, is_open=True)
            dialog = Confirm(question, current_question, is_repeated=answered is not None)
            if not await self._app.push_screen_wait(dialog):
                return False
            answered = dialog.question
        self._state.travel.go_live()
        return True

    def _question(self, invocation: Invocation, typed: bool, *, is_open: bool = False) -> Question | None:
        """Return the confirmation that the command needs in the cluster's present state, or None."""
        snapshot = self._state.live_snapshot()
        held = self._state.held_view
        prediction = predict(invocation, self._state.model, snapshot)
        assert prediction is not None
        return confirmation_for(
            invocation,
            prediction.effect,
            snapshot,
            verb=prediction.command.name[-1],
            undo=prediction.command.undo,
            held_at="" if held is None else clock_text(held.snapshot.now, snapshot.now, utc=self._state.utc),
            roles=prediction.roles,
            typed=typed,
            is_open=is_open,
            may_end_tasks=typed and prediction.may_ask,
            hint=self._context.hint,
        )

    def show_result(self, result: CommandResult, *, typed: bool) -> None:
        """Show an error or a short result as a notification, and a typed command's longer output as a page.

        Success is usually not announced for a key, or if a banner has appeared since the command began.
        """
        invocation, answer, began = result
        if self.must_conceal(invocation):
            self.show_concealed_outcome(has_failed=answer.exit_code != 0)
            return
        if invocation.words[:2] == RECOVERY and "\n" in answer.error:
            rows = self.wrap([*answer.error.splitlines(), *answer.lines])
            self._app.push_screen(TextPage(invocation.line, rows, ascii_only=self._state.ascii_only))
            return
        if answer.exit_code:
            self._notify(invocation, result.problem, "error")
            return
        lines = result.lines
        is_deployment = invocation.words[0] == "up" or invocation.words[:2] in DEPLOYMENTS
        is_help = "--help" in invocation.words
        if typed and len(lines) > 1 and (is_help or not is_deployment):
            self._app.push_screen(
                TextPage(invocation.line, [*lines, *answer.error.splitlines()], ascii_only=self._state.ascii_only)
            )
        elif answer.error and (typed or invocation.words[0] != "partition"):  # a partition's warnings go to a pane
            self._notify(invocation, " · ".join([*lines, *answer.error.splitlines()]), "warning")
        elif lines and (typed or is_deployment):
            banner = self._state.live_snapshot().banner
            if is_deployment or banner is None or banner.since < began:  # a new banner already shows the result
                self._notify(invocation, " · ".join(lines), "information")

    def show_concealed_outcome(self, *, has_failed: bool) -> None:
        if has_failed:
            self._app.notify(f"{PRIVATE_LINE} has failed; hide the screen and repeat it to see why", severity="error")
        else:
            self._app.notify(f"{PRIVATE_LINE} has succeeded")

    def wrap(self, lines: Sequence[str]) -> list[str]:
        """Wrap the lines to the width of a page."""
        width = max(1, self._app.size.width - FRAME)
        return [
            row
            for line in lines
            for row in textwrap.wrap(line, width, subsequent_indent="    ", break_on_hyphens=False)
        ]

    def _notify(self, invocation: Invocation, text: str, severity: SeverityLevel) -> None:
        """Show a result in a two-row notification. If the text needs more than one row, the title is left out."""
        title = invocation.line if len(text) + NOTIFICATION_PADDING <= self._app.size.width else ""
        timeout = None if severity == "information" else ERROR_SECONDS
        self._app.notify(text, severity=severity, title=title, timeout=timeout)


def _public_line(invocation: Invocation) -> str:
    """Return the command's text for a place that can outlast the hiding of the screen."""
    return f"({PRIVATE_LINE})" if invocation.is_private else invocation.line


def merge_one_word_lines(command: Sequence[str], lines: Sequence[str]) -> list[str]:
    """Return a command's output lines, with the one-word lines (names, numbers) merged into one sentence."""
    if tuple(command[:2]) == ("kv", "get") and len(command) == 3 and len(lines) == 1:
        return [f"{command[2]} is {lines[0] or 'empty'}"]
    template = next((_RESULT_TEMPLATES[word] for word in command[:2] if word in _RESULT_TEMPLATES), "")
    one_word_lines = [line for line in lines if len(line.split()) == 1]
    if not template or not one_word_lines:
        return list(lines)
    if any(word.startswith(("--format", "--help")) or word in ("-h", "help") for word in command):
        return list(lines)
    return [template.format(", ".join(one_word_lines)), *(line for line in lines if line not in one_word_lines)]
