"""Defines what a running command uses besides its arguments.

Only a function that needs several of these fields takes a `Context`. One that needs a single field takes that field.
"""

import time
from collections.abc import Callable
from typing import TYPE_CHECKING, Protocol

import attrs

from swarmtui.commands.framework.errors import CommandFailed
from swarmtui.commands.framework.output import Output
from swarmtui.commands.framework.place import Place
from swarmtui.commands.framework.request_log import RequestLog

if TYPE_CHECKING:
    from swarmtui.client.cluster import Cluster
    from swarmtui.client.status import ClusterStatus
    from swarmtui.commands.framework.machine_api import Machine
    from swarmtui.docker_swarm.client import DockerSwarm
    from swarmtui.wire.node_calls import Consistency, Records


class StateReader(Protocol):
    """The reads that work on both a local cluster and a Docker swarm."""

    async def records(self, *tables: str, consistency: Consistency, service_id: str, node_id: str) -> Records: ...
    async def status(self) -> ClusterStatus: ...


class FollowUp:
    """An action that the CLI runs after the command returns. The subclasses are in `follow_ups`."""


@attrs.define(kw_only=True)
class Context:
    """Everything that a running command uses besides its arguments."""

    out: Output
    place: Place
    machine: Machine
    connected_cluster: Cluster | None = None  # set if the command needs a cluster
    connected_swarm: DockerSwarm | None = None  # set instead when --docker is given
    swarm_reader: StateReader | None = None  # reads `connected_swarm` as if it were a local cluster
    follow_up: FollowUp | None = None  # a command sets this, for example to open the console afterwards
    interrupted: str = ""  # the message to print if the user presses Ctrl-C now; a command updates it as it goes
    confirm: Callable[[str], bool] | None = None  # prompts the user; None when not interactive
    ask: Callable[[str], str] | None = None  # reads a line after a question; None without a shell's terminal
    prints_cells: bool = False  # a listing is printed as a table, so its rows need no more than their cells
    stays_connected: bool = False  # the caller stays connected after the command, as the console does
    is_behind_console: bool = False  # the console has the terminal, so no program may write to it
    wall: Callable[[], float] = time.time  # the wall clock, in seconds since the epoch
    request_log: RequestLog = attrs.field(factory=RequestLog)

    @property
    def cluster(self) -> Cluster:
        if self.connected_cluster is None:
            raise CommandFailed("this command needs a running cluster; start one with: swarmtui up")
        return self.connected_cluster

    @property
    def state(self) -> StateReader:
        """The reader for code that works on both a local cluster and a Docker swarm."""
        return self.swarm_reader or self.cluster

    @property
    def swarm(self) -> DockerSwarm:
        assert self.connected_swarm is not None
        return self.connected_swarm
