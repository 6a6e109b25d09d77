"""Reads and writes `cluster.json`: the cluster's initial settings and its local nodes.

Every command and the host start by reading this file, so this module has few imports. Each node holds a copy of the
manifest, from which a lost file is rebuilt at the host's next start.
"""

import json
from collections import Counter
from contextlib import suppress
from pathlib import Path

import attrs

from swarmtui.datadir.layout import Layout
from swarmtui.objects.encoding.codec import MalformedObject, decode_json, plain
from swarmtui.objects.manifest import MANIFEST_FORMAT, Manifest, NodeBirth
from swarmtui.util import file_status


class UnreadableCluster(Exception):
    """The directory holds no readable cluster, or one with a newer format. The message says what to do."""


def has_manifest(directory: Path) -> bool:
    """Whether this `.swarmtui/` has a `cluster.json`, or nodes to rebuild it from. Raises PermissionError."""
    layout = Layout(directory)
    return file_status.is_file(layout.manifest) or any(layout.nodes.glob("*/node.json"))


def read_manifest(directory: Path) -> Manifest:
    """Read the manifest in a `.swarmtui/`, falling back on the nodes' copies. Raises UnreadableCluster."""
    path = Layout(directory).manifest
    try:
        return _read_file(path)
    except FileNotFoundError:
        advice = "move it away and create a cluster with swarmtui up"
        problem = f"{directory} is not a cluster directory: it has no {path.name}; {advice}"
    except OSError as error:
        raise UnreadableCluster(f"{path} cannot be read: {error.strerror or error}") from error
    except MalformedObject as error:
        problem = f"{path} cannot be read: {error}; restore it from a copy"
    rebuilt = _rebuild_from_nodes(directory)
    if rebuilt is None:
        raise UnreadableCluster(problem)
    return rebuilt


def encode_manifest(manifest: Manifest) -> bytes:
    """Encode the manifest. Its format number is always included, because older versions must see it."""
    return (json.dumps({**plain(manifest), "format": MANIFEST_FORMAT}, indent=2, ensure_ascii=False) + "\n").encode()


def _read_file(path: Path) -> Manifest:
    """Read a manifest file. Raises OSError, MalformedObject, or UnreadableCluster for a newer format."""
    text = path.read_bytes()
    with suppress(ValueError, AttributeError):
        file_format = json.loads(text).get("format", MANIFEST_FORMAT)
        if isinstance(file_format, int) and file_format > MANIFEST_FORMAT:
            raise UnreadableCluster(
                f"{path} has format {file_format}, this version reads {MANIFEST_FORMAT}; upgrade swarmtui"
            )
    return decode_json(text, Manifest)


def _rebuild_from_nodes(directory: Path) -> Manifest | None:
    """Rebuild the manifest from the nodes' `node.json` files, or return None if none is readable."""
    births = []
    for path in sorted(Layout(directory).nodes.glob("*/node.json")):
        try:
            birth = decode_json(path.read_bytes(), NodeBirth)
        except OSError, MalformedObject:
            continue  # the node reports its unreadable file when it starts
        node = birth.manifest.node(birth.node_id)
        if node is not None and node.name == path.parent.name:  # skip a misplaced or half-created node directory
            births.append((birth.manifest, node))
    if not births:
        return None
    majority_id, _ = Counter(manifest.id for manifest, _ in births).most_common(1)[0]
    births = [birth for birth in births if birth[0].id == majority_id]
    rebuilt = attrs.evolve(births[0][0], nodes=(), home="")  # the recorded path may be out of date
    for _, node in births:
        rebuilt = rebuilt.with_node(node)
    return rebuilt
