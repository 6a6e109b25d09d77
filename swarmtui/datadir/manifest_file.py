"""Reads and writes `cluster.json`: the cluster's initial settings and its local nodes.

A module of its own, and a light one: everything outside a node begins by reading this file, and a format that is newer than
this version must be refused by each of them alike. Every node holds a copy, as it was told, so a file that was lost is no
cluster lost: the next start of the host writes it again.
"""

from __future__ import annotations

import json
from collections import Counter
from contextlib import suppress
from pathlib import Path

import attrs

from swarmtui.datadir.layout import Layout
from swarmtui.objects.codec import MalformedObject, decode_json, plain
from swarmtui.objects.manifest import MANIFEST_FORMAT, Manifest, NodeBirth


class UnreadableCluster(Exception):
    """A directory that is no cluster's, or one of another version's format. One sentence with what to do."""


def holds_manifest(directory: Path) -> bool:
    """`cluster.json` is in this `.swarmtui/`, or can be written again. Raises PermissionError."""
    layout = Layout(directory)
    return layout.manifest.is_file() or any(layout.nodes.glob("*/node.json"))


def read_manifest(directory: Path) -> Manifest:
    """The manifest of the cluster in this `.swarmtui/`; if the file is lost or damaged, as the nodes know it. Raises
    UnreadableCluster."""
    path = Layout(directory).manifest
    try:
        return _decoded(path)
    except FileNotFoundError:
        why = f"{directory} is not a cluster directory: it has no {path.name}; move it away and create a cluster with swarmtui up"
    except OSError as error:
        raise UnreadableCluster(f"{path} cannot be read: {error.strerror or error}") from None
    except MalformedObject as error:
        why = f"{path} cannot be read: {error}; restore it from a copy"
    known = _known_to_nodes(directory)
    if known is None:
        raise UnreadableCluster(why)
    return known


def encode_manifest(manifest: Manifest) -> bytes:
    """With the format, which the codec leaves out as it does every default: an older version is to refuse the directory."""
    return (json.dumps({**plain(manifest), "format": MANIFEST_FORMAT}, indent=2, ensure_ascii=False) + "\n").encode()


def _decoded(path: Path) -> Manifest:
    """Raises OSError, MalformedObject, and UnreadableCluster for a newer format, which may look like anything."""
    text = path.read_bytes()
    with suppress(ValueError, AttributeError):
        found = json.loads(text).get("format", MANIFEST_FORMAT)
        if isinstance(found, int) and found > MANIFEST_FORMAT:
            raise UnreadableCluster(
                f"{path} has format {found}, this version reads {MANIFEST_FORMAT}; upgrade swarmtui"
            )
    return decode_json(text, Manifest)


def _known_to_nodes(directory: Path) -> Manifest | None:
    """What the nodes here were told of the cluster, and each of itself. None if there is none that can be read."""
    births = []
    for path in sorted(Layout(directory).nodes.glob("*/node.json")):
        try:
            birth = decode_json(path.read_bytes(), NodeBirth)
        except (OSError, MalformedObject):
            continue  # its start will say so
        own = birth.manifest.node(birth.node_id)
        if own is not None and own.name == path.parent.name:  # else another one's, or half made
            births.append((birth.manifest, own))
    if not births:
        return None
    most, _ = Counter(manifest.id for manifest, _ in births).most_common(1)[0]
    births = [birth for birth in births if birth[0].id == most]
    known = attrs.evolve(births[0][0], nodes=(), home="")  # where it lay then, and may have left
    for _, own in births:
        known = known.with_node(own)
    return known
