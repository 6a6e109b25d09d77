"""Hides credentials and the values of variables in records, so that the records still compare as before.

The console finds out what has happened by comparing records. An observer's records have lost their values, so two specs
may look equal, and the digests in them match neither. Here each hidden value gets a tag, as on a Docker swarm, and the
digests are made again. A tag depends on a secret of this process, so a value cannot be guessed from it.
"""

import hmac
import os
from collections.abc import Mapping
from typing import Any

import attrs

from swarmtui.objects.credentials.local import MASK
from swarmtui.objects.image_label import image_label, with_image_label
from swarmtui.objects.records import AnyRecord, Service, Task
from swarmtui.objects.specs import ServiceSpec, TaskSpec
from swarmtui.objects.updates import tasks_digest
from swarmtui.wire.node_calls import RecordsChanged
from swarmtui.wire.rights import redact
from swarmtui.wire.roles import PeerRole

TAG_LETTERS = 8
SECRET_BYTES = 32


class HiddenValues:
    def __init__(self) -> None:
        self._secret = os.urandom(SECRET_BYTES)
        self._digests: dict[str, str] = {}  # that of each hidden spec, by that of the whole one

    def hide(self, change: RecordsChanged) -> RecordsChanged:
        redacted = redact(PeerRole.OBSERVER, change).records
        return attrs.evolve(change, records=tuple(map(self._record, change.records, redacted, strict=True)))

    def _record(self, whole: AnyRecord, redacted: AnyRecord) -> AnyRecord:
        if isinstance(whole, Task) and isinstance(redacted, Task):
            return attrs.evolve(redacted, spec=self._task_spec(whole.spec, redacted.spec))
        if isinstance(whole, Service) and isinstance(redacted, Service):
            return self._service(whole, redacted)
        return redacted

    def _service(self, whole: Service, redacted: Service) -> Service:
        specs: dict[str, Any] = {
            field: self._service_spec(getattr(whole, field), getattr(redacted, field))
            for field in ("spec", "previous_spec", "file_spec")
            if getattr(whole, field) is not None
        }
        status = whole.update_status
        if status is not None:
            status = attrs.evolve(status, tasks=self._digests.get(status.tasks, status.tasks))
        return attrs.evolve(redacted, update_status=status, **specs)

    def _service_spec(self, whole: ServiceSpec, redacted: ServiceSpec) -> ServiceSpec:
        template = self._task_spec(whole.task_template, redacted.task_template)
        hidden = attrs.evolve(redacted, task_template=template, labels=self._tagged(whole.labels, redacted.labels))
        self._digests[tasks_digest(whole)] = tasks_digest(hidden)
        return hidden

    def _task_spec(self, whole: TaskSpec, redacted: TaskSpec) -> TaskSpec:
        if whole == redacted:
            return whole
        hidden: TaskSpec = self._tagged(whole, redacted)
        has_default_label = not whole.is_container and whole.container_spec.image == image_label(whole)
        return with_image_label(hidden, before=whole) if has_default_label else hidden

    def _tagged(self, whole: Any, redacted: Any) -> Any:
        """Return `redacted`, with a tag in each text that differs from its counterpart. Take nothing from `whole`."""
        if whole == redacted:
            return redacted
        if isinstance(redacted, str):
            tag = f"<hidden {hmac.digest(self._secret, repr(whole).encode(), 'sha256').hex()[:TAG_LETTERS]}>"
            is_variable = whole.startswith(f"{redacted}=")
            return f"{redacted}={tag}" if is_variable else redacted.replace(MASK, tag)
        if isinstance(redacted, Mapping):
            return {key: self._tagged(whole[key], value) for key, value in redacted.items()}
        if isinstance(redacted, tuple) and len(whole) == len(redacted):
            return tuple(map(self._tagged, whole, redacted, strict=True))
        if attrs.has(type(redacted)):
            names = (field.name for field in attrs.fields(type(redacted)))
            fields = {name: self._tagged(getattr(whole, name), getattr(redacted, name)) for name in names}
            return attrs.evolve(redacted, **fields)
        return redacted
