"""Lists the texts of records that stay readable on the disk. Every other text is encrypted (`sealed_specs`).

A field belongs here only if users put no password into it, or if the cluster cannot run without it when its key is
lost. Numbers, flags and enums are always open, except in a task's program. So are the keys of mappings.
"""

from collections.abc import Mapping

from swarmtui.objects import records, specs

OWN_LABELS = ("swarmtui.", "com.docker.stack.")  # they say whose object it is, and must be readable without the key


def _names(text: str) -> frozenset[str]:
    return frozenset(text.split())


OPEN_FIELDS: Mapping[type, frozenset[str]] = frozendict(
    {
        # What a task uses, so that its data, secrets and configs are still protected from removal.
        specs.ContainerSpec: _names("image"),
        specs.Mount: _names("source target driver"),
        specs.FileReference: _names("name target id key"),
        # What the leader needs to schedule tasks, and the host to publish ports.
        specs.ServiceSpec: _names("name"),
        specs.Placement: _names("constraints preferences"),
        specs.ReplicatedJobMode: _names("schedule timezone"),
        specs.GlobalJobMode: _names("schedule timezone"),
        specs.PortConfig: _names("protocol address"),
        specs.Dependency: _names("service"),
        # IDs, names and the cluster's own words.
        records.Service: _names(
            "id skipped_dependencies image_id previous_image_id unused_image_id container_token volumes_token"
        ),
        records.Move: _names("task_id node_id"),
        records.JobStatus: _names("planned_for"),
        records.Task: _names(
            "id service_id service_name node_id first_failure node_hint image_id container_token volumes_token"
        ),
        records.TaskStatus: _names("message image_id container_id health cause awaited_ports"),
        records.Config: _names("id name sealed"),
        records.Secret: _names("id name data fingerprint"),  # The client has encrypted `data`.
        # `cluster.json` has the nodes and the settings too, because they are needed before there is a leader.
        records.Cluster: _names("id name profile"),
        records.Node: _names("id"),
        specs.NodeSpec: _names("name labels"),
        records.NodeDescription: _names("hostname os architecture engine_version limits_by engine_labels"),
        records.NodeStatus: _names("message address"),
        # Applications' keys, values and locks, whose writes the leader passes on as they are.
        records.KeyValue: _names("id value lease"),
        records.Lease: _names("id holder"),
    }
)
