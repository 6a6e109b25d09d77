"""Lists the items of "What happened", each with its rank: the present state, the locks, the history, and a hint.

Nothing here depends on the pane's height, which `ranking` shares among the items. No fact is listed twice: a fault is
either a banner or a row of its own, and a problem is left out if its subject is shown elsewhere.
"""

from collections.abc import Iterator, Sequence
from functools import partial

import attrs

from swarmtui.console.drawing.ink import Line
from swarmtui.console.facts import ScreenFacts, SelectionFacts
from swarmtui.console.model.cluster_snapshot import Banner, ClusterSnapshot, ConnectionState
from swarmtui.console.model.happened.task_places import first_few
from swarmtui.console.model.locks import LocksSeen
from swarmtui.console.model.services import ServiceRow
from swarmtui.console.panes.happened.happened_rows import banner_rows, fault_rows, hint_rows, paragraph_rows
from swarmtui.console.panes.happened.lock_rows import lock_rows
from swarmtui.console.panes.happened.ranking import Item, Rank
from swarmtui.console.view import View
from swarmtui.health.faults import ActiveFault
from swarmtui.health.problems import ProblemKind
from swarmtui.health.troubles import TroubleKind
from swarmtui.objects.faults.fault_kinds import FaultTarget, traits_of
from swarmtui.objects.states import TaskState

PROBLEM_ROWS_MAX = 2
ADVICE_ROWS_MAX = 5  # for a problem that ends with a next step
CONSEQUENCE_S = 2.0  # an exit or start this soon after a row is taken to be its consequence


@attrs.frozen
class Problem:
    """A paragraph on something that is wrong now. It may take all rows unless it has `rows_max`."""

    glyph: str
    ink: str
    parts: Sequence[str]
    rows_max: int | None = None

    def item(self, rank: Rank, width: int) -> Item:
        def draw(room: int) -> list[Line]:
            return paragraph_rows(self.glyph, self.parts, self.ink, width, min(room, self.rows_max or room))

        return Item(rank, Rank.PROBLEM_DETAILS, draw)


def list_items(
    view: View,
    banner: Banner | None,
    earlier: Sequence[Banner],
    facts: ScreenFacts,
    selection: SelectionFacts,
    locks: LocksSeen,
    width: int,
) -> list[Item]:
    """Return the present state, and then the `earlier` banners, which are newest first."""
    snapshot = view.snapshot
    earlier = [past for past in earlier if not _has_fault_row(past, snapshot)]
    if outage := _outage(view):
        present = [outage.item(Rank.HEADLINE, width)]
    else:
        faults = [fault for fault in snapshot.faults if traits_of(fault.kind).is_harmful]
        if banner is not None:  # without one, each fault that lasts has a row
            reported = {*listed.faults for listed in (banner, *earlier)}
            faults = [fault for fault in faults if _needs_row(fault, reported)]
        if banner is not None and _has_fault_row(banner, snapshot):
            banner = None
        problem = next(_problems(snapshot, banner, facts, selection), None)
        present = _present_items(view, banner, problem, faults, width)
        if locks.rows:
            present.append(_locks_item(view, locks, banner, width))
    outrank_locks = bool(locks.rows) and banner is not None  # without a banner, each fault that lasts has a row
    return [*present, *_history_items(view, earlier, width, outrank_locks=outrank_locks)]


def _locks_item(view: View, locks: LocksSeen, banner: Banner | None, width: int) -> Item:
    """Return one item for all locks. They take more than one row from the banners only if they are the latest news."""
    changed_at = max(row.changed_at for row in locks.rows)
    is_latest = banner is None or (banner.settled and banner.since < changed_at)
    is_busy = any(row.is_busy(view.now) for row in locks.rows)
    details_rank = Rank.LOCKS if is_latest and not is_busy else Rank.LOCK_DETAILS
    return Item(Rank.LOCKS, details_rank, partial(lock_rows, locks, view, width))


