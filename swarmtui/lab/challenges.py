"""Challenges: one rule is off, and the student causes a violation in as few moves as possible."""

from collections.abc import Mapping

import attrs

from swarmtui.lab.judge import Harm

GOALS = {
    Harm.TWO_LEADERS: "Elect two leaders in one term",
    Harm.WRITE_LOST: "Lose an acknowledged write",
    Harm.STALE_READ: "Get a stale answer to a read",
}


@attrs.frozen
class Challenge:
    """A challenge to cause `harm` while `rule` is off. `par` is the number of moves in a known solution."""

    rule: str
    harm: Harm
    par: int
    hints: tuple[str, ...]

    @property
    def goal(self) -> str:
        return GOALS[self.harm]

    def grade(self, moves_to_solve: int | None) -> str:
        if moves_to_solve is None:
            return f"Not solved. Goal: {self.goal.lower()}."
        return f"Solved in {moves_to_solve} moves (par {self.par})."


CHALLENGES: Mapping[str, Challenge] = {
    f"break-{challenge.rule}": challenge
    for challenge in (
        Challenge(
            "vote-once",
            Harm.TWO_LEADERS,
            3,
            (
                "You need two candidates in the same term.",
                "Expire two election timers before you deliver any message.",
            ),
        ),
        Challenge(
            "persist-vote",
            Harm.TWO_LEADERS,
            6,
            (
                "A node that restarts remembers its term, but not its vote.",
                "Start two candidates. Crash and restart the third node between their requests.",
            ),
        ),
        Challenge(
            "up-to-date-log",
            Harm.WRITE_LOST,
            14,
            (
                "A leader that is cut off can still make its log longer.",
                "Let the other two nodes elect a leader and acknowledge a write.",
                "Heal the partition. The old leader must step down before it can be a candidate.",
            ),
        ),
        Challenge(
            "commit-own-term",
            Harm.WRITE_LOST,
            22,
            (
                "Follow the scene figure-8, but use partitions: a node that crashes cannot answer its client.",
                "Leave a write on n1 alone. Then elect n3, and keep its no-op entry from the others.",
                "Elect n1 again and deliver the write to n2, but not the no-op entry after it. Then elect n3.",
            ),
        ),
        Challenge(
            "sync-before-reply",
            Harm.WRITE_LOST,
            11,
            (
                "Stall a follower's disk with F. It still tells the leader that it has each entry.",
                "Keep the third node from getting the write, then crash and restart the follower.",
                "Two nodes without the write are a majority. Let them elect a leader.",
            ),
        ),
        Challenge(
            "read-quorum",
            Harm.STALE_READ,
            8,
            (
                "A leader that is cut off does not know that it has been replaced.",
                "Complete a write on the new leader, then read from the old one.",
            ),
        ),
    )
}
