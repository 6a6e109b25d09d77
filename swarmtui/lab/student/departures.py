"""Compares one step of a student's node with the rules of the paper's Figure 2.

A departure is no failure, because right code may depart from the figure. Once a run has failed, its first departure is
usually the place to look at. Each sentence says only what the node did. A report names the step's lines only for a
remark that is neither a symptom nor a hint.
"""

from collections.abc import Iterator

from swarmtui.lab.kit import (
    AppendEntries,
    AppendEntriesReply,
    Entry,
    InstallSnapshot,
    RequestVote,
    RequestVoteReply,
    Role,
)
from swarmtui.lab.student.moves import MoveKind
from swarmtui.lab.student.properties import has_entry
from swarmtui.lab.student.records import Concern, Evidence, NodeState, Remark, StudentStep
from swarmtui.lab.student.sentences import entry_text

type Departures = Iterator[Remark]  # each sentence lacks its subject, which is the node

SAFETY = Concern.SAFETY
PROGRESS = Concern.PROGRESS
SYMPTOM = Evidence.SYMPTOM
HINT = Evidence.HINT


def departures(step: StudentStep, size: int) -> list[Remark]:
    """Return how a step whose handler has returned departs from Figure 2, in a cluster of `size` nodes."""
    if step.after.role is None:
        return []
    found = [
        *_terms_and_votes(step),
        *_requests(step),
        *_received(step),
        *_commits(step, size),
        *_timers(step),
        *_compaction(step),
    ]
    return [remark._replace(sentence=f"{step.node} {remark.sentence}.") for remark in dict.fromkeys(found)]


def _log_end(state: NodeState) -> tuple[int, int]:
    return state.log[-1].term, state.last_index


def _terms_and_votes(step: StudentStep) -> Departures:
    before = step.before
    after = step.after
    if after.current_term < before.current_term:
        yield Remark(SAFETY, f"lowers its term from {before.current_term} to {after.current_term}")
    if after.current_term == before.current_term and before.voted_for and after.voted_for != before.voted_for:
        yield Remark(
            SAFETY, f"had voted for {before.voted_for} in this term, and changes voted_for to {after.voted_for}"
        )
    if step.kind is MoveKind.TIMEOUT and after.role is Role.CANDIDATE:
        if after.current_term == before.current_term and step.sent:
            yield Remark(SAFETY, "asks for votes without starting a new term")
        if after.voted_for != step.node:
            yield Remark(SAFETY, f"is a candidate, but its voted_for is {after.voted_for}")
    if step.kind is MoveKind.WRITE and before.role is not Role.LEADER and after.log != before.log:
        yield Remark(SAFETY, "adds a client's command to its log, although it is not the leader")
    if after.role is Role.LEADER and before.role is not Role.LEADER:
        if before.role is Role.FOLLOWER and step.received:
            yield Remark(SAFETY, "becomes leader, although it was not a candidate")
        if any(index for peer, index in after.match_index.items() if peer != step.node):
            yield Remark(SAFETY, "begins to lead with a match_index that is not 0 for every peer", SYMPTOM)


def _requests(step: StudentStep) -> Departures:
    log = step.after.log
    for sent in step.sent:
        match sent.message:
            case RequestVote() as request if (request.last_log_term, request.last_log_index) != _log_end(step.after):
                yield Remark(SAFETY, "sends a last_log_index or last_log_term that is not that of its last entry")
            case AppendEntries() if Role.LEADER not in (step.before.role, step.after.role):
                yield Remark(SAFETY, "sends AppendEntries, although it is not the leader")
            case AppendEntries(prev_log_index=previous) as request:
                if not 0 <= previous < len(log):
                    yield Remark(SAFETY, f"sends prev_log_index={previous}, which is not an index of its log", SYMPTOM)
                elif log[previous].term != request.prev_log_term:
                    yield Remark(SAFETY, f"sends a prev_log_term that is not the term of its entry {previous}")
                elif request.entries != log[previous + 1 : previous + 1 + len(request.entries)]:
                    yield Remark(SAFETY, f"sends entries that are not those after prev_log_index={previous} in its log")
                elif not request.entries and previous < step.after.last_index:
                    yield Remark(
                        PROGRESS, f"sends no entries, although its log has some after prev_log_index={previous}", HINT
                    )


