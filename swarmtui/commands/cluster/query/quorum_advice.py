"""Suggests the command that restores a lost quorum.

`status` and every no-quorum error (`with_quorum_advice`) show the advice, which depends on the managers' state:

    the only one has a damaged log         force a new cluster from what is readable
    too many are permanently lost          force a new cluster from a survivor, or restore a backup
    killed, paused, cut off or crashed     heal
    stopped                                start them
    refusing to start for a fixable cause  each manager's own message
    still reading their logs               wait, because a restart would begin again
    running but not responding             restart them
"""

from collections.abc import Iterable, Sequence
from typing import TYPE_CHECKING

from msgspec import Struct

from swarmtui.commands.cluster.query.log_replay import managers_reading_logs
from swarmtui.commands.framework.context import Context
from swarmtui.commands.framework.errors import SomeFailed, TryLater
from swarmtui.commands.framework.output import Failure
from swarmtui.datadir.manifest_file import UnreadableCluster
from swarmtui.host.provision.survey import DirectoryCondition, ManagerSurvey
from swarmtui.storage.errors import SALVAGE_ADVICE
from swarmtui.util.errors import ExpectedError
from swarmtui.util.exception_groups import primary_error
from swarmtui.util.prose import join_names
from swarmtui.util.threads import run_in_thread
from swarmtui.wire.host_calls import NodePower, Power
lazy from swarmtui.host.provision.recovery import lost_managers

if TYPE_CHECKING:
    from swarmtui.client.cluster import Cluster
    from swarmtui.client.status import ClusterStatus

FORCE_NEW_CLUSTER = "swarmtui swarm init --force-new-cluster"
RESTORE = "swarmtui down --volumes && swarmtui up --restore FILE"
OFF = (Power.KILLED, Power.STOPPED, Power.EXITED)  # a node in these states has no process, but can be started


async def quorum_advice(cluster: Cluster, status: ClusterStatus | None = None) -> str:
    """Return advice for restoring the quorum, or "" if there is a quorum or its state is unknown."""
    states = await _inspect_voters(cluster, status)
    if states is None:
        return ""
    if states.recovery_text:
        return states.recovery_text
    lost_names = {survey.name for survey in states.lost}
    recoverable = [node for node in states.voters if node.name not in lost_names]
    off_names = [node.name for node in recoverable if node.power in OFF]
    if states.has_faults or any(node.power is Power.EXITED for node in recoverable):
        return "restore the quorum with: swarmtui heal"
    if off_names:
        return f"restore the quorum with: swarmtui start {' '.join(off_names)}"
    if refused := [node for node in recoverable if node.power is Power.REFUSED]:
        return "; ".join(f"{node.name} is refused: {node.text}" for node in refused)
    silent = []
    for node in recoverable:
        report = await cluster.report(node.name)
        if report is None:
            silent.append(node)
    if not silent:
        return ""
    if reading := await managers_reading_logs(cluster, silent):
        return f"{_names_with_verb(reading)} still reading the log; wait with: swarmtui up -d"
    names = [node.name for node in silent]
    return f"{_names_with_verb(names)} running but not responding: swarmtui restart {' '.join(names)}"


async def recovery_advice(cluster: Cluster) -> str:
    """Return advice on recovering the cluster if the majority is permanently lost, or else ""."""
    states = await _inspect_voters(cluster, None)
    return states.recovery_text if states is not None else ""


class _VoterStates(Struct, frozen=True):
    """The state of the voters while there is no quorum. The `lost` ones can never rejoin as the same member."""

    needed: int  # the size of a quorum
    voters: Sequence[NodePower]
    lost: Sequence[ManagerSurvey]
    has_faults: bool  # whether injected faults are active, which `heal` would end

    @property
    def recovery_text(self) -> str:
        """How to recover if too few voters are left for a quorum ever to form, or else ""."""
        if len(self.voters) - len(self.lost) >= self.needed:
            return ""
        for survey in self.lost:
            if survey.needs_salvage:
                return f"{survey.name} cannot start: {survey.text}; {SALVAGE_ADVICE}"
        why = "; ".join(f"{survey.name}: {survey.text}" for survey in self.lost)
        problem = f"{_names_with_verb(survey.name for survey in self.lost)} permanently lost ({why})"
        has_older_copy = any(survey.condition is DirectoryCondition.OLDER for survey in self.lost)
        if len(self.lost) == len(self.voters) and not has_older_copy:
            return f"{problem}: restore a backup in another directory, or here, which deletes the volumes: {RESTORE}"
        return f"{problem}: recover from a surviving manager: {FORCE_NEW_CLUSTER}"


async def _inspect_voters(cluster: Cluster, status: ClusterStatus | None) -> _VoterStates | None:
    """Inspect the voters. Return None if there is a quorum or its state is unknown."""
    try:
        status = status or await cluster.status()
        quorum = status.quorum
        if quorum.held or not quorum.known or quorum.reachable >= quorum.needed:
            return None
        report = await cluster.host.report()
        voters = await _find_voters(cluster, [node for node in report.nodes if node.role == "manager"])
        lost = await run_in_thread(_lost_voters, cluster, voters)
    except ExpectedError:
        return None
    return _VoterStates(status.quorum.needed, voters, lost, bool(report.faults))


async def _find_voters(cluster: Cluster, managers: Sequence[NodePower]) -> Sequence[NodePower]:
    """Return the voters according to the first manager that responds, or all managers if none does."""
    for node in managers:
        if node.power is not Power.RUNNING:
            continue
        report = await cluster.report(node.name)
        if report is not None and report.voters:
            voter_ids = {id for id, _ in report.voters}
            return [manager for manager in managers if manager.node_id in voter_ids]
    return managers


def _lost_voters(cluster: Cluster, voters: Sequence[NodePower]) -> Sequence[ManagerSurvey]:
    off_names = [node.name for node in voters if node.power in OFF]
    refused = [node.name for node in voters if node.power is Power.REFUSED]
    try:
        return lost_managers(cluster.directory, off_names, refused) if off_names or refused else ()
    except UnreadableCluster:
        return ()  # advice is optional; other commands report an unreadable manifest


def _names_with_verb(names: Iterable[str]) -> str:
    """Format names with their verb: `n2 is` or `n2 and n3 are`."""
    listed = list(names)
    verb = "is" if len(listed) == 1 else "are"
    return f"{join_names(listed)} {verb}"


async def with_quorum_advice(context: Context, raised: Exception) -> Exception:
    """Return the error to raise for a failed command, with recovery advice added if it failed for lack of a quorum."""
    error = primary_error(raised)
    may_lack_quorum = isinstance(error, ExpectedError) and error.is_temporary
    if context.connected_cluster is None or not may_lack_quorum:
        return raised
    advice = await quorum_advice(context.connected_cluster)
    if not advice:
        return raised
    if isinstance(error, SomeFailed):  # the failures were already printed
        context.out.show(Failure(advice))
        return error
    return TryLater(f"{error}; {advice}")
