"""The result of a command whose output was captured."""

import attrs


@attrs.frozen
class Answer:
    """A command's exit code, output lines and error message.

    If `question` is set, nothing was changed and the user must confirm the command first. `key_version` is the version
    of the key that `kv get` has read, which its lines lack.
    """

    exit_code: int
    lines: tuple[str, ...] = ()
    error: str = ""
    question: str = ""
    key_version: int = attrs.field(default=0, eq=False)