def _received(step: StudentStep) -> Departures:
    if step.received is None:
        return
    message = step.received.message
    before = step.before
    after = step.after
    if message.term < before.current_term:
        yield from _old_message(step, message.term)
        return
    if message.term > after.current_term:
        for concern in (SAFETY, PROGRESS):
            yield Remark(concern, f"sees term {message.term}, but stays in term {after.current_term}")
        return
    if message.term > before.current_term and after.role is not Role.FOLLOWER:
        for concern in (SAFETY, PROGRESS):
            yield Remark(concern, f"adopts the newer term {message.term}, but remains {after.role}")
    if message.term > before.current_term and after.voted_for not in (None, step.received.sender):
        yield Remark(
            PROGRESS, f"enters term {message.term}, but keeps its vote for {after.voted_for} from an earlier term"
        )
    match message:
        case RequestVote():
            yield from _vote_request(step, message)
        case AppendEntries():
            yield from _append_request(step, message)
        case InstallSnapshot():
            yield from _snapshot_request(step, message)
        case RequestVoteReply(vote_granted=False) if before.role is not Role.LEADER and after.role is Role.LEADER:
            # Right code may count its votes at every reply, so the count may have been wrong before.
            yield Remark(SAFETY, "becomes leader on a reply that refuses the vote", SYMPTOM)
        case AppendEntriesReply() if before.role is Role.LEADER and after.role is Role.LEADER:
            yield from _append_reply(step, step.received.sender, message)


def _old_message(step: StudentStep, term: int) -> Departures:
    before = step.before
    after = step.after
    has_changed = (after.role, after.voted_for, after.log) != (before.role, before.voted_for, before.log)
    has_advanced = (after.commit_index, after.match_index) != (before.commit_index, before.match_index)
    replies = [sent.message for sent in step.sent]
    has_agreed = any(getattr(reply, "success", False) or getattr(reply, "vote_granted", False) for reply in replies)
    if step.has_reset_timer and not has_agreed and not has_changed:
        yield Remark(
            PROGRESS,
            f"resets its election timer for a message of term {term}, although it is in term {before.current_term}",
        )
    if has_changed or has_advanced or has_agreed:
        yield Remark(SAFETY, f"acts on a message of term {term}, although it is in term {before.current_term}")


def _vote_request(step: StudentStep, request: RequestVote) -> Departures:
    reply = next((sent.message for sent in step.sent if isinstance(sent.message, RequestVoteReply)), None)
    is_granted = reply is not None and reply.vote_granted
    is_up_to_date = (request.last_log_term, request.last_log_index) >= _log_end(step.before)
    is_free = request.term > step.before.current_term or step.before.voted_for in (None, request.candidate_id)
    if is_granted and not is_up_to_date:
        own_end = f"{step.before.last_index}/t{step.before.log[-1].term}"
        other_end = f"{request.last_log_index}/t{request.last_log_term}"
        yield Remark(
            SAFETY, f"votes for a log that ends at {other_end}, which is less up-to-date than its own at {own_end}"
        )
    if is_granted and step.after.voted_for != request.candidate_id:
        yield Remark(SAFETY, f"grants its vote, but its voted_for is {step.after.voted_for}")
    if not is_granted and step.has_reset_timer and request.term == step.before.current_term:
        yield Remark(PROGRESS, "resets its election timer, although it does not grant its vote")
    if not is_granted and is_up_to_date and is_free:
        answer = "refuses its vote" if reply else "sends no reply"
        yield Remark(
            PROGRESS, f"{answer}, although it has not voted in this term and the candidate's log is up-to-date", HINT
        )


