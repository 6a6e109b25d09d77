"""Broken nodes stay in sight when not all nodes fit."""

import pytest

from tests.console.support.driver import lines_after, on_cluster, press


@pytest.mark.parametrize(
    ("managers", "cut", "expected"),
    [
        (15, "n2 n9 n11 n12 n14 n15", "6 cut off: n2 n9 n11 n12 n14 n15   others:"),
        (5, "n9 n12 n17 n22 n28 n30", "6 cut off: n9 n12 n17 n22 n28 n30   others:"),
        (9, "n8 n9 n17 n22 n28 n30", "6 cut off; 1–"),
    ],
)
def test_six_of_30_nodes_that_are_cut_off_come_first(managers: int, cut: str, expected: str) -> None:
    async def scene(app, cluster, pilot) -> None:
        cluster.apply_command("partition", *cut.split())
        screen = "\n".join(await lines_after(app, cluster, pilot, 1))
        assert expected in screen
        assert "H heal" in screen
        await press(app, pilot, "home")
        assert app.main_screen.nodes.chosen == ("n1" if managers == 5 else cut.split()[0])  # cards come first

    on_cluster(scene, managers, 30 - managers)
