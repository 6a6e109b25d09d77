"""`raft log | state | transfer | snapshot`: inspect Raft, transfer leadership and take snapshots."""

from collections.abc import Iterable
from contextlib import suppress
from typing import TYPE_CHECKING, Any

import trio

from swarmtui.commands.cluster.query.targets import resolve_node
from swarmtui.commands.cluster.query.views import TableSnapshot, fetch, fetch_view
from swarmtui.commands.cluster.waiting.transfer import wait_for_transfer
from swarmtui.commands.framework.command import Arguments, Command, Completes, Risk, flag, option, positional
from swarmtui.commands.framework.context import Context
from swarmtui.commands.framework.errors import CommandFailed, TryLater, WrongUsage
from swarmtui.commands.framework.output import Column, Document, Line, Listing, Note, Row
from swarmtui.datadir.user_state import user_key_path
from swarmtui.health.managers.quorum import PRE_VOTE
from swarmtui.objects.file_labels import FILE_LABEL
from swarmtui.objects.records import Config, Secret, Service
from swarmtui.objects.states import MountType
from swarmtui.objects.templates import VOLUMES_DIRECTORY
from swarmtui.util.errors import ExpectedError
from swarmtui.util.natural_order import natural_sort_key
from swarmtui.util.prose import join_names
from swarmtui.wire.node_calls import (
    LOG_RANGE_MAX,
    GetStatus,
    LogLine,
    LogLines,
    LogRange,
    NodeReport,
    PeerReport,
    TakeSnapshot,
    TransferLeadership,
)
lazy from swarmtui.commands.cluster.resources.supplied_values import find_supplied_values

if TYPE_CHECKING:
    from swarmtui.commands.framework.effects import TargetView
    from swarmtui.objects.specs import TaskSpec

ENTRIES_DEFAULT = 20
REPORT_TIMEOUT_S = 2.0  # for `snapshot save --stale` to fetch the manager's last log index

STATE_COLUMNS = (
    Column("NODE", "node"),
    Column("ROLE", "role"),
    Column("TERM", "term"),
    Column("VOTE", "vote"),
    Column("FIRST", "first"),
    Column("LAST", "last"),
    Column("COMMIT", "commit"),
    Column("APPLIED", "applied"),
    Column("SNAPSHOT", "snapshot"),
    Column("HEARS", "heard"),
)
LOG_COLUMNS = (
    Column("INDEX", "index"),
    Column("TERM", "term"),
    Column("KIND", "kind"),
    Column("BYTES", "bytes"),
    Column("COMMITTED", "committed"),
    Column("ENTRY", "text", shrinks=True),
)


def parse_entry_count(text: str) -> int:
    if not text.isdecimal() or int(text) < 1:
        raise ValueError(f"invalid number of entries {text!r}: expected a whole number of at least 1")
    return int(text)


TAIL = option("-n --tail", "Number of entries to show", metavar="N", default=ENTRIES_DEFAULT, reader=parse_entry_count)


async def run_state(context: Context, arguments: Arguments) -> None:
    """Query all managers concurrently. One that does not respond still gets a row."""
    managers = context.cluster.manifest.managers
    reports: dict[str, NodeReport] = {}

    async def fetch_status(name: str) -> None:
        with suppress(ExpectedError):
            reports[name] = await context.cluster.ask(name, GetStatus())

    async with trio.open_nursery() as nursery:
        for node in managers:
            nursery.start_soon(fetch_status, node.name)
    names = {node.id: node.name for node in context.cluster.manifest.nodes}
    leading = [report for report in reports.values() if report.raft_role == "leader"]
    leader = max(leading, key=lambda report: report.term, default=None)
    peers = {} if leader is None else {peer.name: peer for peer in leader.peers}
    rows = [_state_row(node.name, reports.get(node.name), peers.get(node.name), names) for node in managers]
    context.out.show(Listing(STATE_COLUMNS, rows, quiet="node"))


def _state_row(name: str, report: NodeReport | None, peer: PeerReport | None, names: dict[str, str]) -> Row:
    """Build a manager's row. `peer` is the leader's view of it, with its lag and its progress as a learner."""
    lag, catch_up = (peer.lag, peer.catch_up) if peer else (None, "")
    if report is None:
        return Row({"node": name, "role": "unknown", "lag": lag, "catch_up": catch_up or None})
    heard = sorted((names.get(id, id) for id in report.heard), key=natural_sort_key)
    values: dict[str, Any] = {
        "node": name,
        "role": report.raft_role,
        "term": report.term,
        "vote": names.get(report.vote, report.vote) or None,
        "leader": names.get(report.leader_id, report.leader_id) or None,
        "first": report.first,
        "last": report.last,
        "commit": report.commit,
        "applied": report.applied,
        "snapshot": report.snapshot,
        "heard": heard,
        "holds_quorum": report.holds_quorum,
        "voters": [voter for _, voter in report.voters],
        "learners": [learner for _, learner in report.learners],
        "lag": lag,
        "catch_up": catch_up or None,
        "disk": report.disk or None,
    }
    role = PRE_VOTE if report.raft_role == "pre-candidate" else report.raft_role
    return Row(values, {"heard": " ".join(heard), "role": f"{role} ({catch_up})" if catch_up else role})


