"""Machine-readable reasons (`rule`) for refusals and outcomes.

These names are part of the protocol, while the sentence that accompanies a rule may change. Only rules that code
branches on are listed here. Each store verdict (`objects.operations.Verdict`) is also a rule.
"""

# `raft.reasons` uses the same names. It cannot import them from here, so a test checks that they match.
NO_QUORUM = "no-quorum"  # this manager cannot reach a majority
NO_LEADER = "no-leader"
NOT_LEADER = "not-leader"
WRONG_TERM = "wrong-term"  # the node is the leader, but not in the requested term
TRANSFER = "transfer"  # the leader is transferring its leadership

OVERWRITTEN = "overwritten"  # a new leader replaced the entry; the write can be retried there
LOST = "lost"  # the request was sent but no answer arrived, so the outcome is unknown
NOT_A_MANAGER = "not-a-manager"  # a worker has no log or store to answer from

INTERNAL = "internal"  # the call raised an unexpected exception
TOO_MANY = "too-many"  # in a Goodbye: too many connections
TOO_LARGE = "too-large"  # the call was carried out, but its answer does not fit in a frame

CHECK_BEFORE_RETRY = "check whether it was applied before retrying"  # advice for a write with an unknown outcome
