"""Gives a service's next tasks new containers, or new anonymous volumes, although its spec is unchanged.

A restart reuses a Compose service's stopped container, and every task reuses its slot's anonymous volumes. That holds
only while the two tokens in the service's record, which each task copies, stay the same (`datadir.markers.recreate`).
A renewal therefore writes new tokens.

They are written in the same transaction that replaces the tasks. If they were written before it, and the command were
then refused or interrupted, a later restart would unexpectedly lose the container's files.
"""

from collections.abc import Iterable

import attrs
from msgspec import Struct

from swarmtui.objects.identifiers import new_id
from swarmtui.objects.records import Service


class Renewal(Struct, frozen=True):
    """One command's request to renew the named services. By default it renews nothing."""

    names: frozenset[str] = frozenset()
    token: str = ""
    with_volumes: bool = False

    @classmethod
    def of(cls, names: Iterable[str], *, with_volumes: bool = False) -> Renewal:
        return cls(frozenset(names), new_id(), with_volumes)

    def apply(self, service: Service) -> Service:
        """Return the service with the new tokens. Use this only if its tasks have ended or are being replaced."""
        if service.name not in self.names or not service.spec.task_template.is_container:
            return service
        volumes_token = self.token if self.with_volumes else service.volumes_token
        return attrs.evolve(service, container_token=self.token, volumes_token=volumes_token)


NO_RENEWAL = Renewal()
