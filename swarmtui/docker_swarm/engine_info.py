"""Reads what an engine reports about itself and its swarm in `docker info`."""

from collections.abc import Mapping

from msgspec import Struct

from swarmtui.docker_swarm.errors import NoSwarmLeader, NotAManager, NotInSwarm, SwarmLocked
from swarmtui.docker_swarm.fields import JsonFields
from swarmtui.util.screen_text import one_line


class EngineInfo(Struct, frozen=True):
    """An engine's report. The defaults stand for an engine that has not answered yet."""

    version: str = ""
    node_id: str = ""
    is_manager: bool = False
    cluster_id: str = ""  # only a manager that has a leader reports it
    manager_hosts: Mapping[str, str] = {}  # by node ID; every node knows them, even without a leader
    manager_address: str = ""  # its own host and port, if it is among those managers
    clock_ahead_s: float = 0.0  # of this machine's clock

    @property
    def has_swarm_data(self) -> bool:
        """Whether it is proven to be a member of the Raft cluster: it acts as a manager, and a leader has listed it.

        Its state proves nothing, because a machine whose join is unfinished and a restarted manager are both pending.
        """
        return self.is_manager and self.node_id in self.manager_hosts


def read_engine_info(info: JsonFields, asked_at: float, answered_at: float, assumed_ahead_s: float) -> EngineInfo:
    """Convert /info. The times are by this machine's clock, and `assumed_ahead_s` is the last `clock_ahead_s`."""
    swarm = info["Swarm"]
    managers = swarm.object_list("RemoteManagers")
    addresses = {manager.text("NodeID"): manager.text("Addr") for manager in managers}
    node_id = swarm.text("NodeID")
    return EngineInfo(
        version=info.text("ServerVersion"),
        node_id=node_id,
        # Docker does not always clear ControlAvailable when the manager stops, but it does clear the ID.
        is_manager=bool(node_id) and swarm.get("ControlAvailable", False),
        cluster_id=swarm["Cluster"].text("ID"),
        manager_hosts={node_id: address.rpartition(":")[0] for node_id, address in addresses.items()},
        manager_address=addresses.get(node_id, ""),
        clock_ahead_s=_clock_ahead_s(info.time("SystemTime"), asked_at, answered_at, assumed_ahead_s),
    )


def _clock_ahead_s(engine_time: float, asked_at: float, answered_at: float, assumed_s: float) -> float:
    """Correct the assumed difference between the clocks only as far as the response proves it wrong.

    The engine read its clock at some moment during the request, which can take 20 s without a leader.
    """
    if not engine_time:
        return assumed_s
    least_s = engine_time - answered_at
    most_s = engine_time - asked_at
    return min(max(assumed_s, least_s), most_s)


def are_in_different_swarms(first: EngineInfo, second: EngineInfo) -> bool:
    """Whether the engines report different swarm IDs or, if one has no ID, have no manager in common."""
    if first.cluster_id and second.cluster_id:
        return first.cluster_id != second.cluster_id
    # A node that is joining knows a manager's address before its ID.
    first_ids = first.manager_hosts.keys() - {""}
    second_ids = second.manager_hosts.keys() - {""}
    return bool(first_ids and second_ids) and first_ids.isdisjoint(second_ids)


def require_manager(name: str, info: EngineInfo, swarm: JsonFields) -> None:
    """Raise an error with the reason unless the context `name` leads to a manager. `swarm` is `Swarm` of /info."""
    state = swarm.text("LocalNodeState")
    if state == "locked":
        raise SwarmLocked(f"the swarm at {name} is locked; unlock it with: docker --context {name} swarm unlock")
    if state in ("", "inactive"):
        raise NotInSwarm(
            f"{name} is not part of a swarm", advice=f"create one with: docker --context {name} swarm init"
        )
    if info.is_manager:
        return
    # A recovery that fails leaves the state as it was. A machine that is joining knows at least one manager.
    has_stopped = not info.node_id and not info.manager_hosts
    restart = "if swarm init --force-new-cluster has failed there, restart Docker and try again"
    if state == "pending":
        connecting = f"{name} is still connecting to its swarm"
        raise NoSwarmLeader(f"{connecting}; {restart}" if has_stopped else connecting)
    if state == "error":
        raise NotAManager(f"swarm mode has failed on {name}: {one_line(swarm.text('Error'))}")
    if has_stopped:
        raise NotAManager(f"swarm mode has stopped on {name}; {restart}")
    managers = ", ".join(sorted(info.manager_hosts.values()))
    hint = f" ({managers})" if managers else ""
    raise NotAManager(f"{name} is a worker node; use a context for a manager" + hint)
