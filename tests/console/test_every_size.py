"""The console has a layout for every terminal size and every number of managers."""

from __future__ import annotations

import itertools
import random
from collections.abc import Iterator

import attrs
import pytest

from swarmtui.console.arrangement import Needs, arrange
from swarmtui.console.layouts import EVENTS, OUTPUT, RAFT, SERVICES, TASKS, Layout
from swarmtui.console.panes.too_small import HEIGHT_MIN

WIDTHS, HEIGHTS, MANAGERS = range(40, 251), range(10, 91), range(1, 16)
BARS = 2  # the header and the key bar
PANES = (RAFT, SERVICES, TASKS, OUTPUT, EVENTS)


def node_heights(managers: int, workers: int, height: int) -> list[range]:
    """Return the heights that the node strip may ask for, as cards and as a table."""
    table = 3 + min(managers + workers, max(3, height // 4))
    return [range(6, 9 + (height >= 36)), range(7, 10 + (height >= 36)), range(min(table, 6), table + 1)]


def needs_for(width: int, height: int, managers: int, dice: random.Random) -> Needs:
    active = dice.choice(PANES)
    return Needs(
        layout=Layout.RAFT,
        width=width,
        height=height - BARS,
        active=active,
        lower=active if active in (OUTPUT, EVENTS) else EVENTS,
        is_full=False,
        nodes=dice.choice(node_heights(managers, dice.choice((0, 2, 85)), height)),
        shows_nodes=dice.random() < 0.5,
        is_at_nodes=dice.random() < 0.5,
        managers=managers,
        lists_entries=dice.random() < 0.2,
        services=dice.choice((None, 0, 4, 40)),
        program_list_width=min(25, width // 2),
        notice=dice.choice((0, 1, 2, 7)),
    )


def in_each_layout(needs: Needs) -> Iterator[Needs]:
    for layout in Layout:
        yield attrs.evolve(needs, layout=layout, active=max(needs.active, RAFT if layout is Layout.RAFT else SERVICES))


def check_layouts(widths) -> None:
    dice = random.Random(0)
    for width, height, managers in itertools.product(widths, HEIGHTS, MANAGERS):
        for needs in in_each_layout(needs_for(width, height, managers, dice)):
            placed = arrange(needs)
            regions = [region for region in placed.values() if region.area]
            if height >= HEIGHT_MIN:  # a lower screen shows only a request to enlarge it
                assert needs.active in placed, needs
                assert len(regions) == len(placed), needs
            assert sum(region.area for region in regions) == needs.width * needs.height, needs
            assert all(0 <= one.x < one.right <= width and 0 <= one.y < one.bottom <= needs.height for one in regions)
            assert not any(one.overlaps(other) for one, other in itertools.combinations(regions, 2)), needs


def test_the_panes_fill_every_height_at_the_widths_where_the_layout_changes() -> None:
    check_layouts((40, 115, 116, 160, 250))


@pytest.mark.slow
def test_the_panes_fill_every_size() -> None:
    check_layouts(WIDTHS)
