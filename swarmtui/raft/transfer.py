"""Leadership transfer: brings the target's log up to date, then sends it TimeoutNow (dissertation 3.10)."""

from collections.abc import Container

from swarmtui.raft.effects import Accepted, Refused
from swarmtui.raft.messages import TimeoutNow
from swarmtui.raft.notes import Note
from swarmtui.raft.reasons import Why
from swarmtui.raft.replication import Replication
from swarmtui.raft.state import RaftState


class Transfer:
    """The state of a leadership transfer.

    `target` is "" if none is in progress. Proposals are refused until the leader steps down or the transfer times out
    at `gives_up_at`.
    """

    def __init__(self, core: RaftState, replication: Replication) -> None:
        self.core = core
        self.replication = replication
        self.target = ""
        self.gives_up_at = 0.0
        self.asked = False

    def on_request(self, ticket: int, target: str) -> None:
        core = self.core
        if self.target:
            why = Why("transfer/again", heir=core.name(self.target))
        elif target == core.node_id:
            why = Why("transfer/itself", node=core.name(target))
        elif not (chosen := self.choose_target(target)):
            why = Why("transfer/silent", heir=core.name(target)) if target else Why("transfer/nobody")
        else:
            core.emit(Accepted(ticket, core.ballot.term, 0))
            self.begin(chosen)
            return
        core.emit(Refused(ticket, why))

    def begin(self, target: str) -> None:
        core = self.core
        self.target = target
        self.asked = False
        self.gives_up_at = core.now + core.options.transfer_timeout_s
        core.narrate(Note.TRANSFER_BEGUN, target=core.name(target))
        self.advance()

    def choose_target(self, target: str = "", among: Container[str] | None = None) -> str:
        """Return `target`, or by default the most up-to-date voter in `among`. Return "" if none is reachable."""
        in_contact = [
            id
            for id in self.replication.responsive_voters()
            if id != self.core.node_id and (among is None or id in among)
        ]
        if target:
            return target if target in in_contact else ""
        return max(in_contact, key=lambda id: (self.replication.progress[id].match, id), default="")

    def advance(self) -> None:
        """Send TimeoutNow once the target's matchIndex reaches the end of the log."""
        if not self.target or self.asked:
            return
        progress = self.replication.progress.get(self.target)
        if progress is not None and progress.match == self.core.log.last:
            self.asked = True
            self.send_timeout_now(self.target)

    def send_timeout_now(self, target: str) -> None:
        """Tell `target` to start an election immediately."""
        core = self.core
        core.send(TimeoutNow(cluster=core.cluster, source=core.node_id, target=target, term=core.ballot.term))

    def tick(self) -> None:
        if self.target and self.core.now >= self.gives_up_at:
            name = self.core.name(self.target)
            patience_ms = round(self.core.options.transfer_timeout_s * 1000)
            self.core.narrate(Note.TRANSFER_GIVEN_UP, Why("transfer/late", heir=name, patience_ms=patience_ms))
            self.target = ""
