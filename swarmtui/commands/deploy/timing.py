"""`up --timing`: a profile's timings in place of the file's. The cluster remembers it, so later `up`s need not repeat it."""

from __future__ import annotations

import attrs

from swarmtui.commands.framework.errors import CommandFailed
from swarmtui.objects.manifest import Manifest
from swarmtui.project.cluster_file import ClusterFile
from swarmtui.project.timing_profiles import PROFILES

ANEW = "settings are fixed when a cluster is created; to recreate it, which deletes its data: swarmtui down --volumes && swarmtui up"


def with_timing(file: ClusterFile | None, asked: str, existing: Manifest | None) -> ClusterFile | None:
    """Raises CommandFailed if the cluster exists with another profile."""
    if existing is not None and asked not in ("", existing.profile):
        raise CommandFailed(
            f"{existing.name} has the timing {existing.profile}; {ANEW} --timing {asked}; to slow it down as it runs: swarmtui pace 5"
        )
    name = asked if existing is None else existing.raft.timing
    if file is None or name not in PROFILES:
        return file
    times = attrs.asdict(PROFILES[name], recurse=False)
    of_raft = times.pop("raft")
    raft = attrs.evolve(
        file.raft,
        timing=name,
        heartbeat_s=of_raft.heartbeat_s,
        election_timeout_s=of_raft.election_timeout_s,
        hurry=of_raft.hurry,
    )
    return attrs.evolve(file, profile=name, raft=raft, **times)