def _history_items(view: View, earlier: Sequence[Banner], width: int, *, outrank_locks: bool) -> list[Item]:
    """Return the earlier banners. No card shows a faulty link, so its banner ranks as a fault while that lasts."""
    link_faults = {fault.id for fault in view.snapshot.faults if _is_of_one_link(fault)}
    lasting_faults = {fault.id for fault in view.snapshot.faults}
    items: list[Item] = []
    for banner in earlier:
        rank = Rank.HISTORY
        if link_faults.intersection(banner.faults):
            rank = Rank.OTHER_FAULTS
        elif outrank_locks and lasting_faults.intersection(banner.faults):
            rank = Rank.LASTING_FAULTS
        draw = partial(banner_rows, banner, view, width, is_over=True)
        items.append(Item(rank, Rank.HISTORY_DETAILS, draw, wants_gap=not items))
    return items


def hint_items(hint: Line, width: int) -> list[Item]:
    """Return the hint, which is shown in full or not at all, as the key bar has the same key."""
    rows = hint_rows(hint, width)
    return [Item(Rank.HINT, Rank.HINT, lambda _: rows, rows_min=len(rows), wants_gap=True)] if rows else []


def _present_items(
    view: View, banner: Banner | None, problem: Problem | None, faults: Sequence[ActiveFault], width: int
) -> list[Item]:
    """Return the banner, the problem and the faults. A fault that is newer than the banner changes places with it."""
    problem_items = [problem.item(Rank.PROBLEM, width)] if problem else []
    fault_items: list[Item] = []
    for fault in faults:
        rank = Rank.OTHER_FAULTS if fault_items else Rank.FIRST_FAULT
        fault_items.append(Item(rank, Rank.FAULT_WARNINGS, partial(fault_rows, fault, view, width)))
    if banner is None:
        return [*fault_items, *problem_items]
    draw = partial(banner_rows, banner, view, width)
    if any(fault.since > banner.since for fault in faults):
        return [*fault_items, *problem_items, Item(Rank.CONSEQUENCES, Rank.CONSEQUENCES, draw)]
    return [Item(Rank.HEADLINE, Rank.CONSEQUENCES, draw), *problem_items, *fault_items]


# ---- banners and faults ----


def is_outdated(banner: Banner, snapshot: ClusterSnapshot) -> bool:
    """Whether a settled row is out of date: a task has crashed since then, or the row's own task has changed.

    Shown right below the header, such a row would be mistaken for the cause of the crash, or for the present state.
    """
    if not banner.settled or banner.faults:
        return False
    after = banner.since + CONSEQUENCE_S
    versions = {service.name: service.exact_version for service in snapshot.services}
    # The crash of a version that has been rolled back is what the rollback's row reports.
    changed_tasks = (
        task for task in snapshot.tasks if task.since > after and task.exact_version == versions.get(task.service)
    )
    return any(
        task.name == banner.task or (task.exit_code and task.state is TaskState.FAILED) for task in changed_tasks
    )


def _is_of_one_link(fault: ActiveFault) -> bool:
    return traits_of(fault.kind).target is FaultTarget.LINK


def _needs_row(fault: ActiveFault, reported_ids: set[int]) -> bool:
    """Whether the cards and the banners, which report the faults with these IDs, do not fully describe the fault."""
    # Neither a card nor a banner shows a countdown, a warning, held connections or a fault between services.
    if fault.until or fault.warnings or not fault.nodes:
        return True
    return _is_of_one_link(fault) and (bool(fault.held) or fault.id not in reported_ids)


def _has_fault_row(banner: Banner, snapshot: ClusterSnapshot) -> bool:
    """Whether the banner only names a fault of services or tasks that is still active, and so has a row of its own."""
    for fault in snapshot.faults:
        if fault.id in banner.faults and not fault.nodes:
            return True
        if fault.task and banner.cause == fault.text and banner.since >= fault.since:
            return True
    return False


# ---- problems ----


