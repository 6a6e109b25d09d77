"""A replay's cards and header show the roles that its steps tell, in whichever order the nodes stamp their reports."""

from __future__ import annotations

import attrs
import pytest

from swarmtui.console.panes.teaching.story_cards import node_in_frame, story_card
from swarmtui.console.stories.catalogue import election_story
from swarmtui.console.stories.story import Phase, Story, StoryFrame
from swarmtui.objects.events import EventKind
from tests.console.support.late_stamps import late_history
from tests.console.support.story_console import story_console
from tests.console.support.story_roles import CANDIDATE, FOLLOWER, KILLED, LEADER, cards_and_header, check_roles
from tests.system.virtual.world import World, simulated

pytestmark = pytest.mark.slow

LATE_S = 0.02


def position_of(story: Story, words: str) -> int:
    return next(position for position, step in enumerate(story.steps) if words in step.text)


@simulated
async def test_a_winner_that_stamps_its_win_after_its_followers_have_heard_of_it_is_drawn_as_the_leader(world: World):
    async with story_console(world, 3) as console:
        await console.run("kill --yes n1", 3)
        winner = world.leader
        reports, timeline = late_history(console.console, lambda node: LATE_S if node == winner else 0)
        story = election_story(reports)
        term = reports.snapshot.leadership.term
        check_roles(story, timeline, reports.events)

        won = StoryFrame(story, position_of(story, "won term"))
        assert timeline.state_at(won.moment)[0].nodes[winner].mark.raft_role != "leader"
        cards, header = cards_and_header(won, timeline)
        assert (cards[winner].role, cards[winner].term) == (LEADER, term)
        assert f"{winner} leads term {term}" in header

        # The card changes as the step begins, and not only once its requests have arrived.
        stands = StoryFrame(story, position_of(story, "started term"), progress=0.0)
        cards, header = cards_and_header(stands, timeline)
        assert (cards[winner].role, cards[winner].term) == (CANDIDATE, term)
        assert "ELECTING" in header


@simulated
async def test_a_killed_leader_stays_dead_although_the_host_reports_the_kill_after_the_election(world: World):
    async with story_console(world, 3, hurry=True) as console:
        await console.run("kill --yes n1", 3)
        reports = console.reports
        (kill,) = (event for event in reports.events if event.kind == EventKind.FAULT)
        story = election_story(reports)
        before = console.timeline.state_at(kill.time - 0.1)[0].snapshot(kill.time - 0.1)
        for position in range(position_of(story, "kill n1"), len(story.steps)):
            frame = StoryFrame(story, position)
            assert story_card(node_in_frame(before.node("n1"), frame), before, frame, 15, 0).role == KILLED


@simulated
async def test_a_replay_that_is_older_than_the_history_has_the_roles_that_it_tells(world: World):
    async with story_console(world, 3) as console:
        await console.run("kill --yes n1", 3)
        winner = world.leader
        story = election_story(console.reports)
        await console.run("heal", 3)
        await console.run("raft transfer n1", 3)
        frame = attrs.evolve(StoryFrame(story, position_of(story, "won term")), has_history=False)
        assert frame.step.phase is Phase.WIN
        now = console.reports.snapshot
        roles = {node.name: story_card(node, now, frame, 15, 0).role for node in now.managers}
        assert roles == {"n2": FOLLOWER, "n3": FOLLOWER, "n1": KILLED, winner: LEADER}


@simulated
async def test_a_leader_from_before_the_cluster_was_stopped_is_not_drawn_in_the_next_election(world: World):
    async with story_console(world, 3) as console:
        await world.must("down")
        await console.run("up -d", 5)
        reports = console.reports
        story = election_story(reports)
        for position in range(position_of(story, "asked who"), position_of(story, "won term")):
            cards, _ = cards_and_header(StoryFrame(story, position), console.timeline)
            assert LEADER not in [card.role for card in cards.values()]
