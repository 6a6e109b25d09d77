"""Seals the state that a cluster of 0.21.0 or earlier sends for a backup, which is the first step of an upgrade."""

from collections.abc import Iterable

from swarmtui.storage.backup import BackupWriter
from swarmtui.storage.sealer import Sealer
from swarmtui.storage.secrets_key import Keyring
from swarmtui.store.snapshot import MalformedSnapshot, read_snapshot


def put_sealed(writer: BackupWriter, chunks: Iterable[bytes], keyring: Keyring) -> None:
    """Write the whole state to the backup. Raises ValueError if it is malformed, and BackupRefused."""
    try:
        state = read_snapshot(chunks)
    except MalformedSnapshot as error:
        raise ValueError(str(error)) from None
    for chunk in state.sealed_chunks(Sealer(keyring).seal):
        writer.put(chunk)
