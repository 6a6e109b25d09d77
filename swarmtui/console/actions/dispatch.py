"""Runs every command, from a key or typed: asks for confirmation if needed, echoes it and shows the result."""

from __future__ import annotations

from swarmtui.console.actions.answers import sentences
from swarmtui.console.actions.programs import run_behind, run_on_terminal, swarmtui_argv
from swarmtui.console.cluster_app import ClusterApp
from swarmtui.console.keys.commands import Order, Question, question_for
from swarmtui.console.modals.confirm import Confirm
from swarmtui.console.modals.text import TextPage
from swarmtui.interpreter.answer import Answer
from swarmtui.util.durations import clock_text

ON_TERMINAL = ("exec", "run", "attach")
# These end seconds later, when a page would take the keys from whatever the user does by then.
DEPLOYMENTS = tuple(("service", verb) for verb in ("create", "update", "rollback", "scale"))
# The first words of the commands that write through the leader, unless they only read.
THROUGH_LEADER = ("kv", "service", "secret", "config", "stack", "node", "swarm", "drain", "activate")
WAITING_SECONDS = 3600.0  # the answer replaces the notice
ERROR_SECONDS = 10.0
ANSWER_EDGES = 3  # cells
LAST_LINES = 3  # of what a command printed, where it failed without a word


class OrderDispatch:
    """Carries out orders for one application."""

    def __init__(self, app: ClusterApp) -> None:
        self._app = app

    def carry_out(self, order: Order, *, typed: bool = False) -> None:
        """Ask if it must be asked, show the command line, run it, and say how it ended."""
        if order.words[0] == "up" and "--watch" in order.words:
            self._app.notify("up --watch keeps running: run it in another terminal")
        elif order not in self._app.under_way:  # else the key was pressed twice
            self._app.under_way.add(order)
            self._app.run_worker(self._carry_out(order, typed), group="orders", exit_on_error=False)

    async def complete(self, order: Order) -> None:
        """Like `carry_out`, for a worker that waits until the command has ended."""
        self._app.under_way.add(order)
        await self._carry_out(order, typed=False)

    async def _carry_out(self, order: Order, typed: bool) -> None:
        from swarmtui.interpreter.captured_run import refusal_of_other_cluster  # imported after the first frame

        try:
            if refused := refusal_of_other_cluster(order.words, self._app.directory):
                self._tell(order, refused, typed, self._app.now())
                return
            if not await self._may_be_done(order):
                return
            self._app.clear_notifications()
            self._app.echo(order.line)
            began = self._app.now()
            waits = self._waits_for_leader(order)
            if waits:
                self._app.notify("waiting for a leader…", title=order.line, timeout=WAITING_SECONDS)
            answer = await self._run(order, typed)
            if waits:
                self._app.clear_notifications()
        except Exception as error:  # a defect must neither end the console nor go unnoticed
            answer = Answer(1, error=f"internal error: {type(error).__name__}: {error}; try it in a shell")
            began = self._app.now()
        finally:
            self._app.under_way.discard(order)
        self._tell(order, answer, typed, began)

    def _waits_for_leader(self, order: Order) -> bool:
        from swarmtui.console.actions.risk import judge  # imported after the first frame

        picture = self._app.live_picture()
        if order.words[0] not in THROUGH_LEADER or (picture.leadership.name and picture.quorum.held):
            return False
        judged = judge(order, self._app.model, picture)
        return judged is not None and judged.changes

    async def _run(self, order: Order, typed: bool) -> Answer:
        """What needs the terminal is a process of its own, and so is `up`, whose builds would write on it."""
        app, (verb, *rest) = self._app, order.words
        if app.directory is not None and verb == "up":
            return await run_behind(swarmtui_argv(app.directory, ("up", "--detach", *rest)))
        if app.directory is not None and verb in ON_TERMINAL:
            title = f"$ {order.line}" + ("" if typed else "    (exit returns to the console)")
            return await run_on_terminal(app, title, swarmtui_argv(app.directory, order.words), {}, waits=typed)
        return await app.backend.run(order.words)

    def is_read_only(self, what: str) -> bool:
        """Whether this certificate may only look; then it is said."""
        if self._app.watch_only:
            self._app.notify(f"read-only: {what} changes the cluster; open the console without --watch")
        return self._app.watch_only

    async def _may_be_done(self, order: Order) -> bool:
        """Whether no question is needed, or the user has said yes. Who thinks it over may answer another question than the one that
        it is by then, and is asked again. A view that is held goes on: it would show what was there before."""
        from swarmtui.console.actions.risk import judge  # no frame waits for the arithmetic of commands

        app, answered = self._app, None
        while True:
            picture = app.live_picture()
            judged = judge(order, app.model, picture)
            if judged is None or not judged.changes:
                return True
            if self.is_read_only(judged.command.words):
                return False
            question: Question | None = question_for(
                order,
                judged.effect,
                picture,
                verb=judged.command.name[-1],
                undo=judged.command.undo,
                held_at=clock_text(app.held.picture.now, utc=app.utc) if app.held is not None else "",
            )
            if question is None or question == answered:
                app.travel.held = None
                return True
            if not await app.push_screen_wait(Confirm(question)):
                return False
            answered = question

    def _tell(self, order: Order, answer: Answer, typed: bool, began: float) -> None:
        app = self._app
        failed = answer.exit_code != 0
        app.echo(order.line, "bad" if failed else "good")
        if failed:
            text = answer.error or "\n".join(answer.lines[-LAST_LINES:]) or f"exit code {answer.exit_code}"
            self._say(order, text, "error")
            return
        lines = sentences(order.words, answer.lines)
        is_deployment = order.words[0] == "up" or order.words[:2] in DEPLOYMENTS
        is_help = "--help" in order.words
        if typed and len(lines) > 1 and (is_help or not is_deployment):
            app.push_screen(TextPage(order.line, [*lines, *answer.error.splitlines()], ascii_only=app.speaks_ascii))
        elif answer.error and (typed or order.words[0] != "partition"):  # What happened shows what it misses
            self._say(order, " · ".join([*lines, *answer.error.splitlines()]), "warning")
        elif lines and (typed or is_deployment):
            banner = app.live_picture().banner
            if is_deployment or banner is None or banner.since < began:  # else the banner tells what came of it
                self._say(order, " · ".join(lines), "information")

    def _say(self, order: Order, text: str, severity: str) -> None:
        """An answer has two rows: a long one gets that of the command line too, which is echoed elsewhere."""
        title = order.line if len(text) + ANSWER_EDGES <= self._app.size.width else ""
        self._app.notify(
            text, severity=severity, title=title, timeout=None if severity == "information" else ERROR_SECONDS
        )
