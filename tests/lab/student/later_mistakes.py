"""Mistakes with clients and snapshots, and other right ways, each as replacements in `whole_solution.py`."""

from tests.lab.student.mistakes import L2, L3, L4, Edits, edited_solution

ON_REQUEST = "self.on_client_command(request)"
IS_NEW = "if request.serial > serial:"
NEW_LEADER = "self.match_index = dict.fromkeys(self.peers, 0)"
NO_OP = f"{L2}self.on_client_command(None)"
QUEUE_READ = "self.reads.append((request, self.round + 1))"
HAS_COMMITTED = "self.entry(self.commit_index).term == self.current_term"
KEPT = "self.entries_after(snapshot.index) if self.has_entry(snapshot.index, snapshot.term) else []"
CONFIRM = "self.send(sender, AppendEntriesReply(self.current_term, True, snapshot.index))"
IN_SNAPSHOT = "index < self.snapshot.index or ("

READS_BY_HEARTBEATS: Edits = [
    (
        "class Raft(",
        "from dataclasses import dataclass\n"
        "@dataclass(frozen=True)\nclass Append(AppendEntries):\n    round: int = 0\n"
        "@dataclass(frozen=True)\nclass Reply(AppendEntriesReply):\n    round: int = 0\nclass Raft(",
    ),
    (NEW_LEADER, f"{NEW_LEADER}{L2}self.reads, self.round, self.confirmed = [], 0, dict(self.match_index){NO_OP}"),
    ("def on_heartbeat_timeout(self):", f"def on_heartbeat_timeout(self):{L2}self.round += 1"),
    ("AppendEntries(self.current_term,", "Append(self.current_term,"),
    ("entries, self.commit_index)", "entries, self.commit_index, self.round)"),
    ("AppendEntriesReply(self.current_term, success=False)", "Reply(self.current_term, False, round=request.round)"),
    (
        "AppendEntriesReply(self.current_term, True, last_new)",
        "Reply(self.current_term, True, last_new, 0, request.round)",
    ),
    (
        f"{L2}self.advance_commit_index()",
        f"{L2}self.advance_commit_index()"
        f"{L2}self.confirmed[sender] = max(self.confirmed[sender], getattr(reply, 'round', 0))"
        f"{L2}for request, round in list(self.reads):"
        f"{L3}if {HAS_COMMITTED} and self.is_majority(1 + sum(seen >= round for seen in self.confirmed.values())):"
        f"{L4}self.reads.remove((request, round)){L4}self.answer(request, self.text)",
    ),
    (ON_REQUEST, f"if request.word is not None:{L3}{ON_REQUEST}{L2}elif self.role is Role.LEADER:{L3}{QUEUE_READ}"),
]

LATER_VARIANTS: dict[str, Edits] = {
    "solution": [],
    "reads-by-heartbeats": READS_BY_HEARTBEATS,
    "every-node-answers": [("self.role is Role.LEADER and request.serial == serial", "request.serial == serial")],
    "answers-older-requests-too": [(" and request.serial == serial", "")],
    "compaction-saved-later": [(f"items()))){L2}self.persist()", "items())))")],
    "compacts-after-every-entry": [
        (f"{L4}self.execute(command)", f"{L4}self.execute(command){L3}self.on_compact()"),
    ],
}

CLIENT_MISTAKES: dict[str, Edits] = {
    "no-sessions": [(IS_NEW, "if True:")],
    "sessions-checked-only-on-arrival": [
        (IS_NEW, "if True:"),
        (
            ON_REQUEST,
            f"serial, result = self.sessions.get(request.client, (0, ())){L2}"
            f"self.answer(request, result) if request.serial <= serial else {ON_REQUEST}",
        ),
    ],
    "only-last-serial-is-a-duplicate": [(IS_NEW, "if request.serial != serial:")],
    "duplicate-gets-current-text": [("self.answer(request, result)", "self.answer(request, self.text)")],
    "duplicate-gets-no-answer": [(IS_NEW, f"if request.serial <= serial:{L3}return{L2}else:")],
    "answers-by-index": [
        ("self.sessions = {}", "self.sessions, self.waiting = {}, {}"),
        (ON_REQUEST, f"{ON_REQUEST}{L2}if self.role is Role.LEADER:{L3}self.waiting[self.last_index] = request"),
        (
            "self.execute(command)",
            f"self.execute(command){L3}if (asked := self.waiting.pop(self.last_applied, command)) != command:"
            f"{L4}self.answer(asked, self.text)",
        ),
    ],
    "leader-reads-locally": [*READS_BY_HEARTBEATS, (QUEUE_READ, "self.answer(request, self.text)")],
    "local-read-after-no-op": [
        *READS_BY_HEARTBEATS,
        (QUEUE_READ, f"if {HAS_COMMITTED}:{L4}self.answer(request, self.text)"),
    ],
    "read-before-no-op-commits": [*READS_BY_HEARTBEATS, (f"{HAS_COMMITTED} and ", "")],
    "read-confirmed-by-older-heartbeat": [*READS_BY_HEARTBEATS, ("self.round + 1", "self.round")],
    "no-no-op": [*READS_BY_HEARTBEATS, (NO_OP, "")],
}

SNAPSHOT_MISTAKES: dict[str, Edits] = {
    "sessions-not-in-snapshot": [("tuple(self.sessions.items())", "()")],
    "old-snapshot-installed": [("snapshot.index > self.commit_index", "snapshot.index > self.snapshot.index")],
    "install-drops-matching-suffix": [(KEPT, "[]")],
    "install-keeps-conflicting-suffix": [(KEPT, "self.entries_after(snapshot.index)")],
    "install-not-saved": [(f"self.persist(){L3}self.load_snapshot()", "self.load_snapshot()")],
    "start-ignores-snapshot": [("if self.snapshot.index:", "if False:")],
    "append-below-snapshot": [(IN_SNAPSHOT, "(")],
    "truncates-by-index": [("self.log[index - self.snapshot.index :] =", "self.log[index:] =")],
    "candidate-sends-length": [("self.id, self.last_index,", "self.id, len(self.log) - 1,")],
    "voter-compares-length": [("(self.log[-1].term, self.last_index)", "(self.log[-1].term, len(self.log) - 1)")],
    "snapshot-has-current-term": [("term = self.entry(index).term", "term = self.current_term")],
    "sends-snapshot-one-late": [("if previous < self.snapshot.index", "if previous + 1 < self.snapshot.index")],
    "install-confirms-whole-log": [("True, snapshot.index)", "True, self.last_index)")],
    "old-snapshot-gets-no-reply": [(CONFIRM, f"    {CONFIRM}")],
    "refuses-below-snapshot": [
        ("if not self.has_entry(previous,", "if previous < self.snapshot.index or not self.has_entry(previous,")
    ],
    "never-compacts": [("def on_compact(self):", f"def on_compact(self):{L2}return")],
}


def edited_whole_solution(edits: Edits) -> str:
    return edited_solution(edits, "whole_solution.py")
