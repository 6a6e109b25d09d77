"""Tracks the nodes in `cluster.json` and their links as nodes join, leave and change address."""

import os
from functools import partial
from pathlib import Path

import trio

from swarmtui.client.discovery import read_manifest
from swarmtui.client.errors import NoCluster
from swarmtui.client.routing.links import Link
from swarmtui.datadir.layout import Layout
from swarmtui.objects.manifest import Manifest, NodeEntry
from swarmtui.wire.certificates import Credentials

POLL_INTERVAL_S = 0.1  # between checks of the file


class Roster:
    """The current nodes and their links. If another cluster's manifest replaces the file, it is ignored."""

    def __init__(self, directory: Path, manifest: Manifest, credentials: Credentials, nursery: trio.Nursery) -> None:
        self._file = Layout(directory).manifest
        self._manifest = manifest
        self._credentials = credentials
        self._nursery = nursery
        self._entries: dict[str, NodeEntry] = {}  # keyed by both name and ID, because every write looks one up
        self._links: dict[str, Link] = {}  # keyed by node ID
        self._build_index()
        self._loaded_stamp = self._file_stamp()
        self._checked_at = float("-inf")  # check on first use, in case the file changed while connecting

    @property
    def manifest(self) -> Manifest:
        self._refresh_if_due()
        return self._manifest

    @property
    def is_deleted(self) -> bool:
        """Whether the directory is gone or now belongs to another cluster."""
        if not self._file.parent.exists():
            return True
        try:
            return read_manifest(self._file.parent).id != self._manifest.id
        except NoCluster:
            return False  # the host rewrites a missing manifest

    def entry(self, name_or_id: str) -> NodeEntry | None:
        self._refresh_if_due()
        return self._entries.get(name_or_id)

    def link(self, node_id: str) -> Link:
        """Return the link to a node, which must be in the manifest."""
        link = self._links.get(node_id)
        if link is None:
            entry = self._manifest.node(node_id)
            assert entry is not None
            address = partial(self._address, node_id, entry.address)
            link = self._links[node_id] = Link(entry.name, node_id, address, self._credentials, self._nursery)
        return link

    def _address(self, node_id: str, fallback: str) -> str:
        entry = self._manifest.node(node_id)
        return entry.address if entry is not None else fallback

    def _build_index(self) -> None:
        nodes = self._manifest.nodes
        self._entries = {node.id: node for node in nodes} | {node.name: node for node in nodes}

    def _file_stamp(self) -> tuple[int, int]:
        """Return the file's inode and modification time, to detect that it was replaced."""
        try:
            stat = os.stat(self._file)
        except OSError:
            return (0, 0)
        return (stat.st_ino, stat.st_mtime_ns)

    def _refresh_if_due(self) -> None:
        now = trio.current_time()
        if now >= self._checked_at + POLL_INTERVAL_S:
            self._checked_at = now
            self._refresh()

    def _refresh(self) -> None:
        stamp = self._file_stamp()
        if stamp == self._loaded_stamp:
            return
        try:
            manifest = read_manifest(self._file.parent)
        except NoCluster:
            return  # the directory is being deleted; keep the last manifest
        self._loaded_stamp = stamp
        if manifest.id == self._manifest.id:
            self._manifest = manifest
            self._build_index()
            node_ids = {node.id for node in manifest.nodes}
            self._links = {id: link for id, link in self._links.items() if id in node_ids}
