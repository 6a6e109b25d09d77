"""Gives each value of a key a colour, so that equal values look alike and different ones do not."""

from collections.abc import Iterable, Mapping

import attrs

# In the order in which values get them. The colours that also mean a node's role or a running task come late.
VALUE_COLOURS = (
    "blue", "orange", "purple", "pink", "brown", "green", "cyan", "yellow", "red", "grey", "white", "black",
)  # fmt: skip
COLOUR_OF_NAME = {
    **{colour: colour for colour in VALUE_COLOURS},
    "navy": "blue", "indigo": "purple", "violet": "purple", "magenta": "pink", "lime": "green", "olive": "green",
    "teal": "cyan", "turquoise": "cyan", "aqua": "cyan", "gold": "yellow", "amber": "orange", "crimson": "red",
    "maroon": "red", "gray": "grey", "silver": "grey",
}  # fmt: skip


@attrs.frozen
class Value:
    """A value of a key. `text` is what the log shows of it, and `tag` tells values with the same text apart."""

    text: str
    tag: str


UNSET = Value("", "")  # of a key that does not exist

ValueColours = Mapping[Value, str]


def assign_colours(values: Iterable[Value], earlier: ValueColours) -> dict[Value, str]:
    """Return a different colour for each value but `UNSET`, for as long as there are enough.

    A colour's name gets that colour. Any other value keeps its `earlier` one if that is still free.
    """
    distinct = [value for value in dict.fromkeys(values) if value != UNSET]
    distinct.sort(key=lambda value: value not in earlier)
    named = {value: COLOUR_OF_NAME.get(value.text.lower(), "") for value in distinct}
    exactly_named = {value: value.text for value in distinct if value.text in VALUE_COLOURS}
    colours: dict[Value, str] = {}
    for wishes in (exactly_named, named, earlier):
        for value in distinct:
            wish = wishes.get(value)
            if wish and value not in colours and wish not in colours.values():
                colours[value] = wish
    for value in distinct:
        if value not in colours:
            taken = list(colours.values())
            colours[value] = min(VALUE_COLOURS, key=taken.count)
    return {value: colours[value] for value in distinct}
