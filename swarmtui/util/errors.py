"""The base classes of the errors that are reported to the user as a message instead of a traceback."""

_ADVICE_MARK = ";\t"


class ErrorWithAdvice(Exception):
    """An error whose message is its `problem` followed by its `advice`, which a caller may replace with its own."""

    def __init__(self, problem: str = "", *, advice: str = "") -> None:
        super().__init__(f"{problem}; {advice}" if advice else problem)
        self.problem = problem
        self.advice = advice

    def to_line(self) -> str:
        """Return the message as a line of a log, from which another process gets both parts with `from_line`."""
        return f"{self.problem}{_ADVICE_MARK}{self.advice}" if self.advice else self.problem

    @staticmethod
    def from_line(line: str) -> ErrorWithAdvice:
        problem, _, advice = line.partition(_ADVICE_MARK)
        return ErrorWithAdvice(problem, advice=advice)


class ExpectedError(ErrorWithAdvice):
    """A foreseen failure. Its message is meant for the user, and the CLI exits with its `exit_code`."""

    exit_code = 1
    is_temporary = False  # nothing was changed, and the same request may succeed later
    is_uncertain = False  # the request may have taken effect

    @property
    def is_refusal(self) -> bool:
        """Whether nothing was changed, and repeating the request would not help."""
        return not (self.is_temporary or self.is_uncertain)
