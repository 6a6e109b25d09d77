"""The rules of `kv.write`, without I/O: the operations of its transaction, and what their refusal means.

The store stops at the first operation that fails. Its result has that operation's verdict and expected version, but no
field for its key. If several keys fit, the caller must read them to find out which one has changed.
"""

from collections.abc import Mapping

from msgspec import Struct

from swarmtui.client.arguments import as_bytes, as_text, as_version, wrong_type
from swarmtui.client.errors import Conflict, Refused
from swarmtui.objects.lock_keys import LOCK_PREFIX
from swarmtui.objects.operations import TRANSACTION_BYTES_MAX, Operation, Put, Remove, Require, Verdict
from swarmtui.objects.records import KeyValue


class AtomicWrite(Struct, frozen=True):
    """Changes to keys, where None deletes, and the versions that keys must have, where 0 means absent."""

    changes: Mapping[str, bytes | None]
    expected: Mapping[str, int]

    @classmethod
    def from_arguments(cls, changes: object, expected: object) -> AtomicWrite:
        """Check and copy the arguments of `kv.write`. Raises TypeError or Refused."""
        return cls(_checked_changes(changes), _checked_versions(expected))

    def operations(self) -> list[Operation]:
        """Return the operations. Where it can, a change carries the condition on its key.

        Deletions without a version come last. A repeated write then fails on its conditions, and not on a key that its
        first attempt has deleted.
        """
        operations: list[Operation] = [
            Require(KeyValue.TABLE, key, version or None)
            for key, version in self.expected.items()
            if self._needs_own_condition(key)
        ]
        for key, value in self.changes.items():
            if value is not None:
                operations.append(Put(key, value, self.expected.get(key)))
            elif self.expected.get(key):
                operations.append(Remove(KeyValue.TABLE, key, self.expected[key]))
        return operations + [Remove(KeyValue.TABLE, key) for key in self.deletions_without_version()]

    def _needs_own_condition(self, key: str) -> bool:
        """Whether the key is only compared, or must be absent for its deletion, which `Remove` cannot express."""
        return key not in self.changes or (self.changes[key] is None and not self.expected[key])

    def deletions_without_version(self) -> list[str]:
        """Return the deleted keys that no condition requires to exist."""
        return [key for key, value in self.changes.items() if value is None and not self.expected.get(key)]

    def possible_causes(self, refusal: Refused) -> list[str]:
        """Return the keys whose operation can fail with this refusal. Those with a condition come first."""
        if isinstance(refusal, Conflict):
            return [key for key, version in self.expected.items() if version == refusal.expected]
        if refusal.rule == Verdict.EXISTS:
            return [key for key, version in self.expected.items() if not version and self._needs_own_condition(key)]
        if refusal.rule == Verdict.ABSENT:
            required = [key for key, version in self.expected.items() if version and self.changes.get(key) is None]
            return required + self.deletions_without_version()
        return []

    def error_among(self, refusal: Refused, versions: Mapping[str, int | None]) -> Refused:
        """Return the error for a refusal, given the versions of those of its possible causes that are known."""
        for key, found in versions.items():
            if error := self._error_at(refusal, key, found):
                return error
        # The cause could not be read, or has been created or deleted again since. The store's own text names it.
        if refusal.rule == Verdict.EXISTS:
            return Conflict(0, None, str(refusal))
        if refusal.rule == Verdict.ABSENT and self.possible_causes(refusal) and not self.deletions_without_version():
            return Conflict(None, 0, str(refusal))
        return refusal

    def has_two_meanings(self, refusal: Refused) -> bool:
        """Whether only a read can tell a failed condition from a key to delete that does not exist."""
        deletions = set(self.deletions_without_version())
        has_condition = not deletions.issuperset(self.possible_causes(refusal))
        return refusal.rule == Verdict.ABSENT and bool(deletions) and has_condition

    def _error_at(self, refusal: Refused, key: str, found: int | None) -> Refused | None:
        """Return the error for a possible cause that is at version `found`, or None if that version is no obstacle."""
        expected = self.expected.get(key)
        if expected is not None and expected != found:
            return Conflict(expected, found, describe_conflict(key, expected, found), key=key)
        if refusal.rule == Verdict.ABSENT and found == 0 and key in self.deletions_without_version():
            return no_such_key(key)
        return None


def no_such_key(key: str) -> Refused:
    return Refused(Verdict.ABSENT.value, f"no such key: {key}")


def found_version(refusal: Refused) -> int | None:
    """Return the version of the key at which the store has stopped, or None if it only says that the key exists."""
    if isinstance(refusal, Conflict):
        return refusal.found
    return 0 if refusal.rule == Verdict.ABSENT else None


def describe_conflict(key: str, expected: int | None, found: int | None) -> str:
    if not expected:
        return f"key {key} already exists"
    if not found:
        return f"key {key} does not exist, expected version {expected}"
    return f"key {key} is at version {found}, expected {expected}"


def _checked_changes(changes: object) -> dict[str, bytes | None]:
    if not isinstance(changes, Mapping):
        raise wrong_type("changes", "a mapping of keys to values", changes)
    if not changes:
        raise Refused("invalid", "a write must change at least one key")
    checked = {}
    for key, value in changes.items():
        if as_text("key", key).startswith(LOCK_PREFIX):
            raise Refused("invalid", f"cannot change key {key}: a write can only compare the keys under {LOCK_PREFIX}")
        checked[key] = None if value is None else as_bytes(value)
    # The leader checks the exact size, but a much larger write would not fit into a message.
    size = sum(len(value) for value in checked.values() if value)
    if size > TRANSACTION_BYTES_MAX:
        raise Refused("invalid", f"a write can be at most {TRANSACTION_BYTES_MAX} bytes, but its values have {size}")
    return checked


def _checked_versions(expected: object) -> dict[str, int]:
    if expected is None:
        return {}
    if not isinstance(expected, Mapping):
        raise wrong_type("expected", "a mapping of keys to versions", expected)
    checked = {}
    for key, given in expected.items():
        version = as_version(f"expected[{key!r}]", given)
        if version < 0:
            raise Refused("invalid", f"invalid version {version} for key {key}: expected 0 (absent) or higher")
        checked[as_text("key", key)] = version
    return checked
