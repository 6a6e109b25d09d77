"""Writes the rows of "What happened" for the tasks that moved while no other row was following them."""

from collections.abc import Collection, Sequence

from swarmtui.console.model.cluster_snapshot import Banner
from swarmtui.console.model.happened.banner_history import BannerHistory
from swarmtui.console.model.happened.task_places import describe_moves, nodes_of_moves
from swarmtui.console.model.task_moves import MoveReason, TaskMove

# An update has its own row, and a program that keeps crashing would push all other rows out.
HEADINGS = {
    MoveReason.NODE_DOWN: "tasks of a failed node replaced",
    MoveReason.DRAINED: "tasks of a drained node replaced",
    MoveReason.KILLED: "killed tasks replaced",
    MoveReason.REBALANCED: "tasks rebalanced",
}


class OtherMoves:
    """Moves for the same reason share a row, as long as each follows soon after the last."""

    def __init__(self) -> None:
        self._settled_task_ids: set[str] | None = None  # the IDs of the new tasks; None until the first records
        self._latest_group_by_reason: dict[MoveReason, list[TaskMove]] = {}

    def write_rows(self, moves: Sequence[TaskMove], reported_ids: Collection[str], banners: BannerHistory) -> None:
        """Write rows for the moves that have settled since the last call.

        `reported_ids` has the new tasks of the moves that another row reports.
        """
        seen = self._settled_task_ids
        settled = [move for move in moves if move.settled_at is not None and move.reason in HEADINGS]
        self._settled_task_ids = {move.new_id for move in settled}
        if seen is None:
            return
        self._remove_reported_rows(reported_ids, banners)
        groups = {}
        for move in settled:
            if move.new_id not in seen and move.new_id not in reported_ids:
                groups[move.reason] = self._add(move)
        for reason, group in groups.items():
            key = "moves", group[0].new_id
            banners.remove(key)
            parts = (HEADINGS[reason], *describe_moves(group))
            banners.write(key, Banner(parts, settled=True, ink="good", since=group[0].at, nodes=nodes_of_moves(group)))

    def _remove_reported_rows(self, reported_ids: Collection[str], banners: BannerHistory) -> None:
        """Remove the rows whose moves a fault's row now reports. A fault can be reported after its tasks have moved."""
        for reason, group in list(self._latest_group_by_reason.items()):
            if all(move.new_id in reported_ids for move in group):
                banners.remove(("moves", group[0].new_id))
                del self._latest_group_by_reason[reason]

    def _add(self, move: TaskMove) -> list[TaskMove]:
        """Add the move to the latest group for its reason, or to a new one. Return that group."""
        group = self._latest_group_by_reason.get(move.reason)
        if group is None or not group[-1].is_recent(move.at):
            group = self._latest_group_by_reason[move.reason] = []
        group.append(move)
        return group
