"""Turns the managers' values of the last key into chips, and finds a place for the key's name."""

from rich.cells import cell_len

from swarmtui.console.drawing.cluster import ChipBand, place_cards
from swarmtui.console.drawing.ink import Line, Pen, fit_to_width, one_line
from swarmtui.console.drawing.node_card import CARD_WIDTH_MIN
from swarmtui.console.drawing.value_chip import Chip, make_chips
from swarmtui.console.model.cluster_snapshot import ClusterSnapshot

KEY_WIDTH_MAX = 16  # beside the cards, in a table and on a line
INLINE_CHIP_WIDTH_MAX = 12  # in a table and on a line


def node_chips(snapshot: ClusterSnapshot, width: int) -> dict[str, Chip]:
    """Return a chip of at most `width` cells for each manager whose value is known."""
    known = snapshot.key_values
    if known is None:
        return {}
    values = {node.name: known.latest[node.name].value for node in snapshot.managers if node.name in known.latest}
    silent = {node.name for node in snapshot.managers if not node.condition.is_responding}
    return make_chips(values, known.colours, width, known.unsure | silent)


def short_key(key: str) -> str:
    return fit_to_width(one_line(key), KEY_WIDTH_MAX).rstrip()


def chip_band(key: str, card_count: int, width: int, height: int = 1) -> ChipBand:
    """Name the key left of the cards if they stay wide enough, also with the walls of a partition."""
    name = one_line(key)
    margin = cell_len(f" {name} ")
    card_width, _ = place_cards([card_count], width, margin)
    fits = cell_len(name) <= KEY_WIDTH_MAX and card_width > CARD_WIDTH_MIN
    return ChipBand(height, name, margin if fits else 0)


def key_rows(band: ChipBand, width: int) -> list[Line]:
    """Return the row above the cards that names the key, unless it is named beside them."""
    if not band.key or band.margin:
        return []
    return [Pen(width).write(" value of ", "quiet").write(band.key, "strong").line()]
