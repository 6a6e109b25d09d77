"""Switches themes while the console runs. Files are reloaded each time, so edits appear immediately; the last
choice is remembered for the next time.
"""

from __future__ import annotations

from collections.abc import Callable
from contextlib import suppress
from pathlib import Path

import platformdirs
from textual.app import App
from textual.theme import Theme

from swarmtui.console.theming import DEFAULT_THEME, Themes, has_256_colours, in_256_colours, load_themes


class ThemeSwitcher:
    """The themes that there are, for one application. A broken file is said, and the theme in use stays. `echo` shows what
    was chosen."""

    def __init__(self, app: App[int], echo: Callable[[str], None]) -> None:
        self._app = app
        self._echo = echo
        self._themes = Themes((), ())

    @property
    def names(self) -> tuple[str, ...]:
        return self._themes.names

    def open(self) -> None:
        """Apply what was chosen last, else the default, before the style sheet is read: changed later, it would be read a
        second time and every widget be styled anew."""
        app = self._app
        self._themes = load_themes()
        for theme in self._themes.themes:
            self._register(theme)
        for name in (_remembered(), DEFAULT_THEME):
            if name in self._themes.names:
                app.set_reactive(App.theme, name)  # without watchers: there are none yet
                app.set_class(app.current_theme.dark, "-dark-mode", update=False)
                app.set_class(not app.current_theme.dark, "-light-mode", update=False)
                app.stylesheet.set_variables(app.get_css_variables())
                return

    def next(self) -> None:
        """The theme after the present one."""
        self._read()
        names = self._themes.names
        if names:
            after = names.index(self._app.theme) + 1 if self._app.theme in names else 0
            self._apply(names[after % len(names)])

    def use(self, name: str) -> None:
        """The theme of this name, or say which there are."""
        self._read()
        if name in self._themes.names:
            self._apply(name)
        else:
            self._app.notify(f"unknown theme {name!r}; available: {', '.join(self._themes.names)}", severity="warning")

    def _register(self, theme: Theme) -> None:
        self._app.register_theme(in_256_colours(theme) if has_256_colours(self._app) else theme)

    def _read(self) -> None:
        self._themes = load_themes()
        self.warn_of_bad_files()

    def warn_of_bad_files(self) -> None:
        """Say which files could not be used."""
        if self._themes.problems:
            self._app.notify("\n".join(self._themes.problems), severity="warning", title="Ignored theme")

    def _apply(self, name: str) -> None:
        self._register(next(theme for theme in self._themes.themes if theme.name == name))
        if self._app.theme == name:
            self._app.refresh_css(animate=False)
        self._app.theme = name
        self._echo(f"theme {name}")
        _remember(name)


def _choice() -> Path:
    return platformdirs.user_state_path("swarmtui") / "theme"


def _remembered() -> str:
    try:
        return _choice().read_text(encoding="utf-8").strip()
    except (OSError, UnicodeDecodeError):
        return ""


def _remember(name: str) -> None:
    with suppress(OSError):  # a choice that cannot be kept still holds now
        _choice().parent.mkdir(parents=True, exist_ok=True, mode=0o700)
        _choice().write_text(f"{name}\n", encoding="utf-8")
