"""The one object that everything outside a node uses: a cluster, and what one asks of it by name."""

from __future__ import annotations

from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from pathlib import Path
from typing import TYPE_CHECKING

import trio

from swarmtui.client.discovery import read_manifest
from swarmtui.client.errors import NoCluster
from swarmtui.client.events import merged_events
from swarmtui.client.kv import Keys
from swarmtui.client.nodes import Nodes
from swarmtui.client.replicated_state import ReplicatedState
from swarmtui.client.secrets import Values
from swarmtui.client.services import Services
from swarmtui.client.tasks import Tasks
from swarmtui.datadir.certificates import credentials_of
from swarmtui.objects.events import Event
from swarmtui.objects.manifest import Manifest
from swarmtui.objects.records import Config, Secret
from swarmtui.wire.calls import PeerRole
from swarmtui.wire.certificates import Credentials, NotCertified

if TYPE_CHECKING:
    from swarmtui.storage.backup import Saved


@asynccontextmanager
async def connect_to(path: Path, role: str = "", *, prefers_socket: bool = False) -> AsyncIterator[Cluster]:
    """`connect`, where this `.swarmtui/` was found already. `prefers_socket`: see `wire.admin_socket`."""
    manifest = read_manifest(path)
    role = role or _default_role(path)
    try:
        credentials = credentials_of(path, role)
    except (OSError, NotCertified) as error:
        reason = (error.strerror if isinstance(error, OSError) else None) or error
        raise NoCluster(f"{path} has no certificate for {role} that can be read: {reason}") from None
    credentials.prefers_socket = prefers_socket
    failure: Exception | None = None
    async with trio.open_nursery() as nursery:
        try:
            yield Cluster(path, manifest, credentials, nursery)
        except Exception as error:
            failure = error  # raised outside of the nursery, which would wrap it
        nursery.cancel_scope.cancel()
    if failure is not None:
        raise failure


def _default_role(path: Path) -> str:
    """A task's own directory holds the certificate for tasks and no other."""
    admin, task = str(PeerRole.ADMIN), str(PeerRole.TASK)
    return task if (path / f"{task}.pem").exists() and not (path / f"{admin}.pem").exists() else admin


class Cluster(ReplicatedState):
    """One cluster. Made by `connect`; every method may be called by any number of tasks at once."""

    def __init__(self, directory: Path, manifest: Manifest, credentials: Credentials, nursery: trio.Nursery) -> None:
        super().__init__(directory, manifest, credentials, nursery)
        self.kv = Keys(self)
        self.services = Services(self)
        self.nodes = Nodes(self)
        self.tasks = Tasks(self)
        self.secrets = Values(self, Secret)
        self.configs = Values(self, Config)

    def events(
        self, *, since: float | None = None, until: float | None = None, follow: bool = True
    ) -> AsyncIterator[Event]:
        """Events of all nodes and the host in order of time; `since` is seconds since the epoch (None: from now on when
        following, else all that is held). They end at `until`, at once if that is past. Raises NoCluster when the cluster has
        been deleted."""
        return merged_events(self, since, until, follow)

    async def save_backup(
        self,
        path: Path | str,
        *,
        node: str = "",
        replace: bool = False,
        stale: bool = False,
        with_secrets: bool = False,
    ) -> Saved:
        """All of the state at a linearizable index, in a new file that only its owner can read; `swarmtui up --restore`
        makes a new cluster of it. `stale`: without asking a quorum, from the most advanced manager that answers.
        `with_secrets`: with the key that decrypts them. Raises NoQuorum, NoLeader, Refused, NotReached."""
        from swarmtui.client.backup import save_backup  # what a `status` need not wait for

        return await save_backup(self, Path(path), node=node, replace=replace, stale=stale, with_secrets=with_secrets)
