"""`swarm init --force-new-cluster`: recovers from a surviving manager after the majority is permanently lost.

    1. Inspect every manager, running or not, and refuse if a quorum exists or can be restored.
    2. Choose the most up-to-date manager, print what is kept and what may be lost, and ask for confirmation.
    3. Stop the managers, write the new epoch, start the survivor and wait until it leads.

A single manager with a damaged log takes other steps (`damaged_manager`).

The command must run on the machine that holds the nodes' directories; the host process need not be running. Until the
epoch is written, `swarmtui heal` can undo everything.
"""

from collections.abc import Mapping, Sequence
from contextlib import suppress
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING

import attrs
import trio
from msgspec.structs import replace

from swarmtui.commands.cluster.query.quorum_advice import RESTORE
from swarmtui.commands.framework.command import Arguments, Command, Completes, Needs, Risk, flag, option
from swarmtui.commands.framework.context import Context
from swarmtui.commands.framework.docker_text import counted
from swarmtui.commands.framework.errors import CommandFailed, TryLater, WrongUsage
from swarmtui.commands.framework.output import Document, Note
from swarmtui.commands.workspace.selection.identity import Intent, refuse_other_project
from swarmtui.commands.workspace.selection.project import select
from swarmtui.commands.workspace.selection.scopes import SCOPES
from swarmtui.host.provision.survey import DirectoryCondition, ManagerSurvey
from swarmtui.objects.membership import majority, node_of
from swarmtui.util.errors import ExpectedError
from swarmtui.wire.node_calls import Consistency, GetStatus, ListRecords, LogLines, LogRange, NodeReport
lazy from swarmtui.commands.framework.machine_api import Machine
lazy from swarmtui.commands.local.recovery.damaged_manager import recover_damaged_manager
lazy from swarmtui.datadir.members import commands_to_rejoin
lazy from swarmtui.host.provision.create import commands_to_replace_manager

if TYPE_CHECKING:
    from swarmtui.client.cluster import Cluster
    from swarmtui.client.status import ClusterStatus
    from swarmtui.host.provision.recovery import Epoch
    from swarmtui.objects.manifest import NodeEntry

ELECTION_TIMEOUT_S = 15.0  # time for the surviving manager to start and elect itself
POLL_INTERVAL_S = 0.05
COUNTED_TABLES = ("service", "secret", "config", "node")


@attrs.frozen
class RecoveryPlan:
    """The manager to recover from and the `others` to exclude. `newer_manager` is one with a newer log, if any."""

    survivor: ManagerSurvey
    others: tuple[ManagerSurvey, ...]
    newer_manager: ManagerSurvey | None = None


def plan_recovery(surveys: Sequence[ManagerSurvey], node_name: str, *, force: bool) -> RecoveryPlan:
    """Choose the manager to recover from: `node_name`, or else the most up-to-date. Raises CommandFailed.

    With `force`, proceed even if a quorum could be restored.
    """
    usable = [
        survey for survey in surveys if survey.condition in (DirectoryCondition.INTACT, DirectoryCondition.RUNNING)
    ]
    # A manager that was restored from an older copy is a last resort.
    older = [survey for survey in surveys if survey.condition is DirectoryCondition.OLDER]
    if not usable and not older:
        conditions = "; ".join(f"{survey.name}: {survey.text or survey.condition}" for survey in surveys)
        raise CommandFailed(f"no manager is left to recover from ({conditions}); restore a backup: {RESTORE}")
    best = max(usable or older, key=lambda survey: (survey.rank, survey.condition is DirectoryCondition.RUNNING))
    chosen: ManagerSurvey | None = best
    if node_name:
        chosen = next((survey for survey in surveys if survey.name == node_name), None)
    if chosen is None:
        names = " ".join(survey.name for survey in surveys)
        raise CommandFailed(f"no such manager: {node_name}; the managers are {names}")
    if chosen not in (*usable, *older):
        raise CommandFailed(f"cannot recover the cluster from {chosen.name}: {chosen.text or chosen.condition}")
    if usable and not force:
        _refuse_if_quorum_recoverable(best, usable)
    others = tuple(survey for survey in surveys if survey is not chosen)
    return RecoveryPlan(chosen, others, best if best.rank > chosen.rank else None)


