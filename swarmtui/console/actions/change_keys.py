"""Handles the keys that change the cluster, such as K (kill), R (restart), X (partition) and - (slow motion)."""

from collections.abc import Callable

from swarmtui.console.actions.colour_keys import ColourKeys
from swarmtui.console.actions.context import KeyContext
from swarmtui.console.actions.dispatch import CommandDispatcher
from swarmtui.console.keys.commands import Invocation, KeyTarget, NotApplicable, invocation_for, slow_motion_advice
from swarmtui.console.modals.partition import Partition, Split
from swarmtui.console.model.slow_motion import slow_motion_factor
from swarmtui.objects.faults.slow_motion import PACE_MAX, step_pace

REPORT_DELAY_S = 2.0  # how long the host may still report the old speed after a `pace` command


class ChangeKeys:
    """With `opens_messages`, the first slow motion opens the Raft screen."""

    def __init__(
        self, context: KeyContext, dispatcher: CommandDispatcher, colour_keys: ColourKeys, *, opens_messages: bool
    ) -> None:
        self._colour_keys = colour_keys
        self._opens_messages = opens_messages
        self._app = context.app
        self._screen = context.screen
        self._state = context.state
        self._dispatcher = dispatcher
        self._hint = context.hint
        self._wanted_pace = 1.0
        self._chosen_pace = 1.0  # at which stopped timers start again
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
        if action == "heal":
            self._dispatcher.submit(invocation, on_success=self._mention_stopped_timers)
            return
        self._dispatcher.submit(invocation)
        is_followed = target == self._screen.output_view.target
        task = self._state.live_snapshot().task(target.id) if target is not None and is_followed else None
        if action == "restart" and task is not None:  # a new task will replace this one, so follow the service
            open_output(KeyTarget("service", task.service))

    def _mention_stopped_timers(self) -> None:
        """Without heartbeats nothing is repaired, so healing would seem to have failed."""
        snapshot = self._state.live_snapshot()
        if snapshot.are_timers_stopped:
            self._app.notify(slow_motion_advice(snapshot, self._hint))

    def open_partition_dialog(self) -> None:
        if self._dispatcher.refuse_if_read_only("partition"):
            return
        target = self._screen.target
        if target is None:
            self._app.notify(self._screen.why_no_target)
            return

        # An exercise asks no questions, because they would give its answer away. So would this dialog's predictions.
        dialog = Partition(self._state.live_snapshot(), target, predicts=self._dispatcher.asks_first)
        self._app.push_screen(dialog, self._submit_split)

    def _submit_split(self, split: Split | None) -> None:
        if split is None:
            return
        if split.leader_to_write_to:
            self._colour_keys.partition_and_write(split.partition, split.leader_to_write_to)
        else:
            self._dispatcher.submit(split.partition)

    def change_slow_motion(self, steps: int) -> None:
        """Slow down by `steps`, or speed up if negative. Presses add up even before the host reports the new speed."""
        if self._dispatcher.refuse_if_read_only("pace"):
            return
        if steps > 0:
            self._open_messages_once()
        if not self._is_sending and self._state.now() - self._answered_at > REPORT_DELAY_S:
            self._wanted_pace = slow_motion_factor(self._state.model.host.report)
        before = self._wanted_pace
        if steps < 0 and before == PACE_MAX and self._state.live_snapshot().are_timers_stopped:
            self._wanted_pace = min(self._chosen_pace, step_pace(before, steps))
        else:
            self._wanted_pace = self._chosen_pace = step_pace(before, steps)
        if self._wanted_pace == before:
            if steps < 0:
                self._app.notify("already at full speed" + self._hint("pace.slower", "; {} slows down"))
            else:
                self._app.notify("already at the slowest pace" + self._hint("pace.faster", "; {} speeds up"))
        elif not self._is_sending:
            self._is_sending = True
            self._app.run_worker(self._send_pace_commands(), group="commands", exit_on_error=False)

    def _open_messages_once(self) -> None:
        facts = self._screen.facts
        if self._opens_messages and facts.shows_raft_layout and facts.can_show_messages:
            self._opens_messages = False
            self._state.story_player.close()
            self._screen.open_messages()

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
