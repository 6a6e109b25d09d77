"""Tests the moves on the main screen, and where Esc then leads."""

from swarmtui.console.arrangement import NODES, WHAT_HAPPENED
from swarmtui.console.layouts import EVENTS, OUTPUT, RAFT, SERVICES, TASKS, ScreenLayout
from swarmtui.console.navigation import (
    Navigation,
    entered_output,
    focused,
    initial_navigation,
    left_output,
    opened,
    switched_layout,
    toggled_full_screen,
)

AT_TASKS = focused(initial_navigation(ScreenLayout.RAFT), TASKS)


def in_output(navigation: Navigation) -> Navigation:
    return focused(entered_output(navigation, navigation.last_pane), OUTPUT)


def test_of_output_and_events_the_later_one_has_the_place_at_the_bottom():
    assert AT_TASKS.lower_list == EVENTS
    navigation = opened(opened(AT_TASKS, OUTPUT), RAFT)
    assert (navigation.latest_list, navigation.lower_list) == (RAFT, OUTPUT)


def test_opening_the_nodes_ends_the_full_screen_and_keeps_the_lists():
    assert opened(toggled_full_screen(AT_TASKS), NODES) == AT_TASKS


def test_another_layout_begins_with_its_own_panes():
    navigation = switched_layout(toggled_full_screen(AT_TASKS), ScreenLayout.SERVICES)
    assert (navigation.open_order, navigation.is_full) == ((SERVICES, OUTPUT), False)


def test_leaving_the_output_restores_everything_even_after_it_was_entered_twice():
    for before in (AT_TASKS, toggled_full_screen(AT_TASKS)):
        navigation = in_output(in_output(before))
        assert navigation.has_way_back_from_output
        back = left_output(navigation)
        assert focused(back, back.last_pane) == before


def test_a_full_screen_that_began_in_the_output_must_end_before_the_way_back():
    assert not toggled_full_screen(in_output(AT_TASKS)).has_way_back_from_output


def test_the_way_back_is_forgotten_once_another_pane_has_had_the_focus():
    navigation = focused(focused(in_output(AT_TASKS), EVENTS), OUTPUT)
    assert not navigation.has_way_back_from_output


def test_what_happened_leads_back_to_the_pane_before_it():
    navigation = focused(AT_TASKS, WHAT_HAPPENED)
    assert (navigation.before_what_happened, navigation.latest_list) == (TASKS, TASKS)
