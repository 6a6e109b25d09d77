"""Writes the rows of "What happened" for the elections that no fault's row reports, such as a transfer."""

from collections import deque

from swarmtui.console.model.cluster_assessment import ClusterAssessment
from swarmtui.console.model.cluster_snapshot import Banner
from swarmtui.console.model.happened.banner_history import BannerHistory
from swarmtui.console.model.happened.host_changes import HEARD_LATE_S
from swarmtui.console.model.happened.incident import SHOWN_FOR_S
from swarmtui.console.model.leaderships import LEADERSHIPS_MAX
from swarmtui.objects.events import Event
from swarmtui.objects.events.data import ReasonCode, reason_code

STARTUP_RULES = ("", ReasonCode.GENESIS, ReasonCode.ONLY_VOTER)  # an election for one of these reasons gets no row


class ElectionRows:
    """A win waits until `update` can decide whether it needs a row. No term is reported twice."""

    def __init__(self, banners: BannerHistory) -> None:
        self._banners = banners
        self._waiting_wins: list[Event] = []
        self._reported_terms: deque[int] = deque(maxlen=LEADERSHIPS_MAX)

    def record_win(self, win: Event) -> None:
        if reason_code(win) not in STARTUP_RULES:
            self._waiting_wins = [*self._waiting_wins[-LEADERSHIPS_MAX:], win]

    def record_reported(self, term: int) -> None:
        """Note that a row reports this term's election."""
        if term not in self._reported_terms:
            self._reported_terms.append(term)

    def update(self, assessment: ClusterAssessment, watched_since: float) -> None:
        """Drop each waiting win, write its row, or let it wait. The console has seen nothing before `watched_since`."""
        still_waiting = []
        for win in self._waiting_wins:
            age_s = assessment.now - win.time
            if win.term in self._reported_terms or age_s > SHOWN_FOR_S:
                continue
            if reason_code(win) == ReasonCode.DIAL_REFUSED and age_s < HEARD_LATE_S:
                still_waiting.append(win)  # the host is about to report the old leader's death
                continue
            # An election from before the console opened gets a row only if its winner still leads.
            leadership = assessment.leadership
            still_leads = win.node == leadership.name and win.term == leadership.term
            if win.time > watched_since or still_leads:
                self._write_row(win)
            elif win.term >= leadership.term:
                still_waiting.append(win)  # the winner's status may be yet to arrive
        self._waiting_wins = still_waiting

    def _write_row(self, win: Event) -> None:
        self.record_reported(win.term)
        text = f"election → {win.node} leads term {win.term}"
        row = Banner((text,), settled=True, ink="good", since=win.time, term=win.term, nodes=(win.node,))
        self._banners.write(("election", win.term), row)
