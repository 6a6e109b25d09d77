"""A node's durable state: the Raft log, snapshots and the directory's identity.

The `log` is a sequence of segment files (`segments`), which are zero-filled on creation and never reused. A segment
contains `frames`. Each frame holds the `records` of one `write_many` call (hard state, truncation and entries) under
one checksum.

Guarantees:

- When `write` returns, the data survives power loss. `DiskFailure` is fatal, because the kernel may drop dirty pages
  after a failed fsync. Only `DiskRefuses` (no file descriptor, space or permission) may be retried.
- Only the last frame can be unsynced. Recovery truncates it if it is *torn*: one of its 512-byte sectors is still all
  zeros. A complete frame never has such a sector (see `frames`). Any other checksum mismatch raises `DamagedLog`,
  because a manager with a damaged log must not vote.
- Checksums are chained and seeded with the node ID and segment number, so misplaced frames are detected.
- Recovery does not trust the page cache. It syncs a frame left there by a killed process, and ignores one whose sync
  failed.
- Newer formats are refused with an error that names both versions.

Other modules:

    snapshots, backup  snapshot files, and the whole state in one file
    sending            which outdated snapshots are kept, because they are being sent
    directory          the directory's identity and lock; directory_age detects a restored older copy
    recovery           makes one manager the only voter after permanent quorum loss
    salvage            does the same from what is readable of a damaged log
    journal            recent events
    secrets_key        the key that encrypts secrets and sealed parts
    deletion, errors   removal of obsolete files, and the exceptions

This code is synchronous and runs on one thread at a time (`worker`), except that another thread may read and write
snapshots. All I/O that votes and acknowledgements depend on goes through `files`, so that `sim.simulated_files` can
inject faults.
"""
