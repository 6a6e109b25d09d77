"""Scenes, stepping back, and random play."""

import random
from pathlib import Path

import attrs
import pytest

from swarmtui.lab.client import Outcome
from swarmtui.lab.moves import natural_move
from swarmtui.lab.rules import RULES
from swarmtui.lab.run import Run
from swarmtui.lab.screen.layout import draw_screen
from swarmtui.lab.screen.view import View
from swarmtui.lab.script import Script, find_script, parse_script
from tests.lab.random_moves import make_random_move

SIZES = ((80, 23), (80, 24), (100, 36), (140, 23), (160, 48))


def scene(name: str, without: str = "") -> Run:
    return Run(attrs.evolve(find_script(name, Path()), without=without))


def drawn(run: Run, width: int = 160, height: int = 48) -> list[str]:
    lines = ["".join(text for text, _ in line) for line in draw_screen(View(run), width, height).lines]
    assert len(lines) == height
    assert max(map(len, lines)) <= width
    return lines


def test_figure_8_has_the_logs_of_the_paper():
    run, pages = scene("figure-8"), []
    for _ in run.page_starts:
        run.next_page()
        nodes = run.cluster.nodes.values()
        logs = " ".join("".join(str(entry.term) for entry in node.entries) for node in nodes)
        pages.append((logs, [(node.id, node.running.log.commit) for node in nodes if node.is_leader]))
    assert pages[0] == ("12 12 1 1 1", [("n1", 1)])
    assert pages[1] == ("12 12 1 1 13", [("n5", 1)])
    assert pages[4] == ("124 12 12 1 13", [("n1", 1)])
    assert pages[6] == ("124 135 135 135 135", [("n5", 3)])
    assert pages[7] == ("124 124 124 1 13", [("n1", 3)])
    assert pages[8] == ("124 124 124 1 13", [])


def test_the_longest_log_overwrites_the_acknowledged_write():
    run = scene("longest-log", "up-to-date-log")
    run.play_all()
    assert run.cluster.nodes["n3"].entries == run.cluster.nodes["n1"].entries


@pytest.mark.parametrize("rule", RULES)
def test_every_caption_and_sentence_of_a_scene_fits_80x24(rule):
    run = scene(RULES[rule].scene)
    assert run.script.rule == rule
    for position, step in enumerate(run.steps, 1):
        run.go_to(position)
        screen = " ".join(" ".join(drawn(run, 80, 24)).split())
        assert " ".join(step.caption.split()) in screen
        assert run.played[-1].sentence in screen


@pytest.mark.parametrize("without", RULES)
def test_every_scene_can_be_played_without_any_rule(without):
    for rule in RULES.values():
        run = scene(rule.scene, without)
        run.play_all()
        assert run.violations or run.position == len(run.steps)


def test_the_next_page_returns_to_the_scene_after_other_moves():
    run, undisturbed = scene("power-cut"), scene("power-cut")
    run.next_page()
    run.make("crash n1")
    run.next_page()
    undisturbed.next_page()
    undisturbed.next_page()
    assert drawn(run) == drawn(undisturbed)


def test_stepping_back_and_reopening_give_the_same_screens():
    run, rng, screens = Run(Script(nodes=5)), random.Random(1), {}
    for position in range(1, 121):
        make_random_move(run, rng)
        screens[position] = drawn(run)[1:]  # the title also counts the later moves
    for one in (Run(parse_script("", run.text())), run):
        for position in rng.sample(list(screens), 15):
            one.go_to(position)
            assert drawn(one)[1:] == screens[position]


def play_randomly(seed: int, without: str) -> Run:
    run, rng = Run(Script(nodes=3 + seed % 3, without=without)), random.Random(seed)
    for _ in range(500):
        make_random_move(run, rng)
        if rng.random() < 0.1:
            drawn(run, *rng.choice(SIZES))
        if rng.random() < 0.02:
            run.go_to(run.position - rng.randint(1, 5))
    return run


@pytest.mark.parametrize("seeds", [1, pytest.param(20, marks=pytest.mark.slow)], ids=["500", "10000"])
def test_random_moves_violate_nothing_and_the_cluster_recovers(seeds):
    acknowledged = 0
    for seed in range(seeds):
        run = play_randomly(seed, "")
        cluster = run.cluster
        acknowledged += len(cluster.client.with_outcome(Outcome.ACKNOWLEDGED))
        for id, node in cluster.nodes.items():
            run.make(f"sync {id}" if node.core else f"restart {id}")
        if cluster.separated:
            run.make("heal")
        while move := natural_move(cluster):
            run.make(move)
        assert not run.violations, run.text()
        assert len({node.machine.digest for node in cluster.nodes.values()}) == 1, run.text()
    assert acknowledged >= seeds


@pytest.mark.slow
@pytest.mark.parametrize("rule", RULES)
def test_random_moves_without_a_rule_replay_to_the_same_verdict(rule):
    for seed in range(3):
        run = play_randomly(seed, rule)
        again = Run(parse_script("", run.text()))
        again.play_all()
        assert again.played == run.played


def test_the_sentences_say_where_commit_index_differs_from_figure_2():
    votes = "timeout n1, deliver n1>n2, deliver n1>n3, deliver n2>n1, deliver n3>n1"
    run = Run(parse_script("test", ""))
    for move in f"{votes}, read n1, deliver n1>n2, deliver n1>n3, deliver n2>n1".split(", "):
        run.make(move)
    while "n3 accepts the heartbeat" not in " ".join(drawn(run)):
        run.make(natural_move(run.cluster))
    assert "an earlier AppendEntries showed" in " ".join(" ".join(drawn(run, 300)).split())
    run.make("crash n3")
    run.make("restart n3")
    assert "which it knows is committed up to" in " ".join(drawn(run, 300))
