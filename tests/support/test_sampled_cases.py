"""Which cases of a table are left for the release tier."""

import pytest

from tests.support.sampled_cases import IN_FULL, TESTS, left_for_release


@pytest.mark.parametrize(("cases", "left"), [("a", ""), ("ab", ""), ("abc", "ab"), ("abcdefg", "bcef")])
def test_the_last_case_and_every_third_before_it_stay(cases, left):
    assert sorted(left_for_release(cases)) == list(left)


def test_every_place_exists():
    assert [place for place in IN_FULL if not (TESTS / place).exists()] == []
