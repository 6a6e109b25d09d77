"""Chooses the suggestion for a newcomer that "What happened" shows below its rows."""

from swarmtui.console.drawing.ink import Line
from swarmtui.console.keys.commands import KeyTarget
from swarmtui.console.keys.table import KeyHints
from swarmtui.console.model.cluster_snapshot import ClusterSnapshot
from swarmtui.console.panes.nodes.node_cards import has_fresh_election
from swarmtui.console.view import View

REPLAY_HINT_S = 15.0


class Hints:
    """Suggests killing the leader until the first fault, and then once to watch the election again."""

    def __init__(self) -> None:
        self._replay_until: float | None = None

    def stop_suggesting_replay(self) -> None:
        self._replay_until = 0.0

    def hint(self, view: View, target: KeyTarget | None, keys: KeyHints) -> Line:
        if view.held_at is None and self._suggests_replay(view.snapshot):
            return _sentence(" Too fast? Press ", keys.shown["time.election"], " to watch the election again, slowly.")
        if not view.watch and _is_untouched_leader(target, view.snapshot):
            return _sentence(
                " Try it: press ", keys.shown["target.kill"], " to kill the leader, and watch the election."
            )
        return ()

    def _suggests_replay(self, snapshot: ClusterSnapshot) -> bool:
        """Whether to suggest the replay now. It waits until the tasks have moved, or the user would miss that."""
        is_over = not snapshot.moves and (snapshot.banner is None or snapshot.banner.settled)
        if not (is_over and has_fresh_election(snapshot)):
            return False
        if self._replay_until is None:
            self._replay_until = snapshot.now + REPLAY_HINT_S
        return snapshot.now < self._replay_until


def _is_untouched_leader(target: KeyTarget | None, snapshot: ClusterSnapshot) -> bool:
    """Whether the leader is selected, nothing has happened yet, and the cluster would survive its death."""
    if snapshot.faults or snapshot.earlier_banners or not snapshot.quorum.held or not snapshot.quorum.may_fail:
        return False
    return target == KeyTarget("node", snapshot.leadership.name)


def _sentence(before: str, key: str, after: str) -> Line:
    """Return a sentence with the key highlighted, or no text if the action has no key."""
    return ((before, ""), (key, "key"), (after, "")) if key else ()
