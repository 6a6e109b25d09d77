"""Membership, session and storage bugs that the simulator must find by itself.

Most bugs in raft_mutations.py list the simulator too. The real bugs that it has found are in tests/sim/seeds.txt.
"""

import attrs

from tests.system.mutations import membership_mutations, raft_mutations, storage_mutations
from tests.system.mutations.mutation import Mutation

SIMULATOR = ("tests/sim/test_seeds.py::test_fresh_seeds",)
ROLE_CHANGES = ("tests/sim/test_scheduling.py::test_promotions_and_demotions_complete_despite_faults",)
ATOMIC_WRITES = "tests/system/virtual/test_atomic_writes.py"

MEMBERSHIP = ("removal-waits-for-the-change-behind-it",)
"""The bugs from membership_mutations.py that the simulator also finds."""

STORAGE = ("S57-noted-commit-forgotten", "S57-start-counted-outside-first", "S57-note-in-place-of-the-count")
EPOCHS = ("epoch-repeats-versions", "epoch-lets-old-members-speak", "epoch-puts-the-log-away-first")
"""The bugs from storage_mutations.py that the simulator also finds."""

ATTESTED = (
    "attested-whatever-the-term",
    "attested-state-may-lag",
    "attested-by-some",
    "attested-without-quorum",
    "attested-before-own-commit",
)
"""The consensus bugs that the simulator finds in runs with many quorum reads."""

MUTATIONS = (
    *(
        attrs.evolve(mutation, name=f"simulated-{mutation.name}", tests=("tests/sim/test_attested.py",))
        for mutation in raft_mutations.MUTATIONS
        if mutation.name in ATTESTED
    ),
    *(
        attrs.evolve(mutation, name=f"simulated-{mutation.name}", tests=SIMULATOR)
        for mutation in storage_mutations.MUTATIONS
        if mutation.name in STORAGE
    ),
    *(
        attrs.evolve(mutation, name=f"simulated-{mutation.name}", tests=("tests/sim/test_epoch.py",))
        for mutation in storage_mutations.MUTATIONS
        if mutation.name in EPOCHS
    ),
    *(
        attrs.evolve(mutation, name=f"simulated-{mutation.name}", tests=SIMULATOR)
        for mutation in membership_mutations.MUTATIONS
        if mutation.name in MEMBERSHIP
    ),
    Mutation(
        name="simulated-only-voter-waits",
        rule="the only voter can be replaced",
        file="swarmtui/raft/membership.py",
        old='return why.rule == "leader-leaves" and len(current.voters) == 1',
        new="return False",
        tests=SIMULATOR,
    ),
    Mutation(
        name="simulated-change-before-own-term",
        rule="no change of the members before an entry of the leader's term is committed",
        file="swarmtui/raft/membership.py",
        old="if core.log.commit < self.first_index:  # prevents",
        new="if False:  # prevents",
        tests=SIMULATOR,
    ),
    Mutation(
        name="simulated-second-change-in-flight",
        rule="one change of the members at a time",
        file="swarmtui/raft/membership.py",
        old="if members.index > core.log.commit:\n            return Why(",
        new="if False:\n            return Why(",
        tests=SIMULATOR,
    ),
    Mutation(
        name="simulated-joint-needs-one-half",
        rule="a joint configuration needs both majorities",
        file="swarmtui/raft/quorum.py",
        old="return min(value, _majority_value(self.outgoing, values, default)) if self.outgoing else value",
        new="return value",
        tests=SIMULATOR,
    ),
    Mutation(
        name="simulated-truncation-keeps-members",
        rule="a configuration that is truncated is taken back",
        file="swarmtui/raft/members.py",
        old="while len(self._stack) > 1 and self._stack[-1][0] > after:",
        new="while False:",
        tests=SIMULATOR,
    ),
    Mutation(
        name="simulated-worker-with-a-membership",
        rule="a member is removed before its node is recorded as a worker",
        file="swarmtui/manager/roles.py",
        old="        if node_members:\n            self._remove_member(node.id, node_members, moment)\n"
        "            return None\n",
        new="",
        tests=ROLE_CHANGES,
    ),
    Mutation(
        name="simulated-promoted-without-a-membership",
        rule="a node that is promoted joins when it is ready",
        file="swarmtui/manager/roles.py",
        old="            self._request(node.id, AddMember(membership), moment)",
        new="            self._log_wait(node, str(membership), moment)",
        tests=ROLE_CHANGES,
    ),
    Mutation(
        name="simulated-session-forgets-results",
        rule="a repeated request is applied once",
        file="swarmtui/store/sessions.py",
        old="if result is not None:\n            return",
        new="if False:\n            return",
        tests=SIMULATOR,
    ),
    Mutation(
        name="simulated-sessions-left-out-of-snapshots",
        rule="the table of sessions is part of every snapshot",
        file="swarmtui/store/sessions.py",
        old="self._by_id[id] = ClientSession(id, since, used, lowest, dict(results), text_length)",
        new="pass",
        tests=SIMULATOR,
    ),
    Mutation(
        name="simulated-read-of-an-old-round",
        rule="a read is confirmed by a round that began after it was asked",
        file="swarmtui/raft/reads.py",
        old="self.number += 1",
        new="self.number += 0",
        tests=SIMULATOR,
    ),
    Mutation(
        name="simulated-fsync-gate",
        rule="after a failed sync nothing is written by this process",
        file="swarmtui/storage/log.py",
        old="                self.failure = wrapped\n",
        new="                pass\n",
        tests=SIMULATOR,
    ),
    Mutation(
        name="simulated-torn-write",
        rule="a write of several keys is applied whole or not at all",
        file="swarmtui/store/transaction_rules.py",
        old="in reversed(self._written):",
        new="in reversed(self._written[1:]):",
        tests=("tests/sim/test_bank.py::test_competing_transfers_keep_the_total",),
    ),
    Mutation(
        name="client-splits-a-write",
        rule="a write of several keys is one transaction",
        file="swarmtui/client/locks/guarded_writes.py",
        old="await state.transact(Transaction((*guards, *operations)))",
        new="[await state.transact(Transaction((*guards, operation))) for operation in operations][-1]",
        tests=(f"{ATOMIC_WRITES}::test_transfers_keep_the_total_through_faults_and_cancellations",),
    ),
    Mutation(
        name="version-told-to-the-wrong-write",
        rule="which write a reported version belongs to depends on the earlier writes with unknown outcomes",
        file="swarmtui/sim/checkers/linearizability.py",
        old="        is_version_unknown = register.version is None\n",
        new="        is_version_unknown = False\n",
        tests=("tests/sim/test_linearizability.py",),
    ),
)