async def run_log(context: Context, arguments: Arguments) -> None:
    """List the newest entries in one node's log, committed or not. The default node is the leader."""
    view = await fetch_view(context)
    node = _node_or_leader(arguments.get_text("node"), view)
    count = arguments.value(TAIL)
    bounds: LogLines = await context.cluster.ask(node, LogRange(1, 0))  # an empty range, to learn the first and last
    first = bounds.first if arguments.get_flag("all") else max(bounds.first, bounds.last - count + 1)
    lines: list[LogLine] = []
    while first <= bounds.last:
        answer: LogLines = await context.cluster.ask(node, LogRange(first, min(bounds.last, first + LOG_RANGE_MAX - 1)))
        if not answer.lines:
            break
        lines += answer.lines
        first = answer.lines[-1].index + 1
    if bounds.first > 1 and arguments.get_flag("all"):
        context.out.show(Note(f"entries before {bounds.first} are compacted into a snapshot on {node}"))
    rows = [
        Row(
            {
                "index": line.index,
                "term": line.term,
                "kind": line.kind,
                "text": line.text,
                "bytes": line.bytes,
                "committed": line.committed,
            },
            {"committed": "yes" if line.committed else "no"},
        )
        for line in lines
    ]
    context.out.show(Listing(LOG_COLUMNS, rows, quiet="index"))


def _node_or_leader(word: str, view: TargetView) -> str:
    if word:
        return resolve_node(word, view).name
    if view.status.leader is None:
        raise TryLater("there is no leader; specify a node")
    return view.status.leader


async def run_transfer(context: Context, arguments: Arguments) -> None:
    view = await fetch_view(context)
    target = resolve_node(arguments.get_text("node"), view) if arguments.get_text("node") else None
    if view.status.leader is None:
        raise TryLater("there is no leader, so leadership cannot be transferred")
    if target is not None and target.name == view.status.leader:
        context.out.show(Line(target.name))
        return
    call = TransferLeadership(target.id if target is not None else "")
    answer = await context.cluster.ask(view.status.leader, call)
    if answer.refused:
        raise CommandFailed(answer.refused)
    wanted = target.name if target is not None else ""
    new_leader = await wait_for_transfer(context.cluster, view.status.leader, wanted)
    context.out.show(Line(answer.text or new_leader or wanted or "transferred", "Text"))


async def run_snapshot(context: Context, arguments: Arguments) -> None:
    view = await fetch_view(context)
    node = _node_or_leader(arguments.get_text("node"), view)
    answer = await context.cluster.ask(node, TakeSnapshot())
    if answer.refused:
        raise CommandFailed(answer.refused)
    context.out.show(Line(answer.text or node, "Text"))
    keep_entries = context.cluster.manifest.raft.keep_entries
    if any(status.name == node and (status.last or 0) <= keep_entries for status in view.status.nodes):
        context.out.show(
            Note(f"the log stays complete, because {node} keeps its last {keep_entries} entries (raft.keep_entries)")
        )


def _has_container_volume(spec: TaskSpec) -> bool:
    return spec.is_container and any(mount.type is MountType.VOLUME for mount in spec.container_spec.mounts)


async def run_snapshot_save(context: Context, arguments: Arguments) -> None:
    """Save a backup. This needs a quorum, except with --stale, which reads the most up-to-date manager."""
    node = ""
    if word := arguments.get_text("node"):
        node = resolve_node(word, await fetch_view(context)).name
    path = (context.place.working_directory / arguments.get_text("file")).expanduser()
    stale = arguments.get_flag("stale")
    with_secrets = arguments.get_flag("with_secrets")
    without_secrets = arguments.get_flag("without_secrets")
    if with_secrets and without_secrets:
        raise WrongUsage("--with-secrets cannot be used with --without-secrets")
    saved = await context.cluster.save_backup(
        path, node=node, replace=arguments.get_flag("force"), stale=stale, with_secrets=with_secrets
    )
    value = {
        "file": str(path),
        "cluster": saved.head.cluster,
        "index": saved.head.index,
        "term": saved.head.term,
        "bytes": saved.size_bytes,
        **({"stale": True} if stale else {}),
    }
    text = f"saved {context.cluster.manifest.name} at index {saved.head.index} to {path}, {saved.size_bytes} bytes"
    context.out.show(Document(value, text))
    tables = await fetch(context, "secret", "config", "service")
    volumes = context.cluster.directory / VOLUMES_DIRECTORY
    if any(volumes.glob("*")):
        context.out.show(Note(f"volumes are not included; copy {volumes} while their services are stopped"))
    names = sorted(service.name for service in tables.services if _has_container_volume(service.spec.task_template))
    if names:
        context.out.show(Note(f"container volumes are not included; back up the data of {', '.join(names)} separately"))
    if stale:
        report = await context.cluster.report(saved.head.saved_by, REPORT_TIMEOUT_S)
        last = report.last if report is not None else 0
        context.out.show(Note(_stale_backup_warning(saved.head.saved_by, saved.head.index, last)))
    if (tables.services or tables.values) and not (with_secrets or without_secrets):
        _say_what_needs_the_key(context, tables)


