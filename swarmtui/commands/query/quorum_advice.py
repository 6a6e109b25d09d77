"""Suggests the command that restores a lost quorum.

Whatever is refused for want of a quorum says it, whichever command that was (the shell and the console ask for all of them:
`with_way_back`), and so do `status`, and `start` and `heal` where they bring nobody back. It depends on what became of the
managers:

    so many are lost that the others are no majority      begin anew from one that is left, or from a backup
    they were killed, paused, cut off, or ended           heal
    they are off for another reason                       start them
    they are refused for what can be mended               what each of them says
    they run and do not answer                            restart them
"""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from typing import TYPE_CHECKING

import attrs

from swarmtui.commands.framework.command import Context
from swarmtui.commands.framework.errors import SomeFailed, TryLater, exit_code_of
from swarmtui.commands.framework.output import Failure
from swarmtui.host.provision.survey import Condition, Survey
from swarmtui.util.exception_groups import leading_error
from swarmtui.util.threads import run_in_thread
from swarmtui.wire.host_calls import NodePower, Power

if TYPE_CHECKING:
    from swarmtui.client.cluster import Cluster
    from swarmtui.client.status import ClusterStatus

ANEW = "swarmtui swarm init --force-new-cluster"
RESTORE = "swarmtui down --volumes && swarmtui up --restore FILE"
OFF = (Power.KILLED, Power.STOPPED, Power.EXITED)


async def way_back(cluster: Cluster, status: ClusterStatus | None = None) -> str:
    """One clause with one command; "" where there is a quorum, or nobody can tell."""
    look = await _look(cluster, status)
    if look is None:
        return ""
    if look.begin_anew:
        return look.begin_anew
    lost = {one.name for one in look.lost}
    here = [node for node in look.voters if node.name not in lost]
    off = [node.name for node in here if node.power in OFF]
    if look.has_faults or any(node.power is Power.EXITED for node in here):
        return "restore the quorum with: swarmtui heal"
    if off:
        return f"restore the quorum with: swarmtui start {' '.join(off)}"
    if refused := [node for node in here if node.power is Power.REFUSED]:
        return "; ".join(f"{node.name} is refused: {node.text}" for node in refused)
    silent = [node.name for node in here if await cluster.report(node.name) is None]
    return f"{_names(silent)} running but not responding: swarmtui restart {' '.join(silent)}" if silent else ""


async def only_way(cluster: Cluster) -> str:
    """As `quorum_advice`, where the majority is lost for good; "" in any other state. Advice about a single node is in vain then."""
    look = await _look(cluster, None)
    return look.begin_anew if look is not None else ""


@attrs.frozen
class _Look:
    """What became of those of whom a majority is needed. `lost`: who can never run again as what it was, and why."""

    needed: int
    voters: Sequence[NodePower]
    lost: Sequence[Survey]
    has_faults: bool

    @property
    def begin_anew(self) -> str:
        if len(self.voters) - len(self.lost) >= self.needed:
            return ""
        why = "; ".join(f"{one.name}: {one.text}" for one in self.lost)
        lost = f"{_names(one.name for one in self.lost)} permanently lost ({why})"
        if len(self.lost) == len(self.voters) and all(one.condition is not Condition.OLDER for one in self.lost):
            return f"{lost}: restore a backup: {RESTORE}"
        return f"{lost}: recover from a surviving manager: {ANEW}"


async def _look(cluster: Cluster, status: ClusterStatus | None) -> _Look | None:
    """None where there is a quorum, or nobody can tell."""
    try:
        status = status or await cluster.status()
        quorum = status.quorum
        if quorum.held or not quorum.known or quorum.reachable >= quorum.needed:
            return None
        report = await cluster.host.report()
        voters = await _voters(cluster, [node for node in report.nodes if node.role == "manager"])
        lost = await run_in_thread(_lost, cluster, voters)
    except Exception as error:
        if exit_code_of(error) is None:
            raise
        return None
    return _Look(status.quorum.needed, voters, lost, bool(report.faults))


async def _voters(cluster: Cluster, managers: Sequence[NodePower]) -> Sequence[NodePower]:
    """Those of whom a majority is needed, as the first says that answers; all managers if none does."""
    for node in managers:
        if node.power is Power.RUNNING and (report := await cluster.report(node.name)) is not None and report.voters:
            ids = {id for id, _ in report.voters}
            return [each for each in managers if each.node_id in ids]
    return managers


def _lost(cluster: Cluster, voters: Sequence[NodePower]) -> Sequence[Survey]:
    from swarmtui.datadir.manifest_file import UnreadableCluster
    from swarmtui.host.provision.recovery import lost_managers

    off = [node.name for node in voters if node.power in OFF]
    refused = [node.name for node in voters if node.power is Power.REFUSED]
    try:
        return lost_managers(cluster.directory, off, refused) if off or refused else ()
    except UnreadableCluster:
        return ()  # the commands that need it say so


def _names(names: Iterable[str]) -> str:
    """`n2 is`, `n2 and n3 are`."""
    *others, last = names
    return f"{', '.join(others)} and {last} are" if others else f"{last} is"


async def with_way_back(context: Context, group: Exception) -> Exception:
    """The error of a command, to be raised; if it was for want of a quorum it says what to do about that."""
    error = leading_error(group)
    if context.found is None or exit_code_of(error) != TryLater.exit_code or not (way := await way_back(context.found)):
        return group
    if isinstance(error, SomeFailed):  # what failed is shown already
        context.out.show(Failure(way))
        return error
    return TryLater(f"{error}; {way}")
