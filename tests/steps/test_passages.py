"""Where the replay of an election begins and ends."""

import pytest

from swarmtui.steps.passages import find_election, is_campaign_start, is_win
from tests.console.support.lab_steps import lab_history


@pytest.mark.parametrize(
    "moves",
    [
        "timeout n1; settle",
        "timeout n1; timeout n5; settle",
        "partition n5; timeout n5; timeout n1; settle; timeout n1; settle; heal; timeout n1; settle",
    ],
    ids=["one candidate", "two candidates", "a candidate that learns of the win late"],
)
def test_an_election_goes_from_its_first_campaign_to_its_win(moves):
    history = lab_history(moves)
    passage = find_election(history, history.last_position)
    assert is_win(history, history.steps[passage.end])
    first_campaign = next(position for position, step in enumerate(history.steps) if is_campaign_start(step))
    assert passage.start <= first_campaign
