"""A command as the user has typed it, for advice that repeats it with further options."""

from collections.abc import Sequence

from msgspec import Struct

lazy from swarmtui.commands.framework.typed_words import hide_secrets, shell_line


class TypedCommand(Struct, frozen=True):
    name: str
    words: tuple[str, ...] = ()  # after the name
    global_words: tuple[str, ...] = ()  # before it

    def with_options(self, global_options: Sequence[str] = (), options: Sequence[str] = ()) -> str:
        """Return a line for a shell, which hides the values that may be secret."""
        words = ["swarmtui", *self.global_words, *global_options, self.name, *options, *self.words]
        return shell_line(hide_secrets(words))
