"""Reads and clicks what the console has drawn."""

from collections.abc import Sequence

from swarmtui.console.drawing.ink import Line
from swarmtui.console.model.cluster_snapshot import ClusterSnapshot
from tests.console.support.driver import settle, shown


def costs_of(snapshot: ClusterSnapshot, cause: str) -> list[str]:
    row = next(row for row in (snapshot.banner, *snapshot.earlier_banners) if row and row.cause.startswith(cause))
    return [part for part in row.parts if part.startswith(("web: ", "api: "))]


def text_of(lines: Sequence[Line]) -> list[str]:
    return ["".join(text for text, _ in line).rstrip() for line in lines]


async def click(app, pilot, text: str) -> None:
    """Click the last place where the screen shows this text."""
    await settle(app, pilot)
    rows = shown(app).splitlines()
    y = max(y for y, row in enumerate(rows) if text in row)
    await pilot.click(offset=(rows[y].rindex(text) + 1, y))
    await settle(app, pilot)