def _append_request(step: StudentStep, request: AppendEntries) -> Departures:
    reply = next((sent.message for sent in step.sent if isinstance(sent.message, AppendEntriesReply)), None)
    log = step.before.log
    previous = request.prev_log_index
    is_match = 0 <= previous < len(log) and log[previous].term == request.prev_log_term
    is_accepted = reply is not None and reply.success
    if not step.has_reset_timer:
        yield Remark(PROGRESS, "hears from the leader of its term, but does not reset its election timer")
    if step.after.role is Role.CANDIDATE:
        yield Remark(PROGRESS, "hears from the leader of its term, but remains a candidate")
    if not is_match:
        if is_accepted or step.after.log != log or step.after.commit_index > step.before.commit_index:
            yield Remark(
                SAFETY, f"accepts the request, although its log has no entry {previous}/t{request.prev_log_term}"
            )
        return
    if reply is not None and not is_accepted:
        evidence = HINT if previous < step.before.snapshot_index else Evidence.CAUSE
        yield Remark(PROGRESS, f"refuses the request, although its log matches at index {previous}", evidence)
    if reply is None and request.entries:
        yield Remark(PROGRESS, "does not reply to entries that match its log")
    if reply is not None and is_accepted:
        yield from _accepted_append(step, request, reply)


def _accepted_append(step: StudentStep, request: AppendEntries, reply: AppendEntriesReply) -> Departures:
    last_new = request.prev_log_index + len(request.entries)
    expected = _merged(step.before.log, request)
    log = step.after.log
    if len(log) < len(expected) and log == expected[: len(log)] and len(log) > last_new:
        yield Remark(SAFETY, f"deletes {entry_text(len(log), expected[len(log)])}, which conflicts with no new entry")
    elif log[: last_new + 1] != expected[: last_new + 1]:
        yield Remark(SAFETY, "reports success, but its log does not have the request's entries at their indexes")
    elif len(log) > len(expected):
        yield Remark(SAFETY, f"keeps {entry_text(len(expected), log[len(expected)])} after the request's entries")
    if reply.match_index > last_new:
        yield Remark(
            SAFETY, f"reports match_index={reply.match_index}, but the request shows a match only up to {last_new}"
        )
    if reply.match_index < last_new:
        yield Remark(
            PROGRESS, f"reports match_index={reply.match_index}, but the request shows a match up to {last_new}", HINT
        )
    allowed = min(request.leader_commit, last_new)
    commit_index = step.after.commit_index
    if commit_index > max(allowed, step.before.commit_index):
        limits = f"leader_commit is {request.leader_commit} and the request shows a match only up to {last_new}"
        yield Remark(SAFETY, f"raises commit_index to {commit_index}, although {limits}")
    if commit_index < allowed:
        yield Remark(
            PROGRESS, f"has commit_index {commit_index}, although the leader has committed its entry {allowed}", HINT
        )


def _snapshot_request(step: StudentStep, request: InstallSnapshot) -> Departures:
    reply = next((sent.message for sent in step.sent if isinstance(sent.message, AppendEntriesReply)), None)
    index = request.snapshot.index
    log = step.before.log
    is_match = 0 <= index < len(log) and log[index].term == request.snapshot.term
    if reply is None:
        yield Remark(PROGRESS, "does not reply to the snapshot")
    elif reply.success and reply.match_index > max(index, step.after.commit_index):
        yield Remark(
            SAFETY, f"reports match_index={reply.match_index}, but the snapshot shows a match only up to {index}"
        )
    if is_match and len(step.after.log) < len(log):
        yield Remark(SAFETY, f"deletes the entries after the snapshot, although its log matches at index {index}")
    if not is_match and step.after.snapshot_index == index < step.after.last_index:
        yield Remark(SAFETY, f"keeps entries after the snapshot, although its log does not match at index {index}")
    if step.after.commit_index < step.before.commit_index:
        yield Remark(SAFETY, f"lowers commit_index to {step.after.commit_index} for an old snapshot")


