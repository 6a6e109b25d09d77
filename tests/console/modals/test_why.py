"""The banner's reasons, the summary of a drain, and `e`, on the scripted cluster."""

import re

import pytest


def test_the_banner_says_who_won_and_why_a_task_has_not_moved(observed):
    observed.cluster.step(1)
    observed.cluster.apply_command("pause", "n1")
    won, waits = observed.snapshot().banner.why
    assert won == "n3 won: its 0.8 s timer ran out first; n2, n4 and n5 voted for it"
    assert waits.endswith("not replaced yet: a new leader gives n1 6 s to report")


def test_the_banner_names_entries_discarded_just_before_the_healing_was_reported(observed):
    cluster = observed.cluster
    cluster.apply_command("partition", "n4", "n5")
    cluster.step(2)
    cluster.event("n4", "raft", "truncated", what="truncated", after=40, last=41)
    cluster.step(0.2)
    cluster.apply_command("heal")
    assert observed.snapshot().banner.why == ("n4 discarded entry 41: never committed",)


def test_an_election_without_a_fault_has_its_banner(observed):
    observed.cluster.elect(observed.cluster.managers)
    assert observed.snapshot().banner.why[0].startswith("n2 won")


def test_an_election_banner_waits_briefly_for_the_hosts_report_of_a_death(observed):
    cluster = observed.cluster
    cluster.event("n1", "election", "", term=cluster.leader.term, role="leader", rule="dial-refused", operands={})
    assert observed.snapshot().banner is None
    cluster.step(1.5)
    assert observed.snapshot().banner.why == ("n1 won: it found the leader's port closed",)


def test_a_drain_is_summed_up_as_its_tasks_move(observed):
    cluster = observed.cluster
    cluster.apply_command("drain", "n2")
    banner = observed.snapshot().banner
    assert banner.parts[0].startswith("n2 drained → 0 of")
    assert not banner.settled
    cluster.step(1)
    cluster._move(["n2"])
    banner = observed.snapshot().banner
    assert banner.parts[0].endswith("in 1.0 s")
    assert banner.parts[1:] == ("web.2 moved from n2 to n5", "1 global task stops", "n2 still votes")
    assert (banner.settled, banner.why) == (True, ())
    cluster.apply_command("activate", "n2")
    assert observed.snapshot().banner.parts[0].startswith("n2 no longer drained")


@pytest.mark.parametrize("fault", ["kill n1", "kill n6", "kill n1 n2 n3", "pause n2", "partition n1 n2", "drain n2"])
def test_a_banner_lists_the_nodes_that_its_text_names(observed, fault):
    for command in (fault, "heal"):
        observed.cluster.apply_command(*command.split())
        observed.cluster.step(2, writes=1)
        banner = observed.snapshot().banner
        assert set(banner.nodes) == set(re.findall(r"\bn\d\b", " ".join(banner.parts)))


@pytest.mark.slow
def test_e_explains_what_is_shown_and_not_what_has_happened_since(ui):
    async def scene(app, cluster, pilot):
        await pilot.press("0", "space")
        cluster.step(1)
        cluster.apply_command("kill", "n1")
        await pilot.press("e")
        assert app.screen.text.startswith("n1 leads term")
        await pilot.press("escape", "space", "e")
        assert "n3 won: its 0.8 s timer ran out first" in app.screen.text
        await pilot.press("e")
        assert app.screen.page_title.startswith("Why? node")
        await pilot.press("e", "1", "up", "e")
        assert app.screen.page_title == f"Why? entry {app.main_screen.log_grid.selected_index}"

    ui(scene)
