"""The log is a list while the user reads it, and boxes again once they return to the nodes."""

import pytest

from tests.console.support.driver import press
from tests.console.support.scenes import run_for

LIST_HEADER = "index term entry"


@pytest.mark.slow
def test_the_boxes_return_after_scrolling(ui):
    async def scene(app, cluster, pilot):
        await run_for(app, cluster, 3)
        for into_list, back in [
            (["1", "up"], ["0"]),
            (["1", "home", "x"], ["shift+tab"]),
            (["1", "slash", "t", "enter", "up", "0"], ["escape"]),
        ]:
            assert LIST_HEADER in await press(app, pilot, *into_list)
            assert LIST_HEADER not in await press(app, pilot, *back)
        app.main_screen.log_grid.action_move(-1)  # as the mouse wheel does, without taking the focus
        assert LIST_HEADER in await press(app, pilot)
        assert LIST_HEADER not in await press(app, pilot, "0")

    ui(scene)


@pytest.mark.slow
def test_an_agreed_entry_is_dim_unless_a_filter_has_chosen_it(ui):
    async def scene(app, cluster, pilot):
        def ink_of_oldest_write() -> str:
            grid = app.main_screen.log_grid
            return next(ink for position in range(grid.count) for text, ink in grid.row(position, 80) if "put" in text)

        await run_for(app, cluster, 3)
        await press(app, pilot, "1")
        assert ink_of_oldest_write() == "quiet"
        await press(app, pilot, "slash", "p", "enter")
        assert ink_of_oldest_write() == ""

    ui(scene)
