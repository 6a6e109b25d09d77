"""Every rule that an explanation cites, once, and which reason of the consensus (`raft/reasons.py`) comes from which.

"Raft paper" is the extended version of "In Search of an Understandable Consensus Algorithm" by Ongaro and Ousterhout;
"dissertation" is Ongaro's "Consensus: Bridging Theory and Practice". Rules without a source are not Raft's.
"""

from __future__ import annotations

from collections.abc import Mapping

import attrs


@attrs.frozen
class Rule:
    text: str
    source: str = ""


ELECTION = Rule(
    "A follower that hears no leader until its timer runs out becomes a candidate in a new term, sends RequestVote, and "
    "leads if a majority votes for it. Timers are random, so that one is usually first.",
    "Raft paper, section 5.2",
)
ONE_VOTE = Rule(
    "A manager has one vote in a term and gives it to the first suitable candidate that asks. So no two can have a majority. "
    "If the votes are split nobody wins, and a new term is tried.",
    "Raft paper, section 5.2",
)
UP_TO_DATE = Rule(
    "Nobody votes for a candidate whose log is behind its own: the term of the last entry decides, then the length. So the "
    "winner has every committed entry.",
    "Raft paper, section 5.4.1",
)
TERMS = Rule(
    "Terms are Raft's clock. A manager that sees a higher term adopts it and becomes a follower; a request from an older "
    "term is refused.",
    "Raft paper, section 5.1",
)
PRE_VOTE = Rule(
    "Before an election, a manager asks whether it would win. This pre-vote changes no term and binds nobody, so a manager "
    "that cannot win disturbs no one.",
    "Raft dissertation, section 9.6",
)
EARLY = Rule(
    "When the leader's port refuses connections its process is gone, so a manager asks for votes without waiting for its "
    "timer. A majority must still vote. This shortcut is swarmtui's own: the Raft paper always waits for the timer."
)
FIRST = Rule(
    "The first manager of a new cluster, and a manager that is the only voter, start an election at once. This shortcut "
    "is swarmtui's own: the Raft paper always waits for a timer."
)
RIVAL = Rule(
    "A manager that has just voted refuses the pre-votes of others for a moment, so that the election under way can "
    "finish. This rule is swarmtui's own."
)
LIVING_LEADER = Rule(
    "A manager that has heard a leader within the last election timeout votes for nobody. So one with a bad connection "
    "cannot unseat a leader that works.",
    "Raft paper, section 6",
)
HEARTBEAT = Rule(
    "The leader sends heartbeats (empty AppendEntries). A manager that hears one of its own term or a higher one follows "
    "the sender and starts its election timer again.",
    "Raft paper, section 5.2",
)
STEP_DOWN = Rule(
    "A leader that hears no majority for an election timeout steps down: it can commit nothing, and its clients should look "
    "for another.",
    "Raft dissertation, section 6.2",
)
TRANSFER = Rule(
    "A leader hands over by taking no more writes, bringing its successor's log up to date and telling it to stand at once.",
    "Raft dissertation, section 3.10",
)
MAJORITY = Rule(
    "Elections and writes need a majority of the managers. Any two majorities share a member, so two sides can never "
    "decide differently. Running tasks need no majority.",
    "Raft paper, sections 5.2 and 5.3",
)
COMMIT = Rule(
    "A leader commits an entry of its own term once a majority has it on disk, which it tracks in each follower's "
    "matchIndex. Only a committed entry is applied and acknowledged, and it is never lost.",
    "Raft paper, section 5.3",
)
OWN_TERM = Rule(
    "A leader counts copies only of entries of its own term: an older entry can be overwritten even when a majority has it "
    "(Figure 8). Committing an entry commits all before it, so a leader begins its term with an empty entry.",
    "Raft paper, sections 5.4.2 and 8",
)
REPAIR = Rule(
    "A follower accepts AppendEntries only if its log matches the leader's up to there. The leader lowers nextIndex to "
    "where they agree, and overwrites what follows. That was never committed, so no client was told it is done.",
    "Raft paper, section 5.3",
)
DURABLE = Rule(
    "A manager writes its term, vote and entries to disk before it answers for them. One whose disk hangs or forgets "
    "cannot be counted on.",
    "Raft paper, figure 2",
)
LEADER_ONLY = Rule(
    "Only the leader of the current term adds to the log. Clients ask again until they have found it.",
    "Raft paper, section 8",
)
READS = Rule(
    "A read is answered only after a majority has confirmed who leads; otherwise it might miss a newer leader's writes.",
    "Raft paper, section 8",
)
MEMBERS = Rule(
    "Who votes is itself an entry of the log. It changes one step at a time, so that old and new majorities overlap, and a "
    "new manager copies the log before it may vote.",
    "Raft paper, section 6; dissertation, chapter 4",
)
SNAPSHOT = Rule(
    "A snapshot of the state takes the place of old committed entries. A follower that needs those is sent the snapshot.",
    "Raft paper, section 7",
)
DROPPED = Rule(
    "A message that is damaged, or not meant for this manager, is treated as lost. Raft sends again until it has an answer.",
    "Raft paper, section 5.5",
)
LIMITS = Rule("Every queue has a limit. What exceeds it is refused at once, changes nothing, and may be sent again.")
ADMISSION = Rule(
    "A node serves only those who show a certificate of this cluster, as far as their role allows and within its limits, "
    "and takes no orders older than the ones it has."
)
PLACEMENT = Rule(
    "A task needs a node that is ready and active, has room for its reservations, meets its constraints and is below its "
    "maximum per node. Of those, the one with the fewest tasks of the service is taken, then the one with the fewest in all."
)
DESIRED_STATE = Rule(
    "A service says what should run. The leader compares that with what does run, and starts or stops tasks. A task never "
    "moves or restarts: a new one takes its slot, as the restart policy says. `restarts` counts these replacements."
)
UPDATE = Rule(
    "An update replaces tasks a few at a time and monitors each new one. If they fail, its failure action decides: pause (the "
    "default), roll back or continue."
)
TASK_REPORTS = Rule(
    "A node reports each change of a task to the leader. It becomes part of the cluster's state when its log entry is committed."
)
NODE_DOWN = Rule(
    "The leader cannot tell a silent node from a slow one, so it replaces a node's tasks only after the node timeout (twice "
    "that after an election), or, in the fast profile, once the node's port refuses connections."
)
DRAIN = Rule(
    "A drained node gets no tasks, and those it has are replaced elsewhere; tasks of global services just stop. A drained "
    "manager still votes. Tasks do not come back by themselves."
)
LEASE = Rule(
    "A lock is held as long as its holder renews its lease. The leader ends a lease that was not renewed in time."
)
GAP = Rule(
    "Time in which a node was paused or its machine slept counts as nobody's silence. Events that come faster than they are read are left out "
    "rather than slowing the cluster."
)
HOST = Rule(
    "The host is the nodes' power supply and network: it starts them, publishes ports and makes faults. It does not tell "
    "the managers who has failed; they have to find out."
)

_REASONS = {
    ELECTION: "timer",
    FIRST: "genesis only-voter",
    RIVAL: "rival",
    EARLY: "dial-refused",
    TRANSFER: "transfer-asked transfer leader-leaves",
    HEARTBEAT: "leader-heard",
    TERMS: "newer-term old-term wrong-term",
    ONE_VOTE: "election-lost voted peer-says no-reason",
    STEP_DOWN: "contact-lost",
    DURABLE: "disk-hangs entries-gone",
    LIVING_LEADER: "living-leader",
    UP_TO_DATE: "log-behind",
    LEADER_ONLY: "not-leader",
    MAJORITY: "no-quorum quorum",
    OWN_TERM: "own-term",
    MEMBERS: "made-voter voter-no-more removed no-voter in-flight members catch-up barred",
    READS: "no-leader leader-silent leader-changed leader-gone leadership-lost",
    REPAIR: "conflict",
    SNAPSHOT: "installing damaged-snapshot",
    LIMITS: "overload too-many-reads flood",
    DROPPED: "malformed another-cluster another-addressee impossible-match damaged-piece",
}
OF_REASON: Mapping[str, Rule] = {name: rule for rule, names in _REASONS.items() for name in names.split()}
"""By the `rule` in an event's data."""
