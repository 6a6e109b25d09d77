"""Provides the class of all text fields. It forgets what is typed while the screen is hidden from its viewers."""

from textual.widgets import Input


class TextField(Input):
    """The application calls `before_hiding` and `before_showing`. Whoever takes the text checks `has_hidden_text`."""

    _public_text: str | None = None  # as it was when the screen was hidden; None while that is shown

    def on_mount(self) -> None:
        if getattr(self.app, "is_hidden_from_viewers", False):
            self.before_hiding()

    @property
    def has_hidden_text(self) -> bool:
        return self._public_text is not None and self.value not in ("", self._public_text)

    def before_hiding(self) -> None:
        self._forget_hidden_text()
        self._public_text = self.value

    def before_showing(self) -> None:
        self._forget_hidden_text()
        self.call_later(self._end_hiding)  # after the keys that still wait in this field's queue

    def _end_hiding(self) -> None:
        self._forget_hidden_text()
        if not getattr(self.app, "is_hidden_from_viewers", False):
            self._public_text = None

    def _forget_hidden_text(self) -> None:
        if self.has_hidden_text:
            with self.prevent(Input.Changed):
                self.value = self._public_text or ""
