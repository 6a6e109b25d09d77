"""A key's value is known only at the indexes that a report covers, and different values get different colours."""

from hypothesis import given
from hypothesis import strategies as st

from swarmtui.console.model.key_values import KEYS_MAX, KeyValues, UsedKeys, ValuePeriod, ValueSeen, unset_at
from swarmtui.console.model.value_colours import UNSET, VALUE_COLOURS, Value, assign_colours

TEXTS = st.sampled_from(["red", "RED", "crimson", "blue", "navy", "orange", "1", "2", "paid"])


def value(text: str) -> Value:
    return Value(text, tag=text)


def test_a_value_is_known_from_its_version_to_the_last_index_at_which_any_manager_had_it():
    known = KeyValues("colour").with_answer("n1", unset_at(3))
    known = known.with_answer("n1", ValuePeriod(value("red"), 5, 6))
    known = known.with_answer("n2", ValuePeriod(value("red"), 5, 7))
    known = known.with_answer("n1", ValuePeriod(value("red"), 9, 9))  # it may have had another value at 8
    red = value("red")
    assert [known.value_at(index) for index in range(2, 11)] == [None, UNSET, None, red, red, red, None, red, None]


@given(st.lists(st.tuples(st.sampled_from(["n1", "n2", "n3", "n4", "n5"]), TEXTS)))
def test_different_values_have_different_colours_and_a_change_of_value_changes_the_colour(answers):
    known = KeyValues("colour")
    for index, (node, text) in enumerate(answers):
        shown = {period.value for period in known.latest.values()} | {value(text)}
        known = known.with_answer(node, ValuePeriod(value(text), index, index))
        assert len({known.colours[each] for each in shown}) == len(shown)
        assert all(known.colours[each] == each.text for each in shown if each.text in VALUE_COLOURS)


def test_a_value_keeps_its_colour_until_that_colours_name_needs_it():
    first = assign_colours([value("1"), value("2")], {})
    assert assign_colours([value("3"), value("2")], first)[value("2")] == first[value("2")]
    name = value(first[value("1")])
    later = assign_colours([value("1"), name], first)
    assert later[name] == name.text != later[value("1")]


def test_other_spellings_of_a_colour_get_it_too():
    assert list(assign_colours([value("Green"), value("gray"), UNSET], {}).values()) == ["green", "grey"]


def test_the_values_of_an_earlier_key_are_unsure_until_they_are_read_again():
    keys = UsedKeys()
    keys.use("a")
    keys.add(ValueSeen("n1", "a", unset_at(1)))
    keys.use("a")
    assert not keys.newest_first[0].unsure
    keys.use("b")
    keys.use("a")
    assert keys.newest_first[0].unsure == {"n1"}
    for number in range(2 * KEYS_MAX):
        keys.use(str(number))
    assert len(keys.newest_first) == KEYS_MAX
