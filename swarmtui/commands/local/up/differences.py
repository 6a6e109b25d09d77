"""Describes the differences between a file and its cluster that `up` does not apply: fixed settings and nodes."""

from collections.abc import Mapping, Sequence
from typing import Any

import attrs

from swarmtui.commands.workspace.loading.timing import fixed_settings_advice
from swarmtui.objects.manifest import Manifest, NodeEntry, RaftSettings
from swarmtui.objects.records import Node
from swarmtui.objects.states import Availability, NodeRole
from swarmtui.project.cluster_file import ClusterFile, NodeDefinition


def describe_setting_differences(file: ClusterFile, manifest: Manifest, is_second_file: bool) -> list[str]:
    """Return an error message if the file changes settings that are fixed when a cluster is created."""
    fixed_settings = (
        ("name", file.name, manifest.name),
        ("profile", file.profile, manifest.profile),
        # The tuning settings may differ, so the cluster's are put in their place before the comparison.
        ("raft", attrs.evolve(file.raft, **_tuning(manifest.raft)), manifest.raft),
        ("agent_heartbeat", file.agent_heartbeat_s, manifest.agent_heartbeat_s),
        ("node_timeout", file.node_timeout_s, manifest.node_timeout_s),
        ("restart_delay", file.restart_delay_s, manifest.restart_delay_s),
        ("restart_delay_after_death", file.restart_delay_after_death_s, manifest.restart_delay_after_death_s),
        ("task_ports", file.task_ports, manifest.task_ports),
    )
    differing_keys = [key for key, file_value, cluster_value in fixed_settings if file_value != cluster_value]
    return _describe_different(differing_keys, fixed_settings_advice(is_second_file))


def describe_tuning_differences(file: ClusterFile, manifest: Manifest) -> list[str]:
    """Return a note if the file changes fixed settings that affect only how quickly the cluster recovers."""
    cluster_tuning = _tuning(manifest.raft)
    differing_keys = [
        f"raft.{key}" for key, file_value in _tuning(file.raft).items() if file_value != cluster_tuning[key]
    ]
    return _describe_different(differing_keys, "the cluster keeps the settings that it was created with")


def _tuning(raft: RaftSettings) -> dict[str, Any]:
    """Return the Raft settings that affect only how quickly the cluster recovers. A difference in them is no error."""
    return {"hurry": raft.hurry, "keep_entries": raft.keep_entries}


def _describe_different(differing_keys: Sequence[str], advice: str) -> list[str]:
    if not differing_keys:
        return []
    verb = "differs" if len(differing_keys) == 1 else "differ"
    return [f"the file's {', '.join(differing_keys)} {verb} from the cluster's; {advice}"]


def describe_node_differences(file: ClusterFile, manifest: Manifest, nodes: Sequence[Node]) -> list[str]:
    """Return a note for each difference between the file's nodes and the cluster's, with the command that resolves it.

    These are not errors, because nodes are added and removed by commands, which do not update the file.
    """
    if not file.has_explicit_nodes:
        return []
    return _node_differences(file.nodes, manifest.nodes, {node.id: node for node in nodes})


def _node_differences(
    definitions: Sequence[NodeDefinition], entries: Sequence[NodeEntry], stored_nodes: Mapping[str, Node]
) -> list[str]:
    """Compare the file's `definitions` with the manifest's `entries`, and with the store's nodes, which are by ID."""
    lines = []
    by_name = {entry.name: entry for entry in entries}
    for definition in definitions:
        if definition.name not in by_name:
            command = _swarm_join_command(definition)
            lines.append(f"node {definition.name} is in the file but not in the cluster; run: {command}")
    defined_names = {definition.name for definition in definitions}
    for name in by_name:
        if name not in defined_names:
            command = f"swarmtui swarm leave {_leave_flags(by_name[name])}{name}"
            lines.append(f"node {name} is in the cluster but not in the file; run: {command}")
    for definition in definitions:
        entry = by_name.get(definition.name)
        if entry is None:
            continue
        role = stored_nodes[entry.id].spec.role if entry.id in stored_nodes else entry.role
        if definition.role is not role:
            verb = "promote" if definition.role is NodeRole.MANAGER else "demote"
            lines.append(
                f"{definition.name} is a {definition.role} in the file; run: swarmtui node {verb} {definition.name}"
            )
        if definition.address not in (None, entry.address):
            move = f"swarmtui node update --address {definition.address} {definition.name}"
            commands = f"swarmtui stop {definition.name} && {move} && swarmtui start {definition.name}"
            lines.append(f"{definition.name} has a different address in the file; run: {commands}")
        spec = stored_nodes[entry.id].spec if entry.id in stored_nodes else None
        # The file may agree with either the manifest or the store. Only a key that it writes out is compared.
        availabilities = {entry.availability, spec.availability if spec else entry.availability}
        if "availability" in definition.written and definition.availability not in availabilities:
            command = f"swarmtui node update --availability {definition.availability} {definition.name}"
            lines.append(f"{definition.name} has availability {definition.availability} in the file; run: {command}")
        labels = {**entry.labels, **(spec.labels if spec else {})}
        written_labels = {
            key: value for key, value in definition.labels.items() if f"labels.{key}" in definition.written
        }
        changed_labels = {key: value for key, value in written_labels.items() if labels.get(key) != value}
        if changed_labels:
            options = " ".join(f"--label-add {key}={value}" for key, value in changed_labels.items())
            update = f"swarmtui node update {options} {definition.name}"
            lines.append(f"{definition.name} has different labels in the file; run: {update}")
    return lines


def _leave_flags(entry: NodeEntry) -> str:
    return "--force " if entry.role is NodeRole.MANAGER else ""


def _swarm_join_command(definition: NodeDefinition) -> str:
    words = ["swarmtui swarm join", f"--role {definition.role}", f"--name {definition.name}"]
    if definition.availability is not Availability.ACTIVE:
        words.append(f"--availability {definition.availability}")
    if definition.address is not None:
        words.append(f"--address {definition.address}")
    words += [f"--label {key}={value}" for key, value in definition.labels.items()]
    return " ".join(words)
