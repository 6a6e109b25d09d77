"""Records `kv` requests and responses for the `linearizability` checker.

All times come from one global clock. An operation with an unknown outcome has no end: it may take effect at any time
after it began, or never. Refused operations are left out, so reading a refused value shows up as a violation.
"""

import enum
import math

import attrs

NEVER = math.inf
TEXT_BYTES_MAX = 24  # longer values are shortened when printed


class OperationKind(enum.StrEnum):
    GET = "get"
    PUT = "put"
    CAS = "cas"
    DELETE = "delete"


class OperationEnding(enum.StrEnum):
    DONE = "done"
    CONFLICT = "conflict"  # the key was not at the expected version
    ABSENT = "absent"  # there was no key to delete
    UNKNOWN = "unknown"


@attrs.frozen(kw_only=True)
class Operation:
    """One request of a client, and its response.

    `value` is the value written or read (None: no such key). `expected` is the version that a cas or delete requires
    (0: the key must not exist). `version` is the version in the response: the one written, read or conflicting. It is 0
    for a missing key, and None if the client received no version.
    """

    client: str
    key: str
    kind: OperationKind
    began: float
    ended: float = NEVER
    ending: OperationEnding = OperationEnding.UNKNOWN
    value: bytes | None = None
    expected: int | None = None
    version: int | None = None

    @property
    def may_have_written(self) -> bool:
        """Whether the operation changed the key, or may have."""
        return self.kind is not OperationKind.GET and self.ending in (OperationEnding.DONE, OperationEnding.UNKNOWN)

    @property
    def has_unknown_outcome(self) -> bool:
        return self.ending is OperationEnding.UNKNOWN

    def __str__(self) -> str:
        words = [f"{self.client} {self.kind} {self.key}"]
        if self.expected is not None:
            words.append(f"expected {self.expected}")
        if self.kind in (OperationKind.PUT, OperationKind.CAS):
            words.append(_format_value(self.value))
        words.append(f"-> {self._response_text()}")
        end = "..." if self.ended == NEVER else f"{self.ended:.6f}"
        return f"[{self.began:.6f} {end}] " + " ".join(words)

    def _response_text(self) -> str:
        version = "" if self.version is None else f" {self.version}"
        if self.kind is OperationKind.GET and self.ending is OperationEnding.DONE:
            return "no such key" if self.value is None else f"version{version} {_format_value(self.value)}"
        if self.ending is OperationEnding.CONFLICT:
            return f"conflict, found{version}"
        if version:
            return f"{self.ending}, version{version}"
        return str(self.ending)


def _format_value(value: bytes | None) -> str:
    if value is None:
        return "nothing"
    shown = value[:TEXT_BYTES_MAX].decode("ascii", "backslashreplace")
    return shown if len(value) <= TEXT_BYTES_MAX else f"{shown}... ({len(value)} bytes)"
