"""Delivers a secret or config to an agent, only if a live task on that node references it."""

from pathlib import Path

from swarmtui.datadir.layout import NodeLayout
from swarmtui.datadir.user_state import key_advice
from swarmtui.objects.dispatch import ValueGiven, ValueWanted
from swarmtui.objects.records import Config, Secret, Task
from swarmtui.objects.sealed_specs import KEY_IS_LOST
from swarmtui.objects.secret_references import SECRET, references_of
from swarmtui.storage.secrets_key import KEY_FILE, Keyring
from swarmtui.store import Store


class _Unavailable(Exception):
    """The value cannot be delivered. The message becomes the task's error."""


def provide_value(store: Store, directory: Path, node_id: str, request: ValueWanted) -> ValueGiven | None:
    """Return the requested secret or config, decrypted with the cluster's key. `directory` is this manager's.

    If this store shows no live task on the node that references the value, return None, so that nothing is sent. This
    manager may be a deposed leader that does not know the task yet, and a refusal would make the task fail.
    """
    task = store.get(Task, request.task_id)
    if task is None or task.node_id != node_id or task.status.state.is_terminal:
        return None
    for kind, reference in references_of(task.spec.container_spec):
        if reference.id == request.id:
            record = store.get(Secret, request.id) if kind == SECRET else store.get(Config, request.id)
            try:
                return ValueGiven(request.session, request.id, _plaintext(record, directory))
            except _Unavailable as error:
                return ValueGiven(request.session, request.id, refused=f"{kind} {reference.name} {error}")
    return None


def _plaintext(record: Secret | Config | None, directory: Path) -> bytes:
    if record is None:
        raise _Unavailable("was removed")
    if isinstance(record, Config):
        if record.sealed:
            update = f"swarmtui config update {record.name} FILE"
            raise _Unavailable(f"{KEY_IS_LOST}; set it again with {update}, or {key_advice()}")
        return record.data
    authority = NodeLayout(directory).cluster.authority
    try:
        keyring = Keyring.read(authority)
        value = keyring.decrypt(record.id, record.data)
    except OSError as error:
        raise _Unavailable(f"cannot be decrypted: {authority / KEY_FILE}: {error.strerror or error}") from None
    if not keyring.keys:
        raise _Unavailable(f"cannot be decrypted: {authority / KEY_FILE} is gone; run: swarmtui down && swarmtui up")
    if value is None:
        raise _Unavailable(f"{KEY_IS_LOST}; set it again with: swarmtui secret update {record.name} FILE")
    return value
