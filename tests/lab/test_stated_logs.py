"""Scripts that state the nodes' logs and terms, and the scenes without a rule."""

import random

import attrs
import pytest

from swarmtui.lab.run import LabRun
from swarmtui.lab.script import parse_script
from swarmtui.lab.stated_logs import StatedNode, why_unreachable
from tests.lab.random_moves import make_random_move
from tests.lab.scenes import scene, screen_lines

LAGGING = "log n1 1 2 2\nlog n2 1 2\nterm n3 1"


def winners(script) -> list[str]:
    found = []
    for id in LabRun(script).ids:
        run = LabRun(attrs.evolve(script, steps=()))
        run.make_move(f"timeout {id}")
        run.make_move("settle")
        found += run.leaders
    return found


def test_figure_7_has_the_winners_that_it_names_and_fits_a_small_window():
    run = scene("figure-7")
    assert winners(run.script) == ["n1", "n2", "n4", "n5"]
    [row] = (line for line in screen_lines(run, 80, 24, is_stepping=False) if "n5 follower" in line)
    assert "".join(filter(str.isdigit, row.partition("[")[2])) == "111445566677"
    run.play_all()
    assert len({tuple(entry.term for entry in node.entries) for node in run.cluster.nodes.values()}) == 1


def test_a_lagging_node_cannot_win_a_term_that_has_had_a_leader():
    assert winners(parse_script("run.lab", LAGGING)) == ["n1", "n2"]


def test_a_saved_run_keeps_the_stated_logs():
    script = parse_script("run.lab", LAGGING)
    assert parse_script("run.lab", script.text()).first_states() == script.first_states()


@pytest.mark.parametrize("seed", range(4))
def test_what_raft_reaches_is_accepted_and_goes_on_safely(seed):
    rng = random.Random(seed)
    run = LabRun(attrs.evolve(scene("figure-7").script, steps=()) if seed % 2 else parse_script("run.lab", LAGGING))
    for _ in range(150):
        make_random_move(run, rng)
        disks = {id: node.disk for id, node in run.cluster.nodes.items()}
        stated = [
            StatedNode(id, tuple(entry.term for entry in disk.entries), disk.hard_state.term)
            for id, disk in disks.items()
        ]
        assert why_unreachable(stated, len(stated)) == ""
    assert not run.violations


def test_nobody_has_voted_before_the_first_election():
    run = scene("first-election")
    assert not any(node.running_core.vote for node in run.cluster.nodes.values())
    run.play_all()
    assert len(run.leaders) == 1


def test_the_split_vote_is_decided_in_the_next_term():
    run = scene("split-vote")
    pages = []
    while not run.is_at_end:
        run.next_page()
        pages.append("\n".join(screen_lines(run, 80, 24, is_stepping=False)))
    assert any("split vote: nobody can get 3 votes in term 2" in page for page in pages)
    assert list(run.leaders.values()) == [3]
