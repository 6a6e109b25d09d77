"""The timeouts and limits of the Raft core."""

import attrs

SILENCE_LEAST_S = 0.5  # the minimum of `silence_s`, because a busy but healthy peer can take this long to reply
CANDIDACY_PATIENCE_MAX_S = 0.1


class InvalidOptions(ValueError):
    """The options are inconsistent."""


@attrs.frozen(kw_only=True)
class RaftOptions:
    heartbeat_s: float = 0.1
    election_timeout_s: float = 0.5  # each timer is randomized in [1x, 2x) (section 5.2)
    early_pre_vote: bool = True  # start a pre-vote when the leader's port refuses connections
    early_rank_s: float = 0.002  # multiplied by a node's rank to stagger early pre-votes
    early_retries_s: tuple[float, ...] = (0.005, 0.010, 0.020, 0.040)
    commit_notice_s: float = 0.003  # delay before an idle follower is sent a new commitIndex
    append_bytes_max: int = 1024 * 1024  # size of the entries in one AppendEntries
    inflight_messages_max: int = 256  # unacknowledged AppendEntries per peer
    inflight_bytes_max: int = 2 * 1024 * 1024  # per peer; a larger burst to a lagging peer would delay writes
    uncommitted_bytes_max: int = 64 * 1024 * 1024  # unapplied backlog above which a node refuses new entries
    reads_waiting_max: int = 10_000
    read_timeout_s: float = 1.0  # how long a follower waits for a read index
    snapshot_chunk_bytes: int = 256 * 1024
    keep_entries: int = 500  # entries kept after compaction for slow followers, as in swarmkit
    keep_bytes_max: int = 64 * 1024 * 1024  # limit on the entries kept for followers that have needed no snapshot
    transfer_timeout_s: float = 1.0
    catch_up_rounds_max: int = 10  # rounds before a learner's promotion is paused (dissertation 4.2.1)
    catch_up_pause_s: float = 5.0  # how long a promotion is paused; a learner that is silent this long is paused too

    @property
    def silence_s(self) -> float:
        """How long a peer may be silent before the leader reports it. Stepping down takes a full election timeout."""
        return min(max(2 * self.heartbeat_s, SILENCE_LEAST_S), self.election_timeout_s)

    @property
    def election_overdue_after_s(self) -> float:
        """The time allowed for an election. Until it is over, a node that has voted refuses other pre-votes."""
        return min(CANDIDACY_PATIENCE_MAX_S, self.election_timeout_s)

    def __attrs_post_init__(self) -> None:
        if not 0 < self.heartbeat_s * 2 <= self.election_timeout_s:
            raise InvalidOptions(
                f"election_timeout {self.election_timeout_s:g} s must be at least "
                f"twice heartbeat {self.heartbeat_s:g} s"
            )
        if self.inflight_messages_max < 1 or self.append_bytes_max < 1:
            raise InvalidOptions("the append window must hold at least one message of one byte")
