"""Runs the console on a live Docker swarm."""

from typing import Any

from swarmtui.console.actions.context import KeyContext
from swarmtui.console.actions.dispatch import CommandDispatcher, CommandResult
from swarmtui.console.app import ConsoleApp
from swarmtui.console.clock import Clock
from swarmtui.console.keys.commands import Invocation, KeyTarget, Question
from swarmtui.console.live.swarm_link import SwarmLink
from swarmtui.console.modals.confirm import Confirm
from swarmtui.console.model.swarm_assessment import swarm_manifest
from swarmtui.docker_swarm.errors import ReadOnly
from swarmtui.interpreter.answer import Answer
from swarmtui.program import command

ON_TERMINAL = ("exec", "run")
OUTPUT_DELAY_S = 0.4  # how long the cursor must stay on a service before its output is opened
SHOWN_SERVICES_INTERVAL_S = 0.5


class SwarmDispatcher(CommandDispatcher):
    """Runs commands through the swarm link. `exec` and `run` need the terminal, so each gets a process."""

    def __init__(self, context: KeyContext, link: SwarmLink) -> None:
        super().__init__(context)
        self._link = link

    def refuse_if_read_only(self, action_name: str) -> bool:
        try:
            self._link.swarm.require_write_access()
        except ReadOnly as error:
            self._app.notify(str(error))
            return True
        return False

    async def _confirm_and_run(self, invocation: Invocation, typed: bool) -> CommandResult | None:
        swarm = self._link.swarm
        began = self._state.now()
        options = f"--docker {swarm.name} --write" if swarm.write else f"--docker {swarm.name}"
        shown = Invocation(invocation.words, f"{options} {invocation.line.partition(' ')[2]}")
        self._app.clear_notifications()
        self._context.echo(shown.line, "echo")
        with self._running(shown):
            answer = await self._run(shown, typed)
        while answer.question:  # confirm again if the swarm has changed in the meantime
            held = ["The view is paused; this acts on the current swarm."] if self._state.held_view else []
            lines = (*held, *answer.question.splitlines())
            question = Question(f"Change the swarm at {swarm.context}?", "change it", lines, "", shown)
            if not await self._app.push_screen_wait(Confirm(question)):
                self._context.echo("", "echo")
                return None
            self._state.travel.go_live()
            with self._running(shown):
                answer = await self._link.run(invocation.words, answer.question)
        return CommandResult(shown, answer, began)

    async def _run(self, invocation: Invocation, typed: bool) -> Answer:
        if invocation.words[0] not in ON_TERMINAL:
            return await self._link.run(invocation.words)
        swarm = self._link.swarm
        try:
            swarm.require_write_access()
        except ReadOnly as error:
            return Answer(error.exit_code, error=str(error))
        argv = command("swarmtui", "--docker", swarm.name, "--write", *invocation.words)
        return await self._run_on_terminal(invocation, argv, typed)


class SwarmApp(ConsoleApp):
    """The console on a live swarm. How a swarm is displayed is decided in the model, so that replays match."""

    def __init__(self, link: SwarmLink, **options: Any) -> None:
        self._link = link
        swarm = link.swarm
        self._selected: KeyTarget | None = None
        self._open_output_at: float | None = None
        options.setdefault("now", Clock(swarm.now).now)  # it is compared with Docker's timestamps
        super().__init__(swarm_manifest(swarm.name, swarm.cluster_id), link, watch=not swarm.write, **options)

    def make_dispatcher(self, context: KeyContext) -> CommandDispatcher:
        return SwarmDispatcher(context, self._link)

    def on_mount(self) -> None:
        self.set_interval(SHOWN_SERVICES_INTERVAL_S, self._measure_shown_services)

    def _measure_shown_services(self) -> None:
        screen = self.main_screen
        self._link.measure_services(screen.service_list.shown_services | screen.task_list.shown_services)

    def choose_default_output(self) -> None:
        """Follow only the selected service's output, because each service needs its own connection."""
        screen = self.main_screen
        if (service := screen.service_list.chosen()) is None:
            return
        target = KeyTarget("service", service.name, service.id)
        if target != self._selected:
            self._selected = target
            self._open_output_at = self.state.now() + OUTPUT_DELAY_S
            self._link.poller.watch_services([service.id])
        if self._open_output_at is not None and self.state.now() >= self._open_output_at and screen.output_view.display:
            self._open_output_at = None
            if target != self.state.output_follower.target:
                self.open_output(target)

    def show_output(self, target: KeyTarget | None, *more: KeyTarget) -> None:
        self.choose_default_output()
        self._open_output_at = None  # the user's choice stays until another service is selected
        super().show_output(target, *more)
