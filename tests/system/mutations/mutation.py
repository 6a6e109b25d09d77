"""A planted bug: one replacement of source text, and the tests of which at least one must fail."""

import attrs


@attrs.frozen(kw_only=True)
class Mutation:
    """`old` occurs exactly once in `file`. `rule` describes the safety rule that the bug breaks."""

    name: str
    rule: str
    file: str
    old: str
    new: str
    tests: tuple[str, ...]
