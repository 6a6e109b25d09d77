"""Says what a key under `locks/` stands for. `client.locks.claim` has the rules by which clients write these keys."""

from msgspec import Struct

from swarmtui.objects.operations import LEASE_HOLDER_LENGTH_MAX

LOCK_PREFIX = "locks/"


class LockKey(Struct, frozen=True):
    """The key with which `client` holds or awaits `lock`."""

    lock: str
    client: str
    lease: str
    is_waiting: bool


def short_holder(holder: bytes) -> str:
    """Return the value of a lock's key as a name for its lease and for messages."""
    text = holder.decode(errors="replace")
    return text if len(text) <= LEASE_HOLDER_LENGTH_MAX else text[: LEASE_HOLDER_LENGTH_MAX - 1] + "…"


def as_lock_key(key: str, value: bytes, lease: str) -> LockKey | None:
    """Return what the key says about a lock, or None if it is not a holder's or a waiter's."""
    if not lease or not key.startswith(LOCK_PREFIX):
        return None
    lock, _, waiter = key.removeprefix(LOCK_PREFIX).partition("/")
    return LockKey(lock, short_holder(value), lease, is_waiting=bool(waiter))
