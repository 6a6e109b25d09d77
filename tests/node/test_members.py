"""Mapping Raft members to nodes, and choosing the addresses that a node dials."""

import attrs

from swarmtui.manager.membership import AddMember, Membership, MoveMember, RemoveMember
from swarmtui.node.addresses import ManagerAddresses
from swarmtui.node.members import initial_configuration, to_raft_change, with_node_ids
from swarmtui.objects.dispatch import Assignment
from swarmtui.objects.manifest import Manifest, NodeEntry
from swarmtui.objects.membership import member_id, node_of
from swarmtui.objects.states import NodeRole
from swarmtui.raft.changes import AddVoter, Move, Remove
from swarmtui.raft.configuration import Configuration, Member
from swarmtui.raft.effects import Role
from swarmtui.raft.status import PeerStatus, Status

A, B, C2 = Member("a", "n1", "h:1"), Member("b", "n2", "h:2"), Member("c.2", "n3", "h:3")
PEER = PeerStatus("replicate", 5, 6, 0, 0.1)
STATUS = Status(
    node="a",
    role=Role.LEADER,
    term=3,
    vote="c.2",
    leader="c.2",
    first=1,
    last=9,
    durable=9,
    commit=9,
    applied=9,
    snapshot=0,
    configuration=Configuration((A, B, C2)),
    heard=("a", "c.2"),
    holds_quorum=True,
    timer_left_s=None,
    timer_total_s=None,
    leader_since=1.0,
    peers={"b": PEER, "c.2": PEER},
)


def test_a_member_id_equals_its_node_id_until_another_promotion():
    assert member_id("abc", 0) == "abc"
    assert node_of(member_id("abc", 7)) == node_of("abc") == "abc"
    assert member_id("abc", 1) != member_id("abc", 2)


def test_the_status_uses_node_ids():
    converted = with_node_ids(STATUS)
    assert (converted.vote, converted.leader, converted.heard, set(converted.peers)) == (
        "c",
        "c",
        ("a", "c"),
        {"b", "c"},
    )
    assert converted.configuration.voter_ids == ("a", "b", "c")
    plain = attrs.evolve(
        STATUS, configuration=Configuration((A, B)), vote="a", leader="b", heard=("a",), peers={"b": PEER}
    )
    assert with_node_ids(plain) is plain


def test_a_node_with_a_leaving_and_a_joining_member_is_listed_once():
    both = Configuration((A, Member("c.1", "n3", "h:3")), outgoing=(A, B), learners=(C2,))
    converted = with_node_ids(attrs.evolve(STATUS, configuration=both))
    assert [member.id for member in converted.configuration.members] == ["a", "b", "c"]


def test_a_node_that_was_removed_and_rejoined_is_listed_as_a_voter():
    """A configuration that listed the node as both voter and removed would be invalid."""
    back = Configuration((A, B, C2), removed=("c", "c.1"))
    converted = with_node_ids(attrs.evolve(STATUS, configuration=back))
    assert [member.id for member in converted.configuration.voters] == ["a", "b", "c"]


def test_membership_requests_map_to_raft_changes():
    membership = Membership("c.2", "n3", "h:3")
    assert to_raft_change(AddMember(membership)) == AddVoter(C2)
    assert to_raft_change(RemoveMember(membership)) == Remove("c.2")
    assert to_raft_change(MoveMember(membership)) == Move(C2)


def test_a_joining_managers_initial_configuration_has_all_managers_but_itself():
    entries = (
        NodeEntry(id="a", name="n1", role=NodeRole.MANAGER, address="h:1"),
        NodeEntry(id="c", name="n3", role=NodeRole.MANAGER, address="h:3", promotions=2),
        NodeEntry(id="w", name="n4", role=NodeRole.WORKER, address="h:4"),
    )
    manifest = Manifest(id="x", name="x", profile="fast", created_at=0.0, nodes=entries)
    assert initial_configuration(manifest, entries[1]) == Configuration((A,))
    alone = attrs.evolve(manifest, nodes=entries[:1])
    assert initial_configuration(alone, entries[0]) is None


class FakeMembers:
    def __init__(self, addresses: dict[str, str], includes_this_node: bool = True) -> None:
        self._addresses, self.includes_this_node = addresses, includes_this_node

    def addresses(self) -> dict[str, str]:
        return self._addresses


def assignment(term: int, index: int, **managers: str) -> Assignment:
    return Assignment("s", term, index, False, (), managers=managers)


def test_a_former_manager_redirects_to_the_current_managers():
    former, lost = ManagerAddresses({"a": "h:1"}), ManagerAddresses({"a": "h:1"})
    lost.update(assignment(3, 5, a="h:1"))
    assert not lost.update(former.redirect_message("s", "no manager"))  # the former manager knows nothing newer yet
    former.update(assignment(4, 1, b="h:2"))
    assert lost.update(former.redirect_message("s", "no manager"))
    assert lost.addresses_to_dial(None) == {"b": "h:2"}


def test_a_worker_dials_the_managers_that_the_newest_leader_names():
    known = ManagerAddresses({"a": "h:1"})
    assert known.addresses_to_dial(None) == {"a": "h:1"}
    assert known.update(assignment(3, 7, a="h:1", b="h:2"))
    assert not known.update(assignment(3, 8, a="h:1", b="h:2"))
    assert not known.update(assignment(2, 9, a="h:9"))
    assert not known.update(assignment(4, 1))
    assert known.addresses_to_dial(None) == {"a": "h:1", "b": "h:2"}


def test_a_member_dials_the_members_and_a_joining_node_every_known_manager():
    known = ManagerAddresses({"a": "h:1", "z": "h:9"})
    assert known.addresses_to_dial(FakeMembers({"a": "h:1", "b": "h:2"})) == {"a": "h:1", "b": "h:2"}
    assert known.addresses_to_dial(FakeMembers({"b": "h:2"}, includes_this_node=False)) == {
        "a": "h:1",
        "z": "h:9",
        "b": "h:2",
    }


def test_the_hosts_address_is_used_until_the_log_changes_it():
    known = ManagerAddresses({"b": "h:22"})
    assert known.addresses_to_dial(FakeMembers({"a": "h:1", "b": "h:2"}))["b"] == "h:22"
    assert known.addresses_to_dial(FakeMembers({"a": "h:1", "b": "h:2"}))["b"] == "h:22"
    assert known.addresses_to_dial(FakeMembers({"a": "h:1", "b": "h:23"}))["b"] == "h:23"