def _refuse_if_quorum_recoverable(most_up_to_date: ManagerSurvey, usable: Sequence[ManagerSurvey]) -> None:
    """Raise if the usable managers are a majority of the voters (during a membership change, of old and new)."""
    usable_ids = {survey.id for survey in usable}
    voter_sets = [voter_set for voter_set in (most_up_to_date.voters, most_up_to_date.outgoing) if voter_set]
    if voter_sets == [(most_up_to_date.id,)]:
        raise CommandFailed(f"{most_up_to_date.name} is the only voter of its cluster; start it with: swarmtui up")
    if all(len(usable_ids & set(voter_set)) >= majority(len(voter_set)) for voter_set in voter_sets):
        voters = len(most_up_to_date.voters)
        needed = majority(len(most_up_to_date.voters))
        names = ", ".join(f"{survey.name} {_describe_manager_state(survey)}" for survey in usable)
        # Suggest `heal` if a manager is running: it also ends pauses and network cuts, but needs the host process.
        command = "heal" if any(survey.condition is DirectoryCondition.RUNNING for survey in usable) else "up"
        raise CommandFailed(
            f"{len(usable_ids)} of {voters} managers are recoverable ({names}) and a quorum needs {needed}; bring them "
            f"back with: swarmtui {command}; to abandon them instead, use --force"
        )


def _describe_manager_state(survey: ManagerSurvey) -> str:
    return "is running" if survey.condition is DirectoryCondition.RUNNING else "can be started"


def describe_recovery(plan: RecoveryPlan, cluster: str, contents: str) -> list[str]:
    """Return the lines that say what the recovery keeps and loses. `contents` counts the survivor's objects."""
    survivor = plan.survivor
    kept_line = f"  kept: its log up to index {survivor.last_index}, term {survivor.term}"
    if uncertain_count := survivor.last_index - survivor.commit:
        kept_line += f", including {uncertain_count} not known to be committed"
    if contents:
        kept_line += f": {contents}"
    lines = [
        f"{survivor.name} will become the only manager of {cluster}:",
        kept_line,
        f"  may be lost: any writes that a majority without {survivor.name} acknowledged after index "
        f"{survivor.last_index}",
        "  locks: one acquired after that index is free again, so first end the commands that hold locks",
    ]
    if survivor.condition is DirectoryCondition.OLDER:
        lines.append(f"  certainly lost: what {survivor.name} lost when its directory was restored from a copy")
    newer = plan.newer_manager
    if newer is not None:
        lines.append(f"  certainly lost: the later entries on {newer.name}, up to index {newer.last_index}")
    lines += [f"  excluded: {other.name}, {_describe_exclusion(other)}" for other in plan.others]
    lines.append("  then: a new epoch; indexes and terms are skipped so that no version is reused")
    return lines


def _describe_exclusion(excluded: ManagerSurvey) -> str:
    if excluded.condition is DirectoryCondition.RUNNING:
        return "which is running and will be stopped with its tasks"
    if excluded.condition is DirectoryCondition.INTACT:
        return "which is intact but will not be started again"
    if excluded.condition is DirectoryCondition.OUT:
        return "as before"
    return f"{excluded.condition}: {excluded.text}"


async def run_init(context: Context, arguments: Arguments) -> None:
    if not arguments.get_flag("force_new_cluster"):
        raise WrongUsage(
            "create a cluster with: swarmtui up; to recover one whose managers are lost, add --force-new-cluster"
        )
    machine = context.machine
    if context.connected_cluster is None:
        directory = select(context.place, context.machine, SCOPES["swarm init"]).directory
        for note in refuse_other_project(context.place, context.machine, directory, Intent.STOP):
            context.out.show(Note(note))
    else:  # the console acts only on its own cluster
        directory = context.connected_cluster.directory
    if await _salvage_if_damaged(context, arguments, directory):
        return
    if not machine.is_running(directory):
        plan = await _plan_and_confirm(context, arguments, directory)
        epoch = await _force_new_cluster(context.machine, directory, plan)
        _report_recovery(context, directory, plan, epoch, "start it with: swarmtui up")
        return
    async with machine.connect(directory) as cluster:
        context = attrs.evolve(context, connected_cluster=cluster)
        _refuse_if_quorum_exists(await cluster.status())
        plan = await _plan_and_confirm(context, arguments, directory)
        _refuse_if_quorum_exists(await cluster.status())  # a manager may have returned during the prompt
        running = [
            survey.name for survey in (*plan.others, plan.survivor) if survey.condition is DirectoryCondition.RUNNING
        ]
        await _stop_nodes(cluster, running)
        epoch = await _force_new_cluster(context.machine, directory, plan)
        await cluster.host.power(plan.survivor.name, "start")
        await _wait_until_leader(cluster, plan.survivor.name)
        await _end_faults_of_excluded(cluster, plan)
        _report_recovery(context, directory, plan, epoch, f"{plan.survivor.name} is the leader")


