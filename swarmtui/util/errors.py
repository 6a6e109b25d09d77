"""The base class of the errors that are reported to the user as a message instead of a traceback."""


class ExpectedError(Exception):
    """A foreseen failure. Its message is meant for the user, and the CLI exits with its `exit_code`."""

    exit_code = 1
