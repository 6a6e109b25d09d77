"""A manager that has joined again at its old address is listed twice, but has one vote."""

import pytest


@pytest.fixture
def entries(fake_swarm):
    old = fake_swarm.find("nodes", "n3")
    new = fake_swarm.add_node("n3", "manager")
    new["ManagerStatus"]["Addr"] = old["ManagerStatus"]["Addr"]
    return old, new


@pytest.mark.parametrize("states", [("ready", "ready"), ("down", "unknown"), ("down", "down"), ("down", "ready")])
def test_it_has_one_vote_and_removal_is_advised_only_once_the_old_entry_is_certain(shell, entries, states):
    for entry, state in zip(entries, states, strict=True):
        entry["Status"]["State"] = state
    text = shell("status").out
    assert "3 of 4 managers reachable, 3 needed: one more failure stops writes" in text
    id = entries[0]["ID"]
    advice = f"swarmtui --docker prod --write node demote {id} && docker --context prod node rm {id}"
    assert (advice in text) is (states == ("down", "ready"))


def test_a_manager_with_the_same_name_and_host_but_another_port_has_its_own_vote(shell, entries):
    entries[1]["ManagerStatus"]["Addr"] += "0"
    assert "4 of 4 managers reachable, 3 needed: 1 may fail" in shell("status").out


@pytest.mark.parametrize(("position", "outlook"), [(0, "1 more may fail"), (1, "one more failure stops writes")])
def test_a_demotion_knows_which_entry_has_the_vote(shell, entries, position, outlook):
    shell.on_terminal(lambda: True)
    shell(f"--write node demote {entries[position]['ID']}")
    assert f"managers 4 -> 3; 2 needed: {outlook}" in shell.questions[0]


def test_a_demotion_that_would_rely_on_the_old_entry_is_refused(shell, entries):
    assert "no quorum" in shell("--write node demote n1 n2", expect=1).err
