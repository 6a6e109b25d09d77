"""Tests the banner when faults overlap or are only partly healed."""

import itertools
import re

import attrs
import pytest

from swarmtui.console.panes.happened.what_happened import WhatHappenedPane
from swarmtui.console.panes.write_pane import graph_seconds
from swarmtui.console.view import View


def test_faults_of_one_outage_count_from_its_start(observed):
    cluster = observed.cluster
    cluster.apply_command("pause", "n3", "n4", "n5")
    cluster.step(7)
    cluster.apply_command("kill", "n1")
    cluster.step(2)
    banner = observed.snapshot().banner
    assert banner.parts[0].startswith("n3 n4 n5 paused, n1 killed → no quorum")
    assert "no writes for 9.0 s" in banner.parts
    assert banner.since == cluster.now - 2  # so that a dismissed banner reappears for the new fault
    cluster.apply_command("resume", "n3", "n4")
    cluster.step(4)
    cluster.elect([node for node in cluster.managers if node.lives])
    assert "writes stopped for 13 s" in observed.snapshot().banner.parts


def test_a_fault_after_writes_resumed_is_measured_separately(observed):
    observed.cluster.apply_command("kill", "n1")
    observed.cluster.step(7)
    observed.cluster.apply_command("kill", "n3")
    assert re.fullmatch(r"n3 killed → n2 leads term 9 after \d+ ms", observed.snapshot().banner.parts[0])


def test_a_restarted_node_counts_as_back_once_it_has_voted(observed):
    cluster = observed.cluster
    cluster.apply_command("kill", "n3", "n4", "n1")
    cluster.step(5)
    cluster.apply_command("start", "n3")
    cluster.now += 0.3
    cluster.event("n2", "election", "", term=8, role="leader", votes=["n2", "n3", "n5"])
    cluster.step(0.9)
    assert observed.snapshot().banner.parts[:2] == ("n3 started → back after 0.3 s", "n2 leads term 8 after 0.3 s")


def test_a_leader_that_wakes_behind_a_partition_is_not_called_healed(observed):
    cluster = observed.cluster
    cluster.apply_command("partition", "n1", "n2")
    cluster.apply_command("pause", "n1")
    cluster.step(8)
    cluster.apply_command("resume", "n1")
    cluster.nodes["n1"].raft_role, cluster.nodes["n1"].term = "leader", 7
    cluster.step(0.1)
    assert observed.snapshot().banner.parts[0] == "n1 resumed → n1 is still cut off and believes it leads term 7"


def test_the_banner_names_a_term_without_a_winner(observed):
    cluster = observed.cluster
    for name in ("n2", "n3"):
        cluster.nodes[name].term = 8
        cluster.event(name, "election", "", term=8, role="candidate")
    cluster.apply_command("kill", "n1")
    assert observed.snapshot().banner.why[0] == "term 8 had no winner: n2 and n3 split the votes"


def test_the_graph_shows_an_outage_up_to_now_after_a_leader_came_and_went(observed):
    cluster = observed.cluster
    cluster.command = "kill n1 n2 n3"
    for name in ("n1", "n2", "n3"):
        cluster.apply_command("kill", name)
    for _ in range(6):
        cluster.step(1.0)
    seconds = graph_seconds(observed.snapshot())
    assert all(second.is_outage for second in seconds[-5:])
    cluster.apply_command("heal")
    cluster.elect(cluster.managers)
    for _ in range(3):
        cluster.step(1.0, writes=1)
    assert not graph_seconds(observed.snapshot())[-1].is_outage


def test_a_banner_drops_whole_steps_and_truncates_none(observed):
    observed.cluster.apply_command("kill", "n1")
    observed.cluster.step(2.0)
    snapshot, model = observed.snapshot(), observed.model
    view = View(snapshot, model.log, (), model.output, observed.now)
    steps = [*snapshot.banner.steps, *snapshot.banner.why]
    for width, room in itertools.product(range(58, 120), range(2, 8)):
        rows = ["".join(text for text, _ in row) for row in WhatHappenedPane().rows(view, width, room)]
        told = " ".join(re.sub("[;├│╰→]", "", " ".join(rows)).split()[1:])
        assert len(rows) <= room
        assert told in [" ".join(["n1 killed", *steps[:count]]).replace(";", "") for count in range(1, len(steps) + 1)]
    assert told.endswith("voted for it")


def test_the_notice_says_why_a_replacement_waits_for_a_volume(observed):
    observed.cluster.apply_command("pause", "n3")
    observed.cluster.step(7)
    snapshot = observed.snapshot()
    reason = "waits for the old db.1 on n3, which still uses volume data; to end that node: swarmtui kill n3"
    task = attrs.evolve(snapshot.tasks[0], service="db", error=reason, waits_for_volume=True)
    view = View(attrs.evolve(snapshot, tasks=(task,)), observed.model.log, (), observed.model.output, observed.now)
    rows = WhatHappenedPane().rows(view, 110, 2)
    banner, wait = ("".join(text for text, _ in row) for row in rows)
    assert "n3 paused" in banner
    assert wait.strip() == f"◐ db {reason}"
    narrow = WhatHappenedPane().draw(view, 80, WhatHappenedPane().notice_height(view, 80))
    assert "swarmtui kill n3" in "".join(text for row in narrow for text, _ in row)


@pytest.mark.parametrize("next_command", [("partition", "n3"), ("kill", "n4")])
def test_a_healed_network_is_not_left_reconnecting_by_the_next_row(observed, next_command):
    cluster = observed.cluster
    cluster.apply_command("partition", "n5")
    cluster.step(2)
    cluster.silent.add("n5")  # it is slow to reconnect
    cluster.step(3)
    cluster.apply_command("undo")
    cluster.step(1)
    assert observed.snapshot().banner.parts[0] == "network healed → reconnecting"
    cluster.apply_command(*next_command)
    cluster.silent.clear()
    cluster.step(2)
    assert observed.snapshot().earlier_banners[-1].parts == ("network healed",)