async def _salvage_if_damaged(context: Context, arguments: Arguments, directory: Path) -> bool:
    """Recover the cluster's only manager if its log is damaged, and return whether it was."""
    manifest = context.machine.manifest(directory)
    if len(manifest.managers) != 1:
        return False
    survey, *_ = await trio.to_thread.run_sync(context.machine.survey_managers, directory)
    if not survey.needs_salvage:
        return False
    if arguments.get_text("node") not in ("", survey.name):
        raise CommandFailed(f"no such manager: {arguments.get_text('node')}; the only one is {survey.name}")
    confirm = partial(_confirm, context, arguments, f"Recover {manifest.name} from what is readable?")
    epoch = await recover_damaged_manager(context, directory, survey, confirm)
    _report_recovery(context, directory, RecoveryPlan(survey, ()), epoch, "start it with: swarmtui up")
    return True


def _refuse_if_quorum_exists(status: ClusterStatus) -> None:
    quorum = status.quorum
    if quorum.held or quorum.reachable >= quorum.needed:
        leader_text = f"{status.leader} is the leader, " if status.leader else ""
        managers = f"{quorum.reachable} of {quorum.voters} managers reachable, {quorum.needed} needed"
        raise CommandFailed(f"there is a quorum: {leader_text}{managers}; there is nothing to recover")


async def _plan_and_confirm(context: Context, arguments: Arguments, directory: Path) -> RecoveryPlan:
    surveys = await trio.to_thread.run_sync(context.machine.survey_managers, directory)
    if context.connected_cluster is not None:
        members = {node_of(survey.id): survey.id for survey in surveys}
        surveys = [await _survey_running_manager(context.connected_cluster, survey, members) for survey in surveys]
    force = arguments.get_flag("force")
    plan = plan_recovery(surveys, arguments.get_text("node"), force=force)
    name = context.machine.manifest(directory).name
    for line in describe_recovery(plan, name, await _count_objects(context, plan.survivor)):
        context.out.show(Note(line))
    _confirm(context, arguments, f"Recover {name} from {plan.survivor.name}?")
    return plan


def _confirm(context: Context, arguments: Arguments, question: str) -> None:
    """Raise CommandFailed unless the user agrees, by an option or at the prompt."""
    if arguments.get_flag("force") or arguments.get_flag("yes"):
        return
    if context.confirm is None:
        raise CommandFailed("nothing was changed; to proceed, run the command again with --yes")
    if not context.confirm(question):
        raise CommandFailed("nothing was changed")


async def _survey_running_manager(cluster: Cluster, survey: ManagerSurvey, members: Mapping[str, str]) -> ManagerSurvey:
    """Add a manager's own report to its survey, or leave that unchanged if it is not running or does not respond.

    The report lists node IDs, which `members` maps to Raft member IDs.
    """
    if survey.condition is not DirectoryCondition.RUNNING:
        return survey
    try:
        report: NodeReport = await cluster.ask(survey.name, GetStatus())
        lines: LogLines = await cluster.ask(survey.name, LogRange(report.last, report.last))
    except ExpectedError:
        return survey
    return replace(
        survey,
        last_index=report.last,
        last_term=lines.lines[-1].term if lines.lines else report.term,
        commit=report.commit,
        term=report.term,
        voters=tuple(members.get(id, id) for id, _ in report.voters),
    )