def _compaction(step: StudentStep) -> Departures:
    if step.kind is MoveKind.COMPACT and step.after.log != step.before.log:
        yield Remark(SAFETY, "changes which entries follow its snapshot")


def _merged(log: tuple[Entry, ...], request: AppendEntries) -> tuple[Entry, ...]:
    """Return the log as rules 3 and 4 of AppendEntries leave it."""
    first = request.prev_log_index + 1
    if all(has_entry(log, index, entry) for index, entry in enumerate(request.entries, first)):
        return log
    return log[:first] + request.entries


def _append_reply(step: StudentStep, peer: str, reply: AppendEntriesReply) -> Departures:
    old_match = step.before.match_index.get(peer, 0)
    new_match = step.after.match_index.get(peer, 0)
    confirmed = reply.match_index if reply.success else 0
    if new_match > max(old_match, confirmed):
        yield Remark(SAFETY, f"raises match_index for {peer} to {new_match}, which is more than the reply confirms")
    if new_match < confirmed:
        yield Remark(PROGRESS, f"has match_index {new_match} for {peer}, although the reply confirms {confirmed}", HINT)
    old_next = step.before.next_index.get(peer, 0)
    if step.after.next_index.get(peer, 1) < 1 <= old_next:
        yield Remark(SAFETY, f"lowers next_index for {peer} below 1")
    if not reply.success and step.after.next_index.get(peer, 0) >= old_next > old_match + 1:
        yield Remark(PROGRESS, f"does not lower next_index for {peer}, although {peer} has refused the request", HINT)


def _commits(step: StudentStep, size: int) -> Departures:
    after = step.after
    if len(after.applied) > max(after.commit_index, len(step.before.applied)):
        yield Remark(SAFETY, f"applies index {len(after.applied)}, although its commit_index is {after.commit_index}")
    if len(after.applied) < min(step.before.commit_index, after.commit_index):
        yield Remark(
            PROGRESS,
            f"has commit_index {after.commit_index}, but has applied only {len(after.applied)} entries",
            SYMPTOM,
        )
    if after.role is not Role.LEADER:
        return
    matches = [index for peer, index in after.match_index.items() if peer != step.node]
    on_majority = [index for index in range(len(after.log)) if 1 + sum(match >= index for match in matches) > size // 2]
    index = after.commit_index
    if step.before.commit_index < index <= after.last_index:
        entry = entry_text(index, after.log[index])
        if index not in on_majority:
            yield Remark(SAFETY, f"commits {entry}, although its match_index does not show it on a majority")
        elif after.log[index].term != after.current_term:
            yield Remark(SAFETY, f"commits {entry} by counting copies, although it leads term {after.current_term}")
    highest = max(on_majority, default=0)
    is_overdue = step.kind is MoveKind.HEARTBEAT and highest > index
    if is_overdue and after.log[highest].term == after.current_term:
        entry = entry_text(highest, after.log[highest])
        yield Remark(PROGRESS, f"has not committed {entry}, although its match_index shows it on a majority", SYMPTOM)


def _timers(step: StudentStep) -> Departures:
    after = step.after
    had_none = not step.before.has_timer and step.before.role in (Role.FOLLOWER, Role.CANDIDATE)
    if after.role is not Role.LEADER and not after.has_timer and not had_none:
        yield Remark(PROGRESS, f"is a {after.role} whose election timer is not running", SYMPTOM)
    if step.kind is MoveKind.TIMEOUT:
        if step.before.role is Role.LEADER and after.current_term > step.before.current_term:
            yield Remark(PROGRESS, "starts an election, although it is the leader")
        if step.before.role is not Role.LEADER and not step.sent:
            yield Remark(PROGRESS, "asks nobody for a vote when its election timer expires", HINT)
    if step.kind is MoveKind.HEARTBEAT and not step.sent:
        yield Remark(PROGRESS, "sends no heartbeat", HINT)
