"""`up --timing`: override the file's timings with a profile. The cluster remembers the profile for later runs."""

import attrs

from swarmtui.commands.framework.errors import CommandFailed
from swarmtui.objects.manifest import Manifest
from swarmtui.project.cluster_file import ClusterFile
from swarmtui.project.timing_profiles import PROFILES


def fixed_settings_advice(is_second_file: bool, options: str = "") -> str:
    """Say how to get a cluster with other fixed settings. `options` is appended to the suggested `up`."""
    rule = "settings are fixed when a cluster is created"
    if is_second_file:
        return f"{rule}, and another file created this one, so use another directory"
    return f"{rule}; to recreate it, which deletes its data: swarmtui down --volumes && swarmtui up" + options


def with_timing_profile(
    file: ClusterFile | None, profile: str, existing: Manifest | None, is_second_file: bool
) -> ClusterFile | None:
    """Apply the profile to the file. Raises CommandFailed if the cluster exists with another profile."""
    if existing is not None and profile not in ("", existing.profile):
        advice = fixed_settings_advice(is_second_file, f" --timing {profile}")
        advice += "; to slow down the running cluster: swarmtui pace 5"
        raise CommandFailed(f"{existing.name} uses the timing profile {existing.profile}; {advice}")
    name = profile if existing is None else existing.raft.timing  # an existing cluster remembers its --timing
    if file is None or name not in PROFILES:
        return file
    times = attrs.asdict(PROFILES[name], recurse=False)
    raft_times = times.pop("raft")
    raft = attrs.evolve(
        file.raft,
        timing=name,
        heartbeat_s=raft_times.heartbeat_s,
        election_timeout_s=raft_times.election_timeout_s,
        hurry=raft_times.hurry,
    )
    return attrs.evolve(file, profile=name, raft=raft, **times)
