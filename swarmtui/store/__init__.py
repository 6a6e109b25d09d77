"""The replicated state machine. Managers that apply the same log have the same store.

`Store` has one table per kind of object. `apply` changes it: it takes a log entry and returns one Result per
transaction. `restore` and `adopt` replace its contents with a snapshot. `get`, `all`, `tasks`, `keys` and `watch`
read it.

Invariants:

- `apply` is deterministic. IDs, timestamps and random values come from the entry. Two stores that applied the same
  entries have the same `digest`.
- A malformed or refused transaction produces a Result and changes no object.
- An object's `version` is the index of the entry that last wrote it. Two transactions in one entry therefore cannot
  write the same object: `batching` separates them, and `apply` refuses the second.
- A request with a session and serial number is applied once, however often it appears in the log (`sessions`).
- Objects are immutable, so readers, watchers and snapshots share them without copying.
- Limits (`validation`) are checked when proposing, never when applying, so that versions with different limits
  cannot diverge.

Other modules:

    tables                 records and indexes; `shards` and `ordered` let the key table scale to a million
    transaction_rules      the rules of each operation
    watch, history         the change stream; the recent changes that it can start from
    snapshot               serialization
    describe, differences  text for display
    no_effects             why a transaction changed nothing, for display
    ended_locks            which lock a removed lease was for, for display

The store never blocks, sends, logs or locks. It belongs to one event loop; other threads may only read a `Frozen` copy.
"""

from swarmtui.store.snapshot import Frozen, MalformedSnapshot
from swarmtui.store.store import OutOfOrder, Store
from swarmtui.store.watch import Change, Resync, Watch

__all__ = ["Change", "Frozen", "MalformedSnapshot", "OutOfOrder", "Resync", "Store", "Watch"]
