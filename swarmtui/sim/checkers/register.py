"""The sequential model of one `kv` key, used to check linearizability.

A version is the log index of a write, so it only increases, even across a deletion. The version of a write with an
unknown outcome stays unknown until a later response reveals it.
"""

import attrs

from swarmtui.sim.checkers.history import Operation, OperationEnding, OperationKind


@attrs.frozen
class KeyRegister:
    """The state of one key.

    `version` is 0 if the key does not exist, and None if it is unknown. `floor` is a lower bound on the version of the
    key's last change.
    """

    version: int | None = 0
    value: bytes | None = None
    floor: int = 0

    def __str__(self) -> str:
        if self.version == 0:
            return "no such key"
        version_text = "an unknown version" if self.version is None else f"version {self.version}"
        return f"{version_text} = {self.value!r}"


def apply_operation(register: KeyRegister, operation: Operation) -> KeyRegister | None:
    """Return the register after the operation, or None if the operation's response is impossible in this state."""
    if operation.kind is OperationKind.GET:
        at_version = _register_at_version(register, operation.version)
        return at_version if at_version is not None and at_version.value == operation.value else None
    if operation.ending is OperationEnding.ABSENT:
        return register if register.version == 0 else None
    if operation.ending is OperationEnding.CONFLICT:
        at_version = _register_at_version(register, operation.version)
        return None if at_version is None or at_version.version == operation.expected else at_version
    return _apply_write(register, operation)


def _apply_write(register: KeyRegister, operation: Operation) -> KeyRegister | None:
    """Return the register after a write that succeeded or may have, or None if it is impossible in this state."""
    if operation.expected is not None:
        at_version = _register_at_version(register, operation.expected)
        if at_version is None:
            return None
        register = at_version
    if operation.kind is OperationKind.DELETE and register.version == 0:
        return None
    version = operation.version
    if version is not None and version <= register.floor:
        return None
    floor = register.floor + 1 if version is None else version
    if operation.kind is OperationKind.DELETE:
        return KeyRegister(0, None, floor)
    return KeyRegister(version, operation.value, floor)


def _register_at_version(register: KeyRegister, version: int | None) -> KeyRegister | None:
    """Return the register at `version`, or None if it cannot have that version. A `version` of None always fits."""
    if version is None or version == register.version:
        return register
    # If the register's version is unknown, any version from its floor on is possible, and is known from now on.
    if register.version is None and version >= register.floor > 0 and version != 0:
        return KeyRegister(version, register.value, version)
    return None


def why_impossible(register: KeyRegister, operation: Operation) -> str:
    """Explain why `apply_operation` rejects the operation."""
    if operation.kind is OperationKind.GET:
        return f"the key is at {register}"
    if operation.ending is OperationEnding.ABSENT:
        return f"the key exists, at {register}"
    if operation.ending is OperationEnding.CONFLICT:
        if operation.version == operation.expected:
            return "it reported a conflict with the version that it expected"
        return f"it found version {operation.version}, the key is at {register}"
    if operation.expected is not None and _register_at_version(register, operation.expected) is None:
        return f"it expected version {operation.expected}, the key is at {register}"
    if operation.kind is OperationKind.DELETE and register.version == 0:
        return "there is nothing to delete"
    return f"its version {operation.version} is not above {register.floor}"
