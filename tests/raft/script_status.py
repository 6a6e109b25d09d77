"""Formats a node's status as one line, for the golden scripts."""

from swarmtui.raft.status import PeerStatus, Status
from swarmtui.raft.text import catch_up_line


def status_line(status: Status) -> str:
    """Format a status: `n1 leader t3 vote n1 leader n1 log 1..7 durable 7 commit 7 applied 7`, then a leader's
    peers.
    """
    line = (
        f"{status.node} {status.role.value} t{status.term} vote {status.vote or '-'} leader {status.leader or '-'} "
        f"log {status.first}..{status.last} durable {status.durable} commit {status.commit} applied {status.applied}"
    )
    if status.snapshot:
        line += f" snapshot {status.snapshot}"
    if status.expelled:
        line += " expelled"
    return line + "".join(f" | {peer} {peer_line(peer_status)}" for peer, peer_status in status.peers.items())


def peer_line(status: PeerStatus) -> str:
    """Format a peer: `replicate match 7 next 8`, or `probe match 2 next 3 learner round 1 to 9`."""
    line = f"{status.state} match {status.match} next {status.next}"
    if status.in_flight:
        line += f" in flight {status.in_flight}"
    if not status.votes:
        line += " learner"
    if status.catch_up is not None:
        line += " " + catch_up_line(status.catch_up)
    return line
