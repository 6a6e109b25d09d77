"""The rules that explanations cite, and the rule behind each reason in `raft/reasons.py`.

"Raft paper" is the extended version of "In Search of an Understandable Consensus Algorithm" by Ongaro and Ousterhout;
"dissertation" is Ongaro's "Consensus: Bridging Theory and Practice". Rules without a source are not part of Raft.
"""

from collections.abc import Mapping

import attrs

from swarmtui.placement.filters import describe_requirements


@attrs.frozen
class CitedRule:
    text: str
    source: str = ""


ELECTION = CitedRule(
    "A follower that hears from no leader before its timer runs out becomes a candidate in a new term, sends "
    "RequestVote, and wins if a majority votes for it. Timeouts are randomized to make split votes rare.",
    "Raft paper, section 5.2",
)
ONE_VOTE = CitedRule(
    "A manager has one vote in a term and gives it to the first suitable candidate that asks. So at most one can win. "
    "If the votes are split nobody wins, and a new term begins.",
    "Raft paper, section 5.2",
)
UP_TO_DATE = CitedRule(
    "A manager never votes for a candidate whose log is behind its own: the term of the last entry decides, then the "
    "length. So the winner has every committed entry.",
    "Raft paper, section 5.4.1",
)
TERMS = CitedRule(
    "Terms are Raft's clock. A manager that sees a higher term adopts it and becomes a follower; a request from an "
    "older term is refused.",
    "Raft paper, section 5.1",
)
PRE_VOTE = CitedRule(
    "Before an election, a manager asks whether it would win. This pre-vote changes no term and is not binding, so a "
    "manager that cannot win does not disrupt the cluster.",
    "Raft dissertation, section 9.6",
)
EARLY = CitedRule(
    "When the leader's port refuses connections its process is gone, so a manager asks for votes without waiting for "
    "its timer. A majority must still vote. This shortcut is swarmtui's own: the Raft paper always waits for the "
    "timer."
)
FIRST = CitedRule(
    "The first manager of a new cluster, and a manager that is the only voter, start an election at once. This "
    "shortcut is swarmtui's own: the Raft paper always waits for a timer."
)
RIVAL = CitedRule(
    "A manager that has just voted refuses the pre-votes of others for a moment, so that the election under way can "
    "finish. This rule is swarmtui's own."
)
LIVING_LEADER = CitedRule(
    "A manager that has heard from a leader within the last election timeout refuses to vote. So one with a bad "
    "connection cannot depose a healthy leader.",
    "Raft paper, section 6",
)
HEARTBEAT = CitedRule(
    "The leader sends heartbeats (empty AppendEntries). A manager that receives one from its own term or a higher "
    "one follows the sender and resets its election timer.",
    "Raft paper, section 5.2",
)
STEP_DOWN = CitedRule(
    "A leader that cannot reach a majority for an election timeout steps down: it cannot commit, and its clients "
    "should look for another.",
    "Raft dissertation, section 6.2",
)
TRANSFER = CitedRule(
    "To transfer leadership, the leader stops accepting writes, brings its successor's log up to date and tells it to "
    "start an election immediately (TimeoutNow).",
    "Raft dissertation, section 3.10",
)
MAJORITY = CitedRule(
    "Elections and writes need a majority of the managers. Any two majorities share a member, so two sides can never "
    "decide differently. Running tasks need no majority.",
    "Raft paper, sections 5.2 and 5.3",
)
COMMIT = CitedRule(
    "A leader commits an entry of its own term once a majority has it on disk, which it tracks in each follower's "
    "matchIndex. Only a committed entry is applied and acknowledged, and it is never lost.",
    "Raft paper, section 5.3",
)
OWN_TERM = CitedRule(
    "A leader counts copies only of entries of its own term: an older entry can be overwritten even when a majority "
    "has it (Figure 8). Committing an entry commits all before it, so a leader begins its term with an empty entry.",
    "Raft paper, sections 5.4.2 and 8",
)
REPAIR = CitedRule(
    "A follower accepts AppendEntries only if its log matches the leader's up to there. The leader lowers nextIndex to "
    "where they match and overwrites the rest. Those entries were never committed or acknowledged to a client.",
    "Raft paper, section 5.3",
)
DURABLE = CitedRule(
    "A manager writes its term, vote and entries to disk before it responds. One whose disk hangs or loses data "
    "cannot be counted on.",
    "Raft paper, figure 2",
)
LEADER_ONLY = CitedRule(
    "Only the leader of the current term appends to the log. Clients retry until they find it.",
    "Raft paper, section 8",
)
READS = CitedRule(
    (
        "A read is answered only after a majority has confirmed the leader; "
        "otherwise it might miss a newer leader's writes."
    ),
    "Raft paper, section 8",
)
MEMBERS = CitedRule(
    "The set of voters is stored in the log. It changes one step at a time, so that old and new majorities overlap, "
    "and a new manager copies the log before it may vote.",
    "Raft paper, section 6; dissertation, chapter 4",
)
SNAPSHOT = CitedRule(
    "A snapshot of the state replaces old committed entries. A follower that still needs them is sent the snapshot "
    "(InstallSnapshot).",
    "Raft paper, section 7",
)
DROPPED = CitedRule(
    "A message that is damaged, or not meant for this manager, is treated as lost. Raft retries until it gets a reply.",
    "Raft paper, section 5.5",
)
LIMITS = CitedRule("Every queue has a limit. A request over the limit is refused, changes nothing, and can be retried.")
ADMISSION = CitedRule(
    "A node serves only clients with a certificate from this cluster, subject to their role and its own limits, "
    "and ignores assignments older than the ones it has."
)
PLACEMENT = CitedRule(
    f"{describe_requirements()} A spread preference narrows those to the group with the fewest tasks of the service. "
    "Then the node with the fewest tasks of the service is chosen, and then the one with the fewest in total."
)
DESIRED_STATE = CitedRule(
    "A service says what should run. The leader compares that with what does run, and starts or stops tasks. A task "
    "never moves or restarts: a new one takes its slot, as the restart policy says. `restarts` counts these "
    "replacements."
)
UPDATE = CitedRule(
    "An update replaces tasks a few at a time and monitors each new one. If they fail, its failure action decides: "
    "pause (the default), roll back or continue."
)
TASK_REPORTS = CitedRule(
    "A node reports each change of a task to the leader. "
    "It becomes part of the cluster's state when its log entry is committed."
)
NODE_DOWN = CitedRule(
    "The leader cannot tell a silent node from a slow one, so it replaces a node's tasks only after the node timeout "
    "(twice that after an election), or, in the fast profile, once the node's port refuses connections."
)
DRAIN = CitedRule(
    "A drained node gets no tasks, and those it has are replaced elsewhere; tasks of global services just stop. A "
    "drained manager still votes. Tasks do not come back by themselves."
)
LEASE = CitedRule(
    "A lock is held as long as its holder renews its lease. The leader expires a lease that was not renewed in time."
)
GAP = CitedRule(
    "Time during which a node was paused or its machine was asleep does not count towards timeouts. "
    "Events that arrive faster than they are read are dropped "
    "rather than slowing the cluster."
)
HOST = CitedRule(
    "The host is the nodes' power supply and network: it starts them, publishes ports and injects faults. It does "
    "not tell the managers who has failed; they have to find out."
)

# For each rule, the codes of the reasons that it explains, separated by spaces.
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
    SNAPSHOT: "snapshot installing damaged-snapshot",
    LIMITS: "overload too-many-reads flood",
    DROPPED: "malformed another-cluster another-addressee impossible-match damaged-piece",
}
BY_REASON: Mapping[str, CitedRule] = {name: rule for rule, names in _REASONS.items() for name in names.split()}
"""Maps the `rule` field of an event to the rule to cite."""
