"""The notes that the core makes for observers, and their operands. A node turns each note into an event."""

import enum
from typing import TypedDict


class Topic(enum.StrEnum):
    ELECTION = "election"
    RAFT = "raft"


class Note(enum.StrEnum):
    """What happened. Journals and recordings store these values, so they never change."""

    NO_PRE_VOTE_ASKED = "no pre-vote asked"
    PRE_VOTE_ASKED_AGAIN = "pre-vote asked again"
    PRE_VOTE_GRANTED = "pre-vote granted"
    PRE_VOTE_REFUSED = "pre-vote refused"
    VOTE_GRANTED = "vote granted"
    VOTE_REFUSED = "vote refused"

    APPEND_REFUSED = "append refused"
    TRUNCATED = "truncated"
    ACKNOWLEDGED_ENTRIES_ARE_GONE = "acknowledged entries are gone"
    HEARS_NO_MAJORITY = "hears no majority"
    HEARS_A_MAJORITY_AGAIN = "hears a majority again"

    SNAPSHOT_BEGUN = "snapshot begun"
    SNAPSHOT_RECEIVED = "snapshot received"
    SNAPSHOT_REFUSED = "snapshot refused"

    TRANSFER_BEGUN = "transfer begun"
    TRANSFER_GIVEN_UP = "transfer given up"

    MEMBERS = "members"
    PROMOTED = "promoted"
    PROMOTION_WAITS = "promotion waits"
    CATCHING_UP_GIVEN_UP = "catching up given up"

    GAP = "gap"
    DROPPED = "dropped"

    @property
    def topic(self) -> Topic:
        return Topic.ELECTION if self in _ELECTION_NOTES else Topic.RAFT


_ELECTION_NOTES = (
    Note.NO_PRE_VOTE_ASKED,
    Note.PRE_VOTE_ASKED_AGAIN,
    Note.PRE_VOTE_GRANTED,
    Note.PRE_VOTE_REFUSED,
    Note.VOTE_GRANTED,
    Note.VOTE_REFUSED,
)
REFUSALS = (Note.PRE_VOTE_REFUSED, Note.VOTE_REFUSED, Note.APPEND_REFUSED, Note.SNAPSHOT_REFUSED)


class NoteOperands(TypedDict, total=False):
    to: str  # the node that gets the answer or the snapshot
    by: str  # the voter, if the candidate reports the refusal
    asked: int  # the term for which a pre-vote was granted
    index: int  # the snapshot's last index
    needs: int  # the compacted entry that a follower needs
    size_bytes: int  # of the snapshot
    kept: int  # how many entries stay in the log after the snapshot
    after: int  # the last index after a truncation
    last: int  # the last index before it
    who: str  # the learners that were promoted or given up
    of: str  # the peers whose promotion waits, or whose entries are gone
    target: str  # of a leadership transfer
    configuration: str  # the new members
    since: int  # the index of their configuration
    kind: str  # the class of a dropped message
    source: str  # the ID of its sender
