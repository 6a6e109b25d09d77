"""Compares screenshots as SVG. Inspect any difference before accepting it with `pytest --snapshot-update`."""

import re
from collections.abc import Callable
from typing import Any

import pytest
from syrupy.extensions.single_file import SingleFileSnapshotExtension, WriteMode

from swarmtui.console.app import ConsoleApp
from tests.console.support.fake_cluster import ScriptedCluster
from tests.console.support.scenes import (
    Scene,
    calm,
    everything_lost,
    leader_cut_off,
    leader_killed,
    not_yet_connected,
    play,
    pressing,
    quorum_lost,
    run_for,
    scripted,
    troubled,
)

SMALL, NORMAL, LARGE = (80, 24), (120, 36), (160, 48)
SVG_ID = re.compile(r"terminal-\d+-")  # Rich's prefix for the names of styles, which the snapshots leave out


class SvgFile(SingleFileSnapshotExtension):
    file_extension = "svg"
    _write_mode = WriteMode.TEXT


@pytest.fixture
def snapshot(snapshot: Any) -> Callable[..., None]:
    """Return a function that runs a scene and compares the screen with its snapshot. It wraps syrupy's fixture."""

    def compare(scene: Scene, size: tuple[int, int] = SMALL, *, theme: str = "dark", **options: Any) -> None:
        app, cluster = scripted(**options)

        async def take_screenshot(pilot: Any) -> None:
            app.theme = theme
            await play(scene, app, cluster, pilot)
            await pilot.wait_for_scheduled_animations()
            await pilot.pause()
            app.exit(app.export_screenshot(title=app.title, simplify=True))

        svg = app.run(headless=True, auto_pilot=take_screenshot, size=size)
        assert SVG_ID.sub("terminal-", svg) == snapshot(extension_class=SvgFile)

    return compare


def test_calm_80x24(snapshot) -> None:
    snapshot(calm)


@pytest.mark.slow
def test_calm_160x48(snapshot) -> None:
    snapshot(calm, LARGE)


@pytest.mark.slow
def test_leader_killed_80x24(snapshot) -> None:
    snapshot(leader_killed)


@pytest.mark.slow
def test_both_sides_of_a_partition_80x24(snapshot) -> None:
    snapshot(leader_cut_off)


@pytest.mark.slow
def test_both_sides_of_a_partition_160x48(snapshot) -> None:
    snapshot(leader_cut_off, LARGE)


@pytest.mark.slow
def test_no_quorum_80x24(snapshot) -> None:
    snapshot(quorum_lost)


@pytest.mark.slow
def test_disconnected_80x24(snapshot) -> None:
    snapshot(everything_lost)


def test_connecting_80x24(snapshot) -> None:
    snapshot(not_yet_connected)


@pytest.mark.slow
def test_services_in_trouble_80x24(snapshot) -> None:
    snapshot(pressing(troubled, "2"))


@pytest.mark.slow
def test_tasks_in_trouble_120x36(snapshot) -> None:
    snapshot(pressing(troubled, "3"), NORMAL)


@pytest.mark.slow
def test_the_layout_for_services_120x35(snapshot) -> None:
    snapshot(pressing(troubled, "v", "end"), (120, 35))


@pytest.mark.slow
def test_output_of_a_node_80x24_on_paper(snapshot) -> None:
    snapshot(pressing(calm, "l"), theme="paper")


@pytest.mark.slow
def test_a_question_before_the_quorum_is_lost_80x24(snapshot) -> None:
    async def two_dead(app: ConsoleApp, cluster: ScriptedCluster, pilot: Any) -> None:
        await calm(app, cluster, pilot)
        for name in ("n4", "n5"):
            cluster.apply_command("kill", name)
            await run_for(app, cluster, 1)

    snapshot(pressing(two_dead, "K"))


@pytest.mark.slow
def test_held_and_monochrome_80x24(snapshot) -> None:
    async def held(app: ConsoleApp, cluster: ScriptedCluster, pilot: Any) -> None:
        await pressing(leader_killed, "5", "space")(app, cluster, pilot)
        cluster.apply_command("start", "n1")
        await run_for(app, cluster, 3)

    snapshot(held, theme="mono")


@pytest.mark.slow
def test_ascii_80x24(snapshot) -> None:
    snapshot(leader_killed, ascii_only=True)


@pytest.mark.slow
def test_too_small_50x12(snapshot) -> None:
    snapshot(calm, (50, 12))
