"""Records each term's leader, so that an incident reported late can find the leaders before and after it.

Times are the nodes' own timestamps. A leader's first commit marks when writes resumed, because it commits nothing
before an entry of its own term (Raft, section 5.4.2).
"""

import math
from collections.abc import Iterable

import attrs

from swarmtui.explain.elections import split_votes
from swarmtui.explain.event_fields import recipient, voters_at_win, winning_votes
from swarmtui.objects.events import Event
from swarmtui.objects.events.data import EventName, RaftRole, event_name, new_role
from swarmtui.objects.membership import TERMS_SKIPPED

LEADERSHIPS_MAX = 50


@attrs.define
class LeadershipSpan:
    """One term's leader, and the `votes` known to have elected it.

    `base` is the highest known commit index at the start of the term. `wrote_at` is when the leader first committed.
    `voters` are those who could vote in its election, if that was reported.
    """

    name: str
    term: int
    led_at: float
    base: int
    wrote_at: float | None = None
    won_at: float = math.inf  # the time of the election's event, if that was seen
    votes: tuple[str, ...] = ()
    voters: tuple[str, ...] = ()


class Leaderships:
    """The last LEADERSHIPS_MAX terms that had a leader."""

    def __init__(self) -> None:
        self._leaderships: dict[int, LeadershipSpan] = {}
        self._highest_commit = 0
        self._votes: dict[int, dict[str, tuple[str, float]]] = {}  # the candidate and the time, by term and voter

    def record_commit(self, commit: int) -> None:
        self._highest_commit = max(self._highest_commit, commit)

    def record_leader(self, name: str, term: int, moment: float) -> LeadershipSpan:
        """Record that a node has led `term` since `moment`. The earliest reported time wins."""
        span = self._leaderships.get(term)
        if span is None:
            span = self._leaderships[term] = LeadershipSpan(name, term, moment, self._highest_commit)
            while len(self._leaderships) > LEADERSHIPS_MAX:
                del self._leaderships[min(self._leaderships)]
        elif span.name == name:
            span.led_at = min(span.led_at, moment)
        return span

    def apply_event(self, event: Event) -> None:
        """Record the win, the vote or the first commit that the event reports, if any."""
        name = event_name(event)
        if new_role(event) == RaftRole.LEADER:
            self._record_win(event)
        elif name == EventName.VOTE_GRANTED and recipient(event):
            self.record_vote(event.node, recipient(event), event.term, event.time)
        elif name == EventName.LEADING:
            self.record_write(event.term, event.time)

    def _record_win(self, win: Event) -> None:
        span = self.record_leader(win.node, win.term, win.time)
        span.won_at = win.time
        span.votes = tuple(winning_votes(win))
        span.voters = tuple(voters_at_win(win))

    def record_write(self, term: int, moment: float, commit: int | None = None) -> None:
        """Record when the leader of `term` first committed. `commit` is its commit index, if known."""
        span = self._leaderships.get(term)
        if span is None or (commit is not None and commit <= span.base):
            return
        if span.wrote_at is None or moment < span.wrote_at:
            span.wrote_at = moment

    def record_vote(self, voter: str, candidate: str, term: int, moment: float) -> None:
        self._votes.setdefault(term, {})[voter] = candidate, moment
        if len(self._votes) > LEADERSHIPS_MAX:
            del self._votes[min(self._votes)]

    def votes_for(self, name: str, term: int, reported: Iterable[str]) -> tuple[frozenset[str], frozenset[str]]:
        """Return the votes that count for `name` in `term`, and the late ones. Only a winner has late votes.

        `reported` are the nodes whose status says that they voted for it.
        """
        span = self._leaderships.get(term)
        if span is None or span.name != name:
            return frozenset(reported), frozenset()
        cast_at = dict.fromkeys(reported, span.led_at)
        for voter, (candidate, moment) in self._votes.get(term, {}).items():
            if candidate == name:
                cast_at[voter] = moment
        return split_votes(span.votes, cast_at, span.won_at)

    def awaits_first_commit(self, term: int) -> bool:
        """Whether the win of `term` was seen, and no commit since. With the win unseen, a commit may be missed too."""
        span = self._leaderships.get(term)
        return span is not None and span.won_at < math.inf and span.wrote_at is None

    def voters_in(self, term: int) -> tuple[str, ...]:
        span = self._leaderships.get(term)
        return () if span is None else span.voters

    def last_before(self, moment: float) -> LeadershipSpan | None:
        """Return the leadership with the highest term among those that began before `moment`."""
        earlier = [span for span in self._leaderships.values() if span.led_at < moment]
        return max(earlier, key=lambda span: span.term, default=None)

    def first_of_forced_cluster(self) -> LeadershipSpan | None:
        """Return the first known leadership since `--force-new-cluster` last raised the term."""
        lowest = max(TERMS_SKIPPED, max(self._leaderships, default=0) - TERMS_SKIPPED + 1)
        spans = (span for span in self._leaderships.values() if span.term >= lowest)
        return min(spans, key=lambda span: span.term, default=None)

    def started_since(self, moment: float) -> list[LeadershipSpan]:
        """Return the leaderships that began at or after `moment`, in term order."""
        by_term = (self._leaderships[term] for term in sorted(self._leaderships))
        return [leadership for leadership in by_term if leadership.led_at >= moment]
