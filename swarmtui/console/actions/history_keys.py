"""Handles the history keys: hold (freeze) the view, move it, open a replay, set a marker and record."""

import asyncio
import os
from collections.abc import Callable, Sequence
from functools import partial
from pathlib import Path

from swarmtui.client.recording_file import RecordingError
from swarmtui.console.actions import story_choice
from swarmtui.console.actions.context import KeyContext
from swarmtui.console.explaining import Subject
from swarmtui.console.history.journals import prepend_journals
from swarmtui.console.history.travel import NoSuchMoment
from swarmtui.console.model.observations import EventSeen
from swarmtui.console.stories.catalogue import NoReplay, Replay
from swarmtui.console.stories.story import Story
from swarmtui.console.story_player import is_in_history
from swarmtui.console.terminal.screen_files import unused_paths
from swarmtui.console.view import HeldView, StepReplay

# The prompt characters.
GO_TO = "@"
MARK = "m"
RECORDING_SUFFIX = ".rec"


class HistoryKeys:
    """The history keys. Journals are read only when the view is held, because few users go back in time.

    They are read again if the timeline has since dropped its beginning.

    `prompt(sign, hint)` opens the command line; what the user enters there is passed to `handle_input`.
    """

    def __init__(
        self, context: KeyContext, prompt: Callable[[str, str], None], explain: Callable[[Sequence[Subject]], None]
    ) -> None:
        self._context = context
        self._app = context.app
        self._state = context.state
        self._prompt = prompt
        self._explain = explain
        self._needs_journals = True
        self._is_reading_journals = False
        self._waiting_move: Callable[[], None] | None = None
        self._last_typed = ""
        self._marker_moment = 0.0

    def toggle_hold(self) -> None:
        self._move_view(self._state.travel.toggle_pause)

    def step_to_event(self, direction: int) -> None:
        self._move_view(partial(self._state.travel.step_to_event, direction, self._context.screen.event_stream.filter))

    def jump_to_landmark(self, direction: int) -> None:
        self._move_view(partial(self._state.travel.jump_to_landmark, direction))

    def replay_election(self) -> None:
        self._replay("time.election", story_choice.last_election)

    def replay_selected_election(self) -> None:
        self._replay("view.election", story_choice.selected_election)

    def replay_change(self, page_entry: int = 0) -> None:
        self._replay("time.change", partial(story_choice.selection_or_last_change, page_entry=page_entry))

    def _replay(self, key_id: str, choose: Callable[[KeyContext], Replay]) -> None:
        """Open a replay in place of any that is open. From a replay's steps, the same key goes on to its tasks."""
        state = self._state
        state.drain_buffer()
        state.story_player.close()
        opened = state.step_replay
        if opened is not None and opened.key_id == key_id and opened.story is not None:
            self._move_view(partial(self._play, opened.story, state.held_view))
        else:
            self._move_view(
                partial(self._open, key_id, choose, state.held_view if opened is None else opened.returns_to)
            )

    def _open(self, key_id: str, choose: Callable[[KeyContext], Replay], returns_to: HeldView | None) -> None:
        """Raises NoReplay, or NoSuchMoment if a story needs the nodes' journals."""
        opened = self._state.step_replay
        self._state.travel.return_to(returns_to)  # the view may have been held while the journals were read
        replay = choose(self._context)
        if replay.passage is not None:
            has_opened_screen = opened.has_opened_screen if opened else not self._context.screen.facts.shows_messages
            steps = self._state.travel.timeline.steps.steps
            self._state.travel.show_step(steps[replay.passage.end])
            start = steps[replay.passage.start].key
            self._state.set_step_replay(StepReplay(key_id, start, replay.story, returns_to, has_opened_screen))
            self._context.screen.open_messages()
        elif replay.story is not None:
            self._play(replay.story, returns_to)

    def _play(self, story: Story, returns_to: HeldView | None) -> None:
        travel = self._state.travel
        if not is_in_history(story, travel) and self._is_reading_journals:
            travel.hold()
            raise NoSuchMoment("that is older than the history")
        self._state.story_player.play(travel, story, returns_to)

    def prompt_for_time(self) -> None:
        repeat_hint = f"; enter: {self._last_typed}" if self._last_typed else ""
        self._prompt(GO_TO, f"14:02:11, -30s, +2m, or text to find in events{repeat_hint}")

    def prompt_for_marker(self) -> None:
        # Place the marker at the time of this key press, not when its title is entered.
        self._marker_moment = self._state.travel.ends if self._state.held_view is None else self._state.held_view.moment
        self._prompt(MARK, "marker title")

    def handle_input(self, prompt_char: str, text: str) -> None:
        if prompt_char == MARK:
            self._state.observe(EventSeen(self._state.travel.add_marker(text, self._marker_moment)))
            self._app.notify("marker set; { and } jump between markers")
        elif text or self._last_typed:
            self._last_typed = text or self._last_typed
            self._move_view(partial(self._state.travel.go_to, self._last_typed))

    def toggle_recording(self, name: str = "") -> None:
        self._state.drain_buffer()
        try:
            if (path := self._state.recorder.path) is not None:
                self._state.recorder.stop()
                self._app.notify(f"recording saved; play it with: swarmtui replay {path}")
            else:
                (default_path,) = unused_paths(self._state.model.manifest.name, self._state.now(), (RECORDING_SUFFIX,))
                self._state.recorder.start(Path(os.path.expanduser(name)) if name else default_path, self._state.now())
                marker_hint = self._context.hint("time.marker", "{} sets a marker, ")
                stop_hint = self._context.hint("time.record", "{} stops recording") or ":record stops recording"
                self._app.notify(f"recording to {self._state.recorder.path}; {marker_hint}{stop_hint}")
        except RecordingError as error:
            self._app.notify(str(error), severity="error")
        self._context.paint()

    def _move_view(self, move: Callable[[], None]) -> None:
        """Call `move`. If its moment is not in the timeline yet, call it again once the journals have been read."""
        self._state.drain_buffer()
        self._waiting_move = None
        self._needs_journals |= self._state.travel.timeline.has_dropped_chunks
        if self._may_read_journals and self._needs_journals and not self._is_reading_journals:
            self._is_reading_journals = True
            self._app.run_worker(self._read_journals(), group="journals")
        try:
            move()
        except NoReplay as error:
            if error.subject is None:
                self._app.notify(str(error))
            else:
                self._explain([error.subject])
        except NoSuchMoment as error:
            self._waiting_move = move if self._is_reading_journals else None
            self._app.notify("reading the nodes' journals …" if self._is_reading_journals else str(error))
        else:
            self._app.clear_notifications()  # notifications would cover the banner of the moment shown
        self._context.paint()

    @property
    def _may_read_journals(self) -> bool:
        """Whether the view is about to leave the present or the Raft screen's steps, which need no journals."""
        held = self._state.held_view
        return held is None or held.step_key is not None

    async def _read_journals(self) -> None:
        journals = await self._state.backend.fetch_journals()
        for _ in prepend_journals(self._state.travel.timeline, self._state.model.manifest, journals, self._state.now()):
            await asyncio.sleep(0.001)  # let Textual handle keys between the batches
        self._is_reading_journals = False
        self._needs_journals = not journals  # retry next time if the host did not respond
        if self._waiting_move is not None and self._state.held_view is not None:
            self._move_view(self._waiting_move)
