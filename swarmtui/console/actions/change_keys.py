"""Handles the keys that change the cluster, such as K (kill), R (restart), X (partition) and - (slow motion)."""

from __future__ import annotations

from collections.abc import Callable

from swarmtui.console.actions.context import KeyContext
from swarmtui.console.actions.dispatch import CommandDispatcher
from swarmtui.console.keys.commands import Invocation, KeyTarget, NotApplicable, invocation_for
from swarmtui.console.modals.partition import Partition, Split
from swarmtui.console.model.slow_motion import slow_motion_factor
from swarmtui.objects.faults.slow_motion import step_pace

REPORT_DELAY_S = 2.0  # how long the host may still report the old speed after a `pace` command


class ChangeKeys:
    def __init__(self, context: KeyContext, dispatcher: CommandDispatcher) -> None:
        self._app = context.app
        self._screen = context.screen
        self._state = context.state
        self._dispatcher = dispatcher
        self._hint = context.hint
        self._wanted_pace = 1.0
        self._is_sending = False
        self._answered_at = 0.0  # when the last `pace` command ended

    def run_key_command(self, action: str, open_output: Callable[[KeyTarget], None]) -> None:
        if self._dispatcher.refuse_if_read_only(action):
            return
        target = self._screen.target
        if target is not None and target.kind == "node":
            self._screen.nodes.choose(target.name)
        invocation = invocation_for(action, target, self._state.live_snapshot(), self._hint)
        if isinstance(invocation, NotApplicable):
            self._app.notify(invocation.reason or self._screen.why_no_target)
            return
        self._dispatcher.submit(invocation)
        is_followed = target == self._screen.output_view.target
        task = self._state.live_snapshot().task(target.id) if target is not None and is_followed else None
        if action == "restart" and task is not None:  # a new task will replace this one, so follow the service
            open_output(KeyTarget("service", task.service))

    def open_partition_dialog(self) -> None:
        if self._dispatcher.refuse_if_read_only("partition"):
            return
        target = self._screen.target
        if target is None:
            self._app.notify(self._screen.why_no_target)
            return

        self._app.push_screen(Partition(self._state.live_snapshot(), target), self._submit_split)

    def _submit_split(self, split: Split | None) -> None:
        if split is None:
            return
        if split.offer is None:
            self._dispatcher.submit(split.partition)
        else:
            work = self._partition_and_offer(split.partition, split.offer)
            self._app.run_worker(work, group="commands", exit_on_error=False)

    async def _partition_and_offer(self, partition: Invocation, offer: Invocation) -> None:
        """Partition the network, and then offer a write to the leader that is cut off.

        That leader would step down within an election timeout, and then refuse the write. So the timers are stopped
        until both commands have run. If the console ends meanwhile, the host starts them again.
        """
        run = self._dispatcher.run_and_wait
        before = self._state.model.assessment(self._state.now())
        if before.timers_run and not await run(Invocation(("pace", "stop"))):
            return
        if await run(partition):
            await run(offer)
        if before.timers_run:  # not through the dispatcher, which would clear the result from the screen
            answer = await self._state.backend.run(("pace", f"{before.pace:g}"))
            if answer.exit_code:
                self._app.notify(answer.error, severity="error")

    def change_slow_motion(self, steps: int) -> None:
        """Slow down by `steps`, or speed up if negative. Presses add up even before the host reports the new speed."""
        if self._dispatcher.refuse_if_read_only("pace"):
            return
        if not self._is_sending and self._state.now() - self._answered_at > REPORT_DELAY_S:
            self._wanted_pace = slow_motion_factor(self._state.model.host.report)
        before = self._wanted_pace
        self._wanted_pace = step_pace(self._wanted_pace, steps)
        if self._wanted_pace == before:
            if steps < 0:
                self._app.notify("already at full speed" + self._hint("pace.slower", "; {} slows down"))
            else:
                self._app.notify("already at the slowest pace" + self._hint("pace.faster", "; {} speeds up"))
        elif not self._is_sending:
            self._is_sending = True
            self._app.run_worker(self._send_pace_commands(), group="commands", exit_on_error=False)

    async def _send_pace_commands(self) -> None:
        """Run one `pace` command at a time, because concurrent ones can overtake each other."""
        sent = None
        try:
            while sent != self._wanted_pace:
                sent = self._wanted_pace
                await self._dispatcher.run_and_wait(Invocation(("pace", f"{sent:g}")))
        finally:
            self._is_sending = False
            self._answered_at = self._state.now()
