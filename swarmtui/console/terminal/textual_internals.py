"""Holds every use of Textual's private API, so that only this file needs checking for a new Textual release."""

import asyncio
from collections import deque
from collections.abc import Callable
from typing import Any, final

from rich.console import RenderableType
from textual import events
from textual._compositor import ChopsUpdate, CompositorUpdate
from textual._context import active_message_pump
from textual.actions import ActionParseResult
from textual.app import App
from textual.binding import Binding
from textual.drivers.linux_driver import LinuxDriver
from textual.geometry import Size
from textual.message import Message
from textual.notifications import Notification, Notify
from textual.screen import ModalScreen, Screen
from textual.strip import Strip
from textual.widget import AwaitMount, Widget
from textual.widgets import Input

from swarmtui.console.terminal.input_backlog import FrameDelay, InputBacklog, typed_character
from swarmtui.console.terminal.modifier_keys import is_modifier_alone
from swarmtui.util.window import window_size

__all__ = ["ChopsUpdate", "CompositorUpdate"]


# Both count turns of the event loop.
QUIET_TURNS = 3  # without a message; enough for a worker to start, or to receive a dialog's result
INPUT_TURNS_MAX = 200  # a widget that stays busy must not block the keyboard

# Textual's alias is a string, so this union must not be evaluated, as it would be in a callback's signature.
type Action = str | ActionParseResult


class BaseApp(App[int]):
    """An application that finishes each key or click before the next, and can change what is sent to the terminal.

    Textual passes a key through the queues of several widgets. Its effects, such as a field's binding for Enter, then
    return to the end of the application's queue, behind any later keys. This class handles those effects first.
    It draws once no more input waits. A subclass that needs to see all input overrides `intercept_input`.
    """

    def __init__(self) -> None:
        self._input_effects: deque[Message] | None = None  # what widgets have sent to the application during this input
        self._backlog = InputBacklog()
        self._frame_delay = FrameDelay(self)
        self._newest_notification: Notification | None = None
        super().__init__()

    def post_message(self, message: Message) -> bool:
        if is_modifier_alone(message):
            return False
        is_effect = isinstance(message, Notify) or isinstance(active_message_pump.get(None), Widget)
        if self._input_effects is not None and is_effect:
            self._input_effects.append(message)
            return True
        is_posted = super().post_message(message)
        if is_posted and _is_input(message):
            self._backlog.add(message)
        return is_posted

    def intercept_input(self, event: events.Event) -> bool:
        """See a key, paste or mouse event before any binding or widget does. Return True to keep it from them."""
        return False

    @final  # an override that returned early would leave its key in the backlog, to be typed with a later one
    async def on_event(self, event: events.Event) -> None:
        if not _is_input(event):
            await super().on_event(event)
        elif self._input_effects is not None:  # a key that a widget has passed on, or has simulated
            if await self._admit(event):
                await super().on_event(event)
        elif self._backlog.take(event):
            if self._backlog:
                self._frame_delay.begin()
            if not self.intercept_input(event) and await self._admit(event):
                await self._handle_input(event)
            if not self._backlog:
                self._frame_delay.end()

    async def _handle_input(self, event: events.Event) -> None:
        if isinstance(event, events.MouseMove):
            await super().on_event(event)
            return
        if isinstance(event, events.MouseUp) and self._is_on_notification(event):
            self.clear_notifications()
        if isinstance(event, events.Key) and _takes_any_text(self.focused) and (text := typed_character(event)):
            event.character = text + self._backlog.take_text()  # so the field completes or filters only once
        steps = [event]
        if isinstance(event, events.MouseScrollUp | events.MouseScrollDown):
            steps += self._backlog.take_wheel_steps(event)  # they keep their order, as they go to the same widget
        self._input_effects = deque()
        try:
            for step in steps:
                await super().on_event(step)
            await self._finish_input(self._input_effects)
        finally:
            self._input_effects = None

    async def _finish_input(self, effects: deque[Message]) -> None:
        """Handle the effects of an input, until no widget on the screen has a message left."""
        quiet_turns = 0
        for _ in range(INPUT_TURNS_MAX):
            await asyncio.sleep(0)
            await self._flush_next_callbacks()
            await self._wait_until_screen_is_mounted()
            quiet_turns = 0 if effects or self._has_busy_widgets() else quiet_turns + 1
            if quiet_turns == QUIET_TURNS:
                return
            while effects:
                await self._dispatch_message(effects.popleft())

    def _has_busy_widgets(self) -> bool:
        if not self.screen_stack:
            return False
        return any(widget.message_queue_size for widget in self.screen.walk_children(with_self=True))

    async def _wait_until_screen_is_mounted(self) -> None:
        """Textual would deliver a key before the screen has its widgets and its focus."""
        while self.screen_stack and not self.screen.is_mounted:
            await AwaitMount(self.screen, [self.screen])

    async def _admit(self, event: events.Event) -> bool:
        """Wait until the screen can take input, and return whether to handle this one."""
        await self._wait_until_screen_is_mounted()
        if not self.screen_stack or self._is_on_removed_widget(event):  # Textual would crash
            return False
        if isinstance(self._driver, LinuxDriver) and not is_in_application_mode(self._driver):
            return False  # it was typed for the program that now has the terminal
        return not isinstance(self.screen, BaseModalScreen) or self.screen.admit(event)

    def _is_on_removed_widget(self, event: events.Event) -> bool:
        """Whether the mouse is on a widget, such as a notification, that was removed since the last layout."""
        if not isinstance(event, events.MouseDown | events.MouseMove):
            return False
        return any(not widget.is_attached for widget, _ in self.screen.get_widgets_at(event.x, event.y))

    def _is_on_notification(self, event: events.MouseEvent) -> bool:
        return any(toast.region.contains(event.x, event.y) for toast in self.screen.query("Toast"))

    def on_notify(self, message: Notify) -> None:
        self._newest_notification = message.notification

    def clear_notifications(self) -> None:
        self._newest_notification = None
        super().clear_notifications()

    @property
    def has_notification(self) -> bool:
        """Whether a notification is open, even if it has not been drawn yet."""
        return self._newest_notification is not None and not self._newest_notification.has_expired

    def call_after_refresh(self, callback: Callable[..., Any], *args: Any, **kwargs: Any) -> bool:
        self._frame_delay.require_frame()  # during a delay, Textual would call back without a refresh
        return super().call_after_refresh(callback, *args, **kwargs)

    def filter_update(self, update: RenderableType) -> RenderableType:
        return update

    def _display(self, screen: Screen[Any], renderable: RenderableType | None) -> None:
        if renderable is not None:
            self._frame_delay.on_frame()
            if isinstance(screen, BaseModalScreen) and not self._batch_count:
                screen.mark_as_drawn(Message().time)  # by the clock that dates the input
            renderable = self.filter_update(renderable)
        super()._display(screen, renderable)


