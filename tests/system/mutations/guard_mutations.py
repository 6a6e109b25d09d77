"""Bugs that only tests/raft/test_guards.py detects."""

from tests.system.mutations.mutation import Mutation

GUARDS = ("tests/raft/test_guards.py",)
SCENARIOS = ("tests/raft/test_scenarios.py",)

MUTATIONS = (
    Mutation(
        name="term-below-that-of-the-log",
        rule="a node's term is never below that of its log, whatever its disk says of the term",
        file="swarmtui/raft/ballot.py",
        old='            self.term = log_term\n            self.vote = ""\n',
        new="            pass\n",
        tests=GUARDS,
    ),
    Mutation(
        name="stands-while-a-snapshot-is-installed",
        rule="a node does not campaign while it installs a snapshot",
        file="swarmtui/raft/own_membership.py",
        old="    if core.incoming.installing is not None:\n"
        '        return Why("installing", index=core.incoming.installing.index)\n',
        new="",
        tests=GUARDS,
    ),
    Mutation(
        name="stands-with-a-stuck-disk",
        rule="a node with a stuck disk does not campaign",
        file="swarmtui/raft/own_membership.py",
        old='return Why("disk-hangs", patience_ms=round(core.disk_patience_s * 1000)) if '
        "core.disk_is_stuck() else None",
        new="return None",
        tests=GUARDS,
    ),
    Mutation(
        name="unheard-voters-count-as-reachable",
        rule="a new leader counts only peers that have replied as reachable",
        file="swarmtui/raft/leader.py",
        old="            progress.heard_at = core.now if votes.get(peer) else None",
        new="            progress.heard_at = core.now",
        tests=GUARDS,
    ),
    Mutation(
        name="compacted-entries-appended-again",
        rule="entries before the log's base in a stale Append are ignored",
        file="swarmtui/raft/follower.py",
        old="                if entry.index > log.base and term != entry.term:",
        new="                if term != entry.term:",
        tests=GUARDS,
    ),
    Mutation(
        name="reads-left-unanswered-by-a-change-of-leader",
        rule="a read that was forwarded is refused when the leader changes",
        file="swarmtui/raft/follower.py",
        old='        self.abandon_reads(Why("leader-changed"))',
        new="        pass",
        tests=GUARDS,
    ),
    Mutation(
        name="any-answer-begins-the-snapshot-again",
        rule="only an acknowledgement that reaches the log ends a snapshot transfer",
        file="swarmtui/raft/replication.py",
        old="            if message.match >= log.base:",
        new="            if True:",
        tests=GUARDS,
    ),
    Mutation(
        name="write-vouches-for-a-log-that-was-replaced",
        rule="a write from before a snapshot makes no later entry durable",
        file="swarmtui/raft/log.py",
        old="        for write in self._outstanding:\n            write.covers = 0",
        new="        pass",
        tests=GUARDS,
    ),
    Mutation(
        name="overtaken-snapshot-installed",
        rule="a snapshot never takes back the commit index",
        file="swarmtui/raft/incoming.py",
        old="        if event.mark.index > core.log.commit and isinstance(core.role, Follower):",
        new="        if isinstance(core.role, Follower):",
        tests=GUARDS,
    ),
    Mutation(
        name="candidate-installs-a-snapshot",
        rule="a candidate installs no snapshot",
        file="swarmtui/raft/incoming.py",
        old="        if event.mark.index > core.log.commit and isinstance(core.role, Follower):",
        new="        if event.mark.index > core.log.commit:",
        tests=GUARDS,
    ),
    Mutation(
        name="older-writes-behind-the-snapshot",
        rule="what came before a snapshot is written before it",
        file="swarmtui/raft/incoming.py",
        old="    core.write_now()  # earlier changes must reach the disk first\n",
        new="",
        tests=GUARDS,
    ),
    Mutation(
        name="snapshot-acknowledged-before-durable",
        rule="a snapshot of what is committed is acknowledged when that is durable here",
        file="swarmtui/raft/incoming.py",
        old="        if mark.index <= core.log.durable:\n            _reply",
        new="        if True:\n            _reply",
        tests=GUARDS,
    ),
    Mutation(
        name="grant-of-a-pre-vote-counted-as-a-vote",
        rule="a pre-vote grant is not counted as a vote",
        file="swarmtui/raft/candidate.py",
        old="        if message.pre != self.pre or not self.asked:",
        new="        if not self.asked:",
        tests=GUARDS,
    ),
    Mutation(
        name="match-falls",
        rule="a late reply never lowers matchIndex",
        file="swarmtui/raft/progress.py",
        old="        if match <= self.match:\n            return False\n",
        new="",
        tests=GUARDS,
    ),
    Mutation(
        name="search-from-before-what-matches",
        rule="probing never starts below matchIndex",
        file="swarmtui/raft/progress.py",
        old="        self.state = ProgressState.REPLICATE\n        self.next = max(next_index, self.match + 1)",
        new="        self.state = ProgressState.REPLICATE\n        self.next = next_index",
        tests=GUARDS,
    ),
    Mutation(
        name="answers-of-before-a-loss-count",
        rule="a peer that lost acknowledged entries gets a new session",
        file="swarmtui/raft/replication.py",
        old="        self._session += 1\n        self.progress[peer] = Progress(\n",
        new="        self.progress[peer] = Progress(\n",
        tests=SCENARIOS,
    ),
    Mutation(
        name="two-leaders-of-a-term-followed",
        rule="a follower stops rather than follow two leaders of one term",
        file="swarmtui/raft/follower.py",
        old='            require(not self.leader, "one leader in a term", term=core.ballot.term, '
        "leader=self.leader, other=leader)\n",
        new="",
        tests=GUARDS,
    ),
    Mutation(
        name="two-votes-in-a-term",
        rule="a node stops rather than vote twice in a term",
        file="swarmtui/raft/ballot.py",
        old='        require(term > self.term or (term == self.term and not self.vote), "one vote in a '
        'term", term=term, vote=vote)\n',
        new="",
        tests=GUARDS,
    ),
)
