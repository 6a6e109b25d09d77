"""A replay's cards and header show the roles that its steps tell, in whichever order the nodes stamp their reports."""

import attrs
import pytest

from swarmtui.console.model.node_condition import NodeCondition
from swarmtui.console.panes.teaching.story_cards import node_in_frame, story_card
from swarmtui.console.stories.catalogue import election_story
from swarmtui.console.stories.story import Phase, Role, Story, StoryFrame
from swarmtui.objects.events import EventKind
from swarmtui.raft.effects import Role as RaftRole
from tests.console.support.late_stamps import late_history
from tests.console.support.story_console import story_console
from tests.console.support.story_roles import (
    CANDIDATE,
    FOLLOWER,
    KILLED,
    LEADER,
    PRE_VOTE,
    cards_and_header,
    check_roles,
)
from tests.explain.facts import became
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
async def test_a_restarted_voter_keeps_its_old_term_until_the_new_one_is_started(world: World):
    """Such a voter has reported no role, so its card is that of the history, which can be ahead of the step."""
    async with story_console(world, 3) as console:
        old_term = console.reports.snapshot.leadership.term
        await console.run("kill --yes n1 n2 n3")
        await console.run("heal", 3)
        _, timeline = late_history(console.console, lambda node: 0)
        reports, _ = late_history(console.console, lambda node: 4 * LATE_S)
        story = election_story(reports)
        agreed = StoryFrame(story, position_of(story, "would vote"))
        history = timeline.state_at(agreed.moment)[0].snapshot(agreed.moment)
        assert any(node.term > old_term and node.name not in agreed.roles for node in history.managers)
        cards, _ = cards_and_header(agreed, timeline)
        assert {card.term for card in cards.values()} == {old_term}
        assert sorted(card.role for card in cards.values()) == [FOLLOWER, FOLLOWER, PRE_VOTE]


@simulated
async def test_a_term_that_is_drawn_early_is_wrong_unless_an_untold_rival_has_started_it(world: World):
    async with story_console(world, 3) as console:
        await console.run("kill --yes n1", 3)
        events = console.reports.events
        story = election_story(console.reports)
        term = console.reports.snapshot.leadership.term
        (rival,) = {"n2", "n3"} - {world.leader}
        steps = list(story.steps)
        position = position_of(story, "started term") - 1
        moment = steps[position].moment
        steps[position] = attrs.evolve(steps[position], roles={rival: Role(NodeCondition.CANDIDATE, term, moment)})
        story = attrs.evolve(story, steps=tuple(steps))
        with pytest.raises(AssertionError, match="before it is started"):
            check_roles(story, console.timeline, events)
        candidacy = attrs.evolve(became(rival, RaftRole.CANDIDATE, term=term), time=moment)
        check_roles(story, console.timeline, [*events, candidacy])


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