def _say_what_needs_the_key(context: Context, tables: TableSnapshot) -> None:
    """Name what another machine could restore only from the project's files, and what it could not restore at all."""
    supplied = find_supplied_values(context, tables.services) if tables.values else {}
    from_files = _names_with_kinds(service for service in tables.services if FILE_LABEL in service.spec.labels)
    from_files |= _names_with_kinds(value for value in tables.values if (value.TABLE, value.name.lower()) in supplied)
    by_hand = _names_with_kinds((*tables.services, *tables.values)) - from_files
    problems = []
    if from_files:
        problems.append(f"needs the project's files and variables to restore {join_names(sorted(from_files))}")
    if by_hand:
        problems.append(f"cannot restore {join_names(sorted(by_hand))}, which no file supplies")
    for problem in problems:
        context.out.show(Note(f"without your key, another machine {problem}"))
    context.out.show(Note(f"to restore everything elsewhere, keep a copy of {user_key_path()}, or use --with-secrets"))


def _names_with_kinds(records: Iterable[Service | Secret | Config]) -> set[str]:
    return {f"{record.TABLE} {record.name}" for record in records}


def _stale_backup_warning(manager: str, applied_index: int, last_index: int) -> str:
    """Format the warning for a stale backup taken at `applied_index` from a manager whose log ends at `last_index`.

    The entries in between are not in the backup, although the lost leader may have acknowledged them.
    """
    line = (
        f"stale: saved without a quorum; this is what {manager} had applied, up to index {applied_index}, "
        "and writes acknowledged later are missing"
    )
    if last_index <= applied_index:
        return line
    return (
        f"{line}; the log of {manager} continues to index {last_index} and may contain acknowledged writes that are "
        f"not in this file; swarm init --force-new-cluster --node {manager} keeps them"
    )


NODE = positional("node", required=False, completes=Completes.NODE)

COMMANDS: tuple[Command, ...] = (
    Command(
        name=("raft", "log"),
        summary="Show a node's latest log entries (default: the leader)",
        parameters=(TAIL, flag("-a --all", "Show all entries that the node still holds"), NODE),
        run=run_log,
        brief=True,
    ),
    Command(name=("raft", "state"), summary="Show the Raft state that each manager reports", run=run_state, brief=True),
    Command(
        name=("raft", "transfer"),
        summary="Transfer leadership to NODE, or to the most up-to-date follower",
        parameters=(NODE,),
        run=run_transfer,
        risk=Risk.CHANGE,
        undo="raft transfer to the previous leader",
    ),
    Command(
        name=("raft", "snapshot"),
        summary="Take a snapshot of a node's state (default: the leader)",
        parameters=(NODE,),
        run=run_snapshot,
        risk=Risk.CHANGE,
    ),
    Command(
        name=("raft", "snapshot", "save"),
        summary="Back up the cluster state to FILE, for up --restore",
        detail="Saves services, keys and secrets at a single log index, including every write acknowledged so far. "
        "The file is written atomically, and only your own key decrypts the programs, configs and secrets in it. "
        "Requires a quorum; if the majority is lost, use --stale to save what remains before "
        "swarm init --force-new-cluster.",
        parameters=(
            option("--node", "Manager to back up (default: the leader)", metavar="NODE", completes=Completes.NODE),
            flag(
                "--stale",
                "Back up NODE, or the most up-to-date reachable manager, without a quorum; acknowledged writes may "
                "be missing",
            ),
            flag("--with-secrets", "Include the encryption key; anyone with FILE can then read all passwords"),
            flag("--without-secrets", "Do not list what another machine could not restore without your key"),
            flag("-f --force", "Replace FILE if it exists"),
            positional("file", completes=Completes.FILE),
        ),
        run=run_snapshot_save,
        risk=Risk.CHANGE,
        examples=("raft snapshot save backup.swarm", "raft snapshot save --stale backup.swarm"),
    ),
)
