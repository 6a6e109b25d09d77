"""The console has a layout for every terminal size and every number of managers, and can draw it."""

import contextlib
import itertools
import random
from collections.abc import Iterator

import attrs
import pytest
from rich.cells import cell_len

from swarmtui.console.arrangement import WRITES, PaneNeeds, arrange
from swarmtui.console.layouts import EVENTS, OUTPUT, RAFT, SERVICES, TASKS, ScreenLayout
from swarmtui.console.panes.bars.too_small import HEIGHT_MIN, WIDTH_MIN
from tests.console.support.driver import lines_after, on_cluster, press, resize

WIDTHS, HEIGHTS, MANAGERS = range(40, 251), range(10, 91), range(1, 16)
BARS = 2  # the header and the key bar
PANES = (RAFT, SERVICES, TASKS, OUTPUT, EVENTS)


def node_heights(managers: int, workers: int, height: int) -> list[range]:
    """Return the heights that the node strip may ask for, as cards and as a table."""
    table = 3 + min(managers + workers, max(3, height // 4))
    return [range(6, 9 + (height >= 36)), range(7, 10 + (height >= 36)), range(min(table, 6), table + 1)]


def needs_for(width: int, height: int, managers: int, dice: random.Random) -> PaneNeeds:
    active = dice.choice(PANES)
    return PaneNeeds(
        layout=ScreenLayout.RAFT,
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


def in_each_layout(needs: PaneNeeds) -> Iterator[PaneNeeds]:
    for layout in ScreenLayout:
        yield attrs.evolve(
            needs, layout=layout, active=max(needs.active, RAFT if layout is ScreenLayout.RAFT else SERVICES)
        )


def test_the_services_of_a_replay_at_100x30_get_their_rows_before_the_writes() -> None:
    needs = attrs.evolve(needs_for(98, 27, 5, random.Random(0)), active=RAFT, lists_entries=False, notice=0)
    placed = arrange(attrs.evolve(needs, nodes=range(5, 9), task_rows=4, services=4))
    assert WRITES not in placed
    assert placed[SERVICES].height == 5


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


@pytest.mark.slow
def test_the_panes_fill_every_height_at_the_widths_where_the_layout_changes() -> None:
    check_layouts((40, 115, 116, 160, 250))


@pytest.mark.release
def test_the_panes_fill_every_size() -> None:
    check_layouts(WIDTHS)


def draw_sample(seed: int) -> None:
    """Draw every pane in both layouts, on a random cluster with random faults, at random sizes."""
    dice = random.Random(seed)
    managers = 15 if seed == 0 else dice.choice(MANAGERS)
    workers = 100 - managers if seed % 4 == 0 else dice.choice((0, 2, 15, 40))

    async def scene(app, cluster, pilot) -> None:
        await lines_after(app, cluster, pilot, 1)
        for key in "0123v45":
            victims = dice.sample(list(cluster.nodes), min(len(cluster.nodes), dice.choice((1, 6))))
            with contextlib.suppress(ZeroDivisionError):  # no node is left for the tasks
                cluster.apply_command(dice.choice(("kill", "pause", "partition", "drain", "heal")), *victims)
            cluster.event("n1", "task", "not UTF-8: \udc90\x1b[2J")
            cluster.step(1, writes=3)
            width, height = dice.choice(WIDTHS), dice.choice(HEIGHTS)
            await resize(pilot, width, height)
            screen = await press(app, pilot, key)
            assert max(map(cell_len, screen.splitlines())) <= width
            assert ("make the window" in screen) == (width < WIDTH_MIN or height < HEIGHT_MIN)
            screen.encode()

    on_cluster(scene, managers, workers, (160, 48))


@pytest.mark.parametrize(
    "seed", [pytest.param(seed, marks=pytest.mark.slow if seed < 3 else pytest.mark.soak) for seed in range(24)]
)
def test_a_cluster_of_up_to_100_nodes_is_drawn_at_any_size(seed: int) -> None:
    draw_sample(seed)


@pytest.mark.parametrize("keys", ["v", "4f"], ids=["beside the services", "alone"])
def test_the_output_pane_outlasts_a_window_of_a_few_cells(ui, keys: str) -> None:
    async def scene(app, cluster, pilot) -> None:
        assert "GET / 200" in await press(app, pilot, *keys)
        for size in ((50, 12), (3, 30), (3, 2), (1, 1)):
            await resize(pilot, *size)
            await press(app, pilot)
        await resize(pilot, 80, 24)
        assert "GET / 200" in await press(app, pilot)

    ui(scene)
