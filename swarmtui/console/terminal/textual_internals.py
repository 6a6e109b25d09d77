"""Holds every use of Textual's private API, so that only this file needs checking for a new Textual release."""

from __future__ import annotations

from typing import Any, TypeVar

from rich.console import RenderableType
from textual import events
from textual._compositor import ChopsUpdate, CompositorUpdate
from textual.app import App
from textual.binding import Binding
from textual.drivers.linux_driver import LinuxDriver
from textual.geometry import Size
from textual.screen import ModalScreen, Screen
from textual.strip import Strip

from swarmtui.util.window import window_size

__all__ = ["ChopsUpdate", "CompositorUpdate"]

T = TypeVar("T")


class BaseApp(App[int]):
    """An application that holds input back while a screen opens, and can change what is sent to the terminal."""

    async def on_event(self, event: events.Event) -> None:
        # Textual would deliver a key before the screen has its widgets and its focus.
        if isinstance(event, events.InputEvent | events.Paste):
            while self.screen_stack and not self.screen.is_mounted:
                await self.screen._mounted_event.wait()
            if not self.screen_stack or self._is_on_removed_widget(event):  # Textual would crash
                return
        await super().on_event(event)

    def _is_on_removed_widget(self, event: events.Event) -> bool:
        """Whether the mouse is on a widget, such as a notification, that was removed since the last layout."""
        if not isinstance(event, events.MouseDown | events.MouseMove):
            return False
        return any(not widget.is_attached for widget, _ in self.screen.get_widgets_at(event.x, event.y))

    def filter_update(self, update: RenderableType) -> RenderableType:
        return update

    def _display(self, screen: Screen[Any], renderable: RenderableType | None) -> None:
        super()._display(screen, None if renderable is None else self.filter_update(renderable))


class WindowSizeDriver(LinuxDriver):
    """Follows the window. Textual's own driver prefers COLUMNS and LINES."""

    def _get_terminal_size(self) -> tuple[int, int]:
        columns, rows = window_size()
        return columns, rows


class SteadyModalScreen(ModalScreen[T]):
    """A modal screen that skips Textual's redundant second layout for an unchanged size."""

    def _screen_resized(self, size: Size) -> None:
        if size != self._compositor.size:
            super()._screen_resized(size)


def is_in_application_mode(driver: LinuxDriver) -> bool:
    """Whether the driver has set the terminal up, and has not restored it since."""
    return driver._key_thread is not None and driver._key_thread.is_alive()


def rebind(app: App[Any], key: str, action: str) -> None:
    app._bindings.key_to_bindings[key] = [Binding(key, action, show=False, priority=True)]


def has_notifications(app: App[Any]) -> bool:
    return bool(app._notifications)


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