async def _count_objects(context: Context, survivor: ManagerSurvey) -> str:
    """Describe how many objects the surviving manager holds, or return "" if it cannot be queried."""
    if context.connected_cluster is None or survivor.condition is not DirectoryCondition.RUNNING:
        return ""
    try:
        answer = await context.connected_cluster.ask(survivor.name, ListRecords(COUNTED_TABLES, Consistency.STALE))
    except ExpectedError:
        return ""
    counts = {table: sum(table == record.TABLE for record in answer.records) for table in COUNTED_TABLES}
    return ", ".join(counted(number, table) for table, number in counts.items() if number)


async def _stop_nodes(cluster: Cluster, names: Sequence[str]) -> None:
    async with trio.open_nursery() as nursery:
        for name in names:
            nursery.start_soon(partial(cluster.host.power, name, "stop"))


async def _end_faults_of_excluded(cluster: Cluster, plan: RecoveryPlan) -> None:
    """End the kill and stop faults of the excluded managers, so that nothing advises `heal`.

    These managers refuse to start, and `status` says why.
    """
    if plan.others:
        with suppress(ExpectedError):  # The recovery has succeeded, and must be reported.
            await cluster.host.heal_and_report([survey.name for survey in plan.others])


async def _force_new_cluster(machine: Machine, directory: Path, plan: RecoveryPlan) -> Epoch:
    return await trio.to_thread.run_sync(machine.force_new_cluster, directory, plan.survivor.name)


async def _wait_until_leader(cluster: Cluster, name: str) -> None:
    with trio.move_on_after(ELECTION_TIMEOUT_S):
        while True:
            status = await cluster.status()
            if status.leader == name and status.quorum.held:
                return
            await trio.sleep(POLL_INTERVAL_S)
    raise TryLater(
        f"the new epoch was written, but {name} has not become leader after {ELECTION_TIMEOUT_S:g} s; "
        "see: swarmtui status"
    )


def _report_recovery(context: Context, directory: Path, plan: RecoveryPlan, epoch: Epoch, ending: str) -> None:
    value = {"survivor": epoch.survivor, "index": epoch.index, "term": epoch.term, "out": list(epoch.removed_ids)}
    text = f"{epoch.survivor} is now the only manager, starting at index {epoch.index} and term {epoch.term}; {ending}"
    context.out.show(Document(value, text))
    excluded = {other.name: other.condition for other in plan.others if other.condition is not DirectoryCondition.OUT}
    if excluded:
        nodes = [node for node in context.machine.manifest(directory).nodes if node.name in excluded]
        commands = " && ".join(_commands_to_bring_back(node, excluded[node.name]) for node in nodes)
        context.out.show(Note(f"excluded: {', '.join(excluded)}; to make them managers again: {commands}"))


def _commands_to_bring_back(node: NodeEntry, condition: DirectoryCondition) -> str:
    """Return the commands that bring an excluded manager back, as the host, `status` and the console advise them."""
    if condition is DirectoryCondition.LOST:
        return commands_to_replace_manager(node)
    return commands_to_rejoin(node.name)


COMMANDS: tuple[Command, ...] = (
    Command(
        name=("swarm", "init"),
        summary="Recover a cluster that has permanently lost its majority",
        detail="With --force-new-cluster, the most up-to-date surviving manager (or --node) keeps all its data and "
        "becomes the only manager. The command is refused if a quorum exists or can be restored. If a "
        "cluster's only manager has a damaged log, it keeps what is still readable and all volumes. To create a "
        "cluster, use swarmtui up.",
        parameters=(
            flag("--force-new-cluster", "Recover without the missing managers, which can never rejoin"),
            option(
                "--node",
                "Manager to recover from (default: the most up-to-date)",
                metavar="NODE",
                completes=Completes.NODE,
            ),
            flag("-y --yes", "Do not ask for confirmation"),
            flag("--force", "Do not ask for confirmation, and abandon managers that are recoverable"),
        ),
        run=run_init,
        risk=Risk.DESTROYS,
        needs=Needs.NOTHING,
        examples=("swarm init --force-new-cluster", "swarm init --force-new-cluster --node n3 --yes"),
    ),
)
