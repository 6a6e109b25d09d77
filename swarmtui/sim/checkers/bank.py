"""A bank whose accounts are keys. The simulator and the nemesis share it.

Each transfer changes two accounts in one atomic write, so every list of the accounts must have the same total, even a
stale one. A write that is applied in part changes that total, although the history of each key stays linearizable.
An empty account is deleted, so that transfers also create and delete keys.
"""

import random
from collections.abc import Iterable

from swarmtui.client.atomic_write import AtomicWrite
from swarmtui.objects.records import KeyValue
from swarmtui.raft.errors import InvariantViolation

PREFIX = "accounts-"
ACCOUNTS = tuple(f"{PREFIX}{number}" for number in range(1, 6))
OPENING_BALANCE = 100
TOTAL = OPENING_BALANCE * len(ACCOUNTS)


def opening() -> AtomicWrite:
    """Return the write that creates all accounts. It succeeds only once."""
    return AtomicWrite(dict.fromkeys(ACCOUNTS, b"%d" % OPENING_BALANCE), dict.fromkeys(ACCOUNTS, 0))


def random_transfer(accounts: Iterable[KeyValue], rng: random.Random) -> AtomicWrite:
    """Return a transfer between two accounts that fails if either has changed since this list."""
    by_key = {account.key: account for account in accounts}
    source = rng.choice(list(by_key.values()))
    target_key = rng.choice([key for key in ACCOUNTS if key != source.key])
    target = by_key.get(target_key, KeyValue(target_key, 0, 0.0, 0.0, b"0"))
    amount = min(rng.randint(1, OPENING_BALANCE), int(source.value))
    rest = int(source.value) - amount
    changes = {source.key: b"%d" % rest if rest else None, target.key: b"%d" % (int(target.value) + amount)}
    return AtomicWrite(changes, {source.key: source.version, target.key: target.version})


def check_total(accounts: Iterable[KeyValue]) -> None:
    """Raise InvariantViolation unless this list of all accounts has the bank's total."""
    balances = {account.key: int(account.value) for account in accounts}
    if sum(balances.values()) != TOTAL:
        raise InvariantViolation("transfers keep the total", total=TOTAL, balances=balances)