def _is_input(message: Message) -> bool:
    return isinstance(message, events.InputEvent | events.Paste)


def _takes_any_text(widget: Widget | None) -> bool:
    """Whether this is a field without a limit. One with a limit would refuse all letters if the last did not fit."""
    return isinstance(widget, Input) and not widget.max_length


class WindowSizeDriver(LinuxDriver):
    """Follows the window. Textual's own driver prefers COLUMNS and LINES."""

    def _get_terminal_size(self) -> tuple[int, int]:
        columns, rows = window_size()
        return columns, rows


class BaseModalScreen[T](ModalScreen[T]):
    """A modal screen that can refuse input, and skips Textual's redundant second layout for an unchanged size."""

    def mark_as_drawn(self, now: float) -> None:
        """Note that a frame is being sent to the terminal. `now` can be compared with the `time` of an event."""

    def admit(self, event: events.Event) -> bool:
        """Return whether to handle this key, paste or mouse event."""
        return True

    def _screen_resized(self, size: Size) -> None:
        if size != self._compositor.size:
            super()._screen_resized(size)


def is_in_application_mode(driver: LinuxDriver) -> bool:
    """Whether the driver has set the terminal up, and has not restored it since."""
    return driver._key_thread is not None and driver._key_thread.is_alive()


def rebind(app: App[Any], key: str, action: str) -> None:
    app._bindings.key_to_bindings[key] = [Binding(key, action, show=False, priority=True)]


def unhandled_error(app: App[Any]) -> Exception | None:
    """Return the error that ended the application, if any."""
    return app._exception


def remove_empty_toasts(screen: Screen[Any]) -> None:
    """Remove the empty rows that Textual leaves behind when a toast is cleared."""
    for rack in screen.children:
        if rack.id == "textual-toastrack":
            for holder in rack.children:
                if holder.is_mounted and not holder.children:
                    holder.remove()


def laid_out_size(screen: Screen[Any]) -> Size:
    return screen._compositor.size


def render_screen_strips(screen: Screen[Any]) -> list[Strip]:
    return screen._compositor.render_strips()


def whole_screen(app: App[Any]) -> RenderableType:
    """Render the top screen over the screens below it."""
    update = app.screen._compositor.render_update(full=True, screen_stack=app._background_screens)
    assert update is not None
    return update