def _outage(view: View) -> Problem | None:
    """Return why the present state is not known: the console has no live connection, or the swarm is split."""
    snapshot = view.snapshot
    # If faults have stopped every node, the host still reports them.
    is_explained_by_host = snapshot.host_responds and snapshot.can_heal and snapshot.quorum.health.stops_writes
    if snapshot.connection is not ConnectionState.LIVE and not is_explained_by_host:
        return Problem(*_connection_notice(view))
    if snapshot.headline.kind is ProblemKind.SPLIT:
        return Problem("✗", "error", [str(snapshot.problems[0])])
    return None


def _connection_notice(view: View) -> tuple[str, str, list[str]]:
    """Return the glyph, style and phrases that explain why the screen is not live."""
    snapshot = view.snapshot
    since = "" if snapshot.connection_since is None else view.format_time(snapshot.connection_since)
    if snapshot.swarm is not None:
        if not snapshot.swarm.failure:
            return "?", "quiet", ["reading the swarm"]
        last_known = ["showing the last known state"] if snapshot.has_records else []
        return "?", "bad", [snapshot.swarm.failure, *last_known, "retrying"]
    match snapshot.connection:
        case ConnectionState.STALE:
            next_steps = (
                [snapshot.gone_reason] if snapshot.gone_reason else ["retrying", "`swarmtui up` starts the nodes"]
            )
            return "?", "bad", [f"all nodes unreachable since {since}", "showing the last known state", *next_steps]
        case ConnectionState.DOWN:
            stopped = f"stopped at {since} with swarmtui down" if since else "stopped with swarmtui down"
            return "■", "strong", [stopped, snapshot.gone_reason or "`swarmtui up` starts it again"]
    return "?", "quiet", ["connecting", snapshot.connection_reason or "no node has responded yet"]


def _problems(
    snapshot: ClusterSnapshot, banner: Banner | None, facts: ScreenFacts, selection: SelectionFacts
) -> Iterator[Problem]:
    """Yield the problems that the rest of the screen does not show, the most important first."""
    exited = [f"{task.name} ({task.failure.how})" for task in snapshot.tasks if task.awaits_leader and task.failure]
    if exited and not snapshot.leadership.name:
        yield Problem("✗", "error", [f"{first_few(exited)} ended; only a leader can replace a task"], PROBLEM_ROWS_MAX)

    failing = [service for service in snapshot.services if service.is_failing and not facts.header_shows_trouble]
    failing.sort(key=lambda service: service.name != facts.selected_service)
    for service in failing:
        if _is_shown_elsewhere(service, snapshot, banner, selection):
            continue
        text = f"{service.name}: {service.text}"
        if service.advice:
            yield Problem("✗", "error", [text, service.advice], ADVICE_ROWS_MAX)
        else:
            yield Problem("✗", "error", [text], PROBLEM_ROWS_MAX)

    for task in snapshot.tasks:
        if task.waits_for_volume:
            yield Problem("◐", "warn", [f"{task.service} {task.error}"])

    if snapshot.headline.kind is ProblemKind.NODE:
        problem = snapshot.problems[0]
        if banner is None or problem.subject not in banner.nodes:
            text = str(problem) if snapshot.capabilities.is_local else problem.cause  # its command lacks `--docker`
            yield Problem("◐", "warn", [text], PROBLEM_ROWS_MAX)


def _is_shown_elsewhere(
    service: ServiceRow, snapshot: ClusterSnapshot, banner: Banner | None, selection: SelectionFacts
) -> bool:
    """Whether the banner reports the service's paused update, or the node strip shows why its task waits."""
    is_paused = service.update is not None and service.update.state.is_paused
    if is_paused and banner is not None and banner.paused_service == service.id:
        return True
    if service.trouble is None or service.trouble.kind is not TroubleKind.STUCK:
        return False
    tasks = snapshot.tasks_by_service[service.name]
    return any(task.is_waiting and task.id in selection.drawn_tasks for task in tasks)
