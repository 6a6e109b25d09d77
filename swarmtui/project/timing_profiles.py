"""Defines the three timing profiles, which set a cluster's heartbeats and timeouts.

`fast`, the default, detects a dead node at once. `classroom` is slow enough to watch an election, and `docker` has the
timing of Docker Swarm. A cluster file can override single values.
"""

from collections.abc import Mapping

import attrs

from swarmtui.objects.manifest import RaftSettings


@attrs.frozen(kw_only=True)
class Profile:
    """A set of timeouts. With `raft.hurry`, a refused connection starts an election or marks a node Down at once."""

    raft: RaftSettings
    agent_heartbeat_s: float
    node_timeout_s: float
    restart_delay_s: float
    restart_delay_max_s: float  # limit of the backoff; 0 disables it
    restart_delay_after_death_s: float  # for a task that was lost with its node


PROFILES: Mapping[str, Profile] = {
    "fast": Profile(
        raft=RaftSettings(heartbeat_s=0.1, election_timeout_s=0.5, hurry=True),
        agent_heartbeat_s=1.0,
        node_timeout_s=3.0,
        restart_delay_s=1.0,
        restart_delay_max_s=30.0,
        restart_delay_after_death_s=0.0,
    ),
    "classroom": Profile(
        raft=RaftSettings(heartbeat_s=0.5, election_timeout_s=3.0, hurry=False),
        agent_heartbeat_s=1.0,
        node_timeout_s=3.0,
        restart_delay_s=1.0,
        restart_delay_max_s=30.0,
        restart_delay_after_death_s=0.0,
    ),
    "docker": Profile(
        raft=RaftSettings(heartbeat_s=1.0, election_timeout_s=10.0, hurry=False),
        agent_heartbeat_s=5.0,
        node_timeout_s=15.0,
        restart_delay_s=5.0,
        restart_delay_max_s=0.0,
        restart_delay_after_death_s=5.0,
    ),
}
"""The profiles by name. An actual election timeout is random, from one to two times the value here."""
