"""The reasons for every refusal, dropped message and role change.

A reason is a name plus operands; its text is formatted only when needed. The part of the name before the slash is the
`rule`, which callers act on (`not-leader`: retry elsewhere). The rest distinguishes cases of that rule.
"""

from collections.abc import Mapping
from typing import Any

import attrs

SAID_LENGTH_MAX = 200  # the longest text shown for a reason that this version does not know

REASONS: Mapping[str, str] = {
    # entering a role
    "genesis": "first manager of a new cluster",
    "timer": "timer ran out ({timer_ms} ms)",
    "timer/asked": "timer expired by the timeout command",
    "only-voter": "the only voter",
    "dial-refused": "connection to leader refused, {left_ms} ms left on the timer",
    "transfer-asked": "leadership transfer",
    "leader-heard": "heard from leader {leader}",
    "made-voter": "promoted to voter",
    # leaving a role
    "newer-term": "saw term {seen} from {of}",
    "newer-term/candidate": "saw term {seen} from candidate {of}",
    "election-lost": "lost the election, {refused} of {voters} refused",
    "contact-lost": "lost contact with a quorum: {heard} voters heard within {patience_ms} ms, {needed} needed",
    "disk-hangs": "no disk write completed for {patience_ms} ms",
    "voter-no-more": "no longer a voter",
    "voter-no-more/leader": "removed from the voters",
    "removed": "removed from the cluster by the configuration at index {index}",
    "removed/told": "{by} reports that this node was removed at index {index}",
    # the members change without an entry
    "snapshot": "from a snapshot",
    # an election cannot start
    "no-voter": "{node} is not a voter",
    "installing": "the snapshot up to {index} is being installed",
    # a vote or pre-vote is refused
    "living-leader": "{voter} heard from leader {leader} {age_ms} ms ago",
    "living-leader/itself": "{voter} is the leader and heard from a quorum {age_ms} ms ago",
    "rival": "{rival} is a candidate in term {mine}",
    "old-term/pre-vote": "term {asked} has already begun, the current term is {mine}",
    "old-term/vote": "term {asked} is stale, the current term is {mine}",
    "voted": "voted for {vote} in term {mine}",
    "log-behind": "the candidate's log ends at {its_last}/t{its_term}, the voter's at {my_last}/t{my_term}",
    "peer-says": "{said}",
    "no-reason": "{by} gave no reason",
    # a proposal, leadership transfer or membership change is refused
    "not-leader": "{node} is not the leader, the leader is {leader}",
    "not-leader/unknown": "{node} is not the leader, no leader is known",
    "wrong-term": "the request is for term {asked}, but this node leads term {mine}",
    "overload": "{waiting_bytes} bytes are pending, the limit is {limit_bytes}",
    "malformed/nothing": "empty proposal",
    "malformed/entry": "entry too large: {entry_bytes} bytes, the limit is {limit_bytes}",
    "malformed/configuration": "cannot propose a configuration directly; request a membership change",
    "no-quorum": "{answering} managers answer, {needed} are needed",
    "transfer": "leadership is being transferred to {heir}",
    "transfer/again": "leadership is already being transferred to {heir}",
    "transfer/itself": "{node} is already the leader",
    "transfer/silent": "{heir} is not a reachable voter",
    "transfer/nobody": "no reachable voter to transfer leadership to",
    "transfer/late": "{heir} did not take over within {patience_ms} ms",
    "own-term": "the leader's first entry (index {index}) is not committed yet",
    "in-flight": "the change at index {index} is not committed",
    "in-flight/joint": "the joint configuration at index {index} is still in effect",
    "quorum": (
        "{when} this change a majority is {needed} of {voters} voters ({names}), "
        "and {answer} of them answer: {answering}"
    ),
    "leader-leaves": "{leader} is the leader and must first transfer leadership to {heir}; retry there",
    "leader-leaves/nobody": "{leader} is the leader, and no remaining voter is reachable to take over",
    "members/nothing": "no changes requested",
    "members/twice": "a member is named twice: {named}",
    "members/joint": "cannot change members during a joint configuration",
    "members/waits": "{member} is already waiting to be promoted",
    "members/removed": "{member} ({id}) was removed; it can only return as a new member",
    "members/there": "{member} is already a {kind}",
    "members/stranger": "{member} is not a member",
    "members/gone": "{member} is not a member, it was removed",
    "members/full": "{removed} members have been removed, the limit is {limit}",
    "members/address": "{member} is already at {address}",
    "members/no-wish": "{member} is not waiting to be promoted",
    "members/impossible": "{fault}",
    "catch-up/slow": "the last of {rounds} rounds took {took_ms} ms; it stays a learner for now",
    "catch-up/silent": "no answer for {patience_ms} ms; it stays a learner for now",
    # a read is refused
    "no-leader": "no leader is known",
    "leader-silent": "leader {leader} did not answer in time",
    "leader-changed": "the leader changed",
    "leader-gone": "the leader is gone",
    "leadership-lost": "leadership was lost",
    "too-many-reads": "{waiting} reads are already pending",
    # AppendEntries or InstallSnapshot is rejected
    "entries-gone": "it acknowledged {acknowledged}, but its log matches only up to {kept}",
    "conflict": "entry {index} has term {here}, but term {asked} on the leader; the logs may match at {go_on_at}",
    "conflict/missing": "it has no entry {index}; the logs may match at {go_on_at}",
    "old-term/leader": "term {asked} is stale, the current term is {mine}",
    "damaged-snapshot": "snapshot checksum mismatch",
    # a message is dropped
    "another-cluster": "from cluster {cluster}",
    "another-addressee": "addressed to {target}",
    "malformed/message": "malformed, term {term}",
    "barred": "its sender was removed",
    "malformed/entries": "entries are not consecutive",
    "overload/apply": "{waiting_bytes} bytes are waiting to be applied, the limit is {limit_bytes}",
    "impossible-match": "acknowledges {match}, but the leader's log ends at {last}",
    "damaged-piece": "checksum mismatch in the chunk at offset {offset}",
}
"""The text template of each reason, by name."""


@attrs.frozen(init=False)
class Why:
    """A reason and its operands, such as `Why("timer", timer_ms=812)`. `str()` formats it."""

    name: str
    operands: Mapping[str, Any]

    def __init__(self, name: str, /, **operands: Any) -> None:
        self.__attrs_init__(name, operands)

    @property
    def rule(self) -> str:
        return self.name.partition("/")[0]

    def __str__(self) -> str:
        return REASONS[self.name].format(**self.operands)


def reason_from_peer(name: str, operands: Mapping[str, Any]) -> Why:
    """Build a reason received from a peer, falling back to its raw name and operands if it cannot be formatted."""
    why = Why(name, **operands)
    try:
        str(why)
    except KeyError, IndexError, ValueError, AttributeError, TypeError:
        figures = " ".join(f"{key}={value}" for key, value in operands.items())
        return Why("peer-says", said=f"{name} {figures}".rstrip()[:SAID_LENGTH_MAX])
    return why
