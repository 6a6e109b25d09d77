"""Raft with clients (section 8) and snapshots (section 7), as the guide describes it. Reads go through the log."""

from swarmtui.lab.kit import (
    AppendEntries,
    AppendEntriesReply,
    Entry,
    InstallSnapshot,
    Request,
    RequestVote,
    RequestVoteReply,
    Role,
    Snapshot,
    SnapshotNode,
)


class Raft(SnapshotNode):
    @property
    def last_index(self):
        return self.snapshot.index + len(self.log) - 1

    def entry(self, index):
        return self.log[index - self.snapshot.index]

    def entries_after(self, index):
        return self.log[index + 1 - self.snapshot.index :]

    def is_majority(self, count):
        return count > (len(self.peers) + 1) // 2

    def on_start(self):
        self.votes = set()
        self.text = ()
        self.sessions = {}
        if self.snapshot.index:
            self.load_snapshot()
        self.reset_election_timer()

    def on_message(self, sender, message):
        if message.term > self.current_term:
            self.current_term = message.term
            self.voted_for = None
            self.role = Role.FOLLOWER
            self.persist()
        match message:
            case RequestVote():
                self.on_request_vote(sender, message)
            case RequestVoteReply():
                self.on_vote_reply(sender, message)
            case AppendEntries() | InstallSnapshot() if message.term < self.current_term:
                self.send(sender, AppendEntriesReply(self.current_term, False))
            case AppendEntries():
                self.on_append_entries(sender, message)
            case InstallSnapshot():
                self.on_install_snapshot(sender, message.snapshot)
            case AppendEntriesReply():
                self.on_append_reply(sender, message)

    # ---- elections ----

    def on_election_timeout(self):
        self.reset_election_timer()
        if self.role is Role.LEADER:
            return
        self.role = Role.CANDIDATE
        self.current_term += 1
        self.voted_for = self.id
        self.persist()
        self.votes = {self.id}
        for peer in self.peers:
            self.send(peer, RequestVote(self.current_term, self.id, self.last_index, self.log[-1].term))

    def on_request_vote(self, sender, request):
        is_free = self.voted_for in (None, request.candidate_id)
        is_up_to_date = (request.last_log_term, request.last_log_index) >= (self.log[-1].term, self.last_index)
        granted = request.term == self.current_term and is_free and is_up_to_date
        if granted:
            self.voted_for = request.candidate_id
            self.persist()
            self.reset_election_timer()
        self.send(sender, RequestVoteReply(self.current_term, granted))

    def on_vote_reply(self, sender, reply):
        if self.role is not Role.CANDIDATE or reply.term != self.current_term or not reply.vote_granted:
            return
        self.votes.add(sender)
        if self.is_majority(len(self.votes)):
            self.become_leader()

    def become_leader(self):
        self.role = Role.LEADER
        self.next_index = dict.fromkeys(self.peers, self.last_index + 1)
        self.match_index = dict.fromkeys(self.peers, 0)

    # ---- replication ----

    def on_client_command(self, command):
        if self.role is Role.LEADER:
            self.log.append(Entry(self.current_term, command))
            self.persist()

    def on_heartbeat_timeout(self):
        for peer in self.peers:
            self.send_entries(peer)

    def send_entries(self, peer):
        previous = self.next_index[peer] - 1
        if previous < self.snapshot.index:
            self.send(peer, InstallSnapshot(self.current_term, self.id, self.snapshot))
            return
        entries = self.entries_after(previous)
        term = self.entry(previous).term
        self.send(peer, AppendEntries(self.current_term, self.id, previous, term, entries, self.commit_index))

    def on_append_reply(self, sender, reply):
        if self.role is not Role.LEADER or reply.term != self.current_term:
            return
        if reply.success:
            self.match_index[sender] = max(self.match_index[sender], reply.match_index)
            self.next_index[sender] = self.match_index[sender] + 1
        else:
            self.next_index[sender] = max(self.match_index[sender] + 1, self.next_index[sender] - 1)
        self.advance_commit_index()

    def advance_commit_index(self):
        for index in range(self.commit_index + 1, self.last_index + 1):
            copies = 1 + sum(self.match_index[peer] >= index for peer in self.peers)
            if self.is_majority(copies) and self.entry(index).term == self.current_term:
                self.commit_index = index
        self.apply_committed()

    def on_append_entries(self, sender, request):
        self.role = Role.FOLLOWER
        self.reset_election_timer()
        previous = request.prev_log_index
        if not self.has_entry(previous, request.prev_log_term):
            self.send(sender, AppendEntriesReply(self.current_term, success=False))
            return
        for index, entry in enumerate(request.entries, previous + 1):
            if not self.has_entry(index, entry.term):
                self.log[index - self.snapshot.index :] = [entry]
        self.persist()
        last_new = previous + len(request.entries)
        self.commit_index = max(self.commit_index, min(request.leader_commit, last_new))
        self.apply_committed()
        self.send(sender, AppendEntriesReply(self.current_term, True, last_new))

    def has_entry(self, index, term):
        """The entries in the snapshot are committed, so the leader's are the same."""
        return index < self.snapshot.index or (index <= self.last_index and self.entry(index).term == term)

    def apply_committed(self):
        while self.last_applied < self.commit_index:
            self.last_applied += 1
            command = self.entry(self.last_applied).command
            self.apply(self.last_applied, command)
            if isinstance(command, Request):
                self.execute(command)

    # ---- clients ----

    def on_request(self, request):
        self.on_client_command(request)

    def execute(self, request):
        serial, result = self.sessions.get(request.client, (0, ()))
        if request.serial > serial:
            if request.word is not None:
                self.text += (request.word,)
            serial, result = self.sessions[request.client] = request.serial, self.text
        if self.role is Role.LEADER and request.serial == serial:
            self.answer(request, result)

    # ---- snapshots ----

    def on_compact(self):
        index = self.last_applied
        term = self.entry(index).term
        self.log = [Entry(term), *self.entries_after(index)]
        self.snapshot = Snapshot(index, term, (self.text, tuple(self.sessions.items())))
        self.persist()

    def on_install_snapshot(self, sender, snapshot):
        self.role = Role.FOLLOWER
        self.reset_election_timer()
        if snapshot.index > self.commit_index:
            kept = self.entries_after(snapshot.index) if self.has_entry(snapshot.index, snapshot.term) else []
            self.log = [Entry(snapshot.term), *kept]
            self.snapshot = snapshot
            self.persist()
            self.load_snapshot()
        self.send(sender, AppendEntriesReply(self.current_term, True, snapshot.index))

    def load_snapshot(self):
        self.text, sessions = self.snapshot.data
        self.sessions = dict(sessions)
        self.commit_index = self.last_applied = self.snapshot.index
        self.restore(self.snapshot.index)
