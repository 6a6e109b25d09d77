"""Handles RequestVote: decides whether to grant a vote or pre-vote (sections 5.2 and 5.4.1).

A node that has heard from its leader within an election timeout refuses both, without adopting the request's term. So
does a leader in contact with a quorum. This keeps a node that returns from a partition from deposing a healthy leader
(section 6; dissertation 4.2.3). Leadership transfers are exempt.
"""

from swarmtui.raft.candidate import Candidate
from swarmtui.raft.follower import Follower
from swarmtui.raft.messages import VoteReply, VoteRequest
from swarmtui.raft.notes import Note
from swarmtui.raft.reasons import Why
from swarmtui.raft.state import RaftState


def answer_vote_request(core: RaftState, request: VoteRequest) -> None:
    age = core.role.contact_age()
    if age is not None and not request.transfer:
        voter = core.name(core.node_id)
        leader = core.role.leader
        age_ms = round(age * 1000)
        if leader == core.node_id:
            _refuse(core, request, Why("living-leader/itself", voter=voter, age_ms=age_ms))
        else:
            _refuse(core, request, Why("living-leader", voter=voter, leader=core.name(leader), age_ms=age_ms))
        if request.pre and isinstance(core.role, Follower) and request.source in core.members.voters:
            core.role.refused_pre_votes[request.source] = request
    elif request.pre:
        answer_pre_vote(core, request)
    else:
        _answer_vote(core, request)


def answer_pre_vote(core: RaftState, request: VoteRequest) -> None:
    """Reply whether we would grant this vote. Our term, vote and election timer do not change (dissertation 9.6)."""
    ballot = core.ballot
    could_vote = request.term > ballot.term or (request.term == ballot.term and ballot.may_vote_for(request.source))
    rival = _recent_candidate(core)
    if rival and rival != request.source:
        # A second candidate could split the vote.
        _refuse(core, request, Why("rival", rival=core.name(rival), mine=ballot.term))
    elif not could_vote:
        _refuse(core, request, Why("old-term/pre-vote", asked=request.term, mine=ballot.term))
    elif not core.log.is_up_to_date(request.last_term, request.last_index):
        _refuse(core, request, _log_behind_reason(core, request))
    else:
        core.narrate(Note.PRE_VOTE_GRANTED, to=core.name(request.source), asked=request.term)
        core.early_pre_vote = None  # let the other node win; if it does not, the election timer still runs
        if isinstance(core.role, Candidate):
            core.role.break_tie(request.source)
        core.send(_grant(core, request))


def _recent_candidate(core: RaftState) -> str:
    """Return the candidate of an election that has just started and may still succeed, or ""."""
    if isinstance(core.role, Candidate) and not core.role.pre:
        return "" if core.role.is_overdue() else core.node_id
    voted_at = core.ballot.voted_at
    if voted_at is None or core.role.leader or core.now >= voted_at + core.options.election_overdue_after_s:
        return ""
    return core.ballot.vote


def _answer_vote(core: RaftState, request: VoteRequest) -> None:
    """Grant the vote if the term is current, votedFor allows it and the candidate's log is up-to-date (Figure 2)."""
    ballot = core.ballot
    if request.term > ballot.term:
        why = Why("newer-term/candidate", seen=request.term, of=core.name(request.source), mine=ballot.term)
        core.become_follower(request.term, "", why)
    if request.term < ballot.term:
        _refuse(core, request, Why("old-term/vote", asked=request.term, mine=ballot.term))
    elif not ballot.may_vote_for(request.source):
        _refuse(core, request, Why("voted", vote=core.name(ballot.vote), mine=ballot.term))
    elif not core.log.is_up_to_date(request.last_term, request.last_index):
        _refuse(core, request, _log_behind_reason(core, request))
    else:
        vote_for(core, _grant(core, request))


def vote_for(core: RaftState, grant: VoteReply) -> None:
    """Record the vote, reset the election timer, and send `grant` once the vote is durable."""
    ballot = core.ballot
    candidate = grant.target
    if ballot.vote != candidate:
        ballot.change(ballot.term, candidate, core.log.next_sequence)
        core.narrate(Note.VOTE_GRANTED, to=core.name(candidate))
    core.early_pre_vote = None
    ballot.voted_at = core.now
    if isinstance(core.role, Follower):
        core.role.timer = core.new_timer()
    # If the grant left first, we could crash before the write, forget the vote, and grant another candidate the same
    # term. Each would count us in its majority, and the term would have two leaders.
    # Fails without it: tests/raft/scripts/S08_vote_waits_for_the_disk.txt, and the lab's scene forgotten-vote
    if core.hard_state_is_durable:
        core.send(grant)
    else:
        ballot.owed = grant


def _log_behind_reason(core: RaftState, request: VoteRequest) -> Why:
    its_last = request.last_index
    its_term = request.last_term
    return Why("log-behind", its_last=its_last, its_term=its_term, my_last=core.log.last, my_term=core.log.last_term)


def _grant(core: RaftState, request: VoteRequest) -> VoteReply:
    return VoteReply(
        cluster=core.cluster,
        source=core.node_id,
        target=request.source,
        term=request.term,
        granted=True,
        pre=request.pre,
    )


def _refuse(core: RaftState, request: VoteRequest, why: Why) -> None:
    core.narrate(Note.PRE_VOTE_REFUSED if request.pre else Note.VOTE_REFUSED, why, to=core.name(request.source))
    core.send(
        VoteReply(
            cluster=core.cluster,
            source=core.node_id,
            target=request.source,
            term=core.ballot.term,
            granted=False,
            pre=request.pre,
            why=why,
        )
    )
