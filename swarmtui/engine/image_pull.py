"""Summarizes the progress of an image pull from the engine's per-layer reports."""

from __future__ import annotations

from typing import Any, ClassVar


class PullProgress:
    """The progress of one pull. Pass each of the engine's reports to `add`, and read the summary from `text`."""

    REPORT_INTERVAL_S: ClassVar[float] = 1.0  # the minimum interval between two progress messages

    def __init__(self, image: str) -> None:
        self._image = image
        self._layers: dict[str, tuple[int, int]] = {}  # downloaded and total bytes, keyed by layer ID

    def add(self, report: dict[str, Any]) -> None:
        layer, detail = str(report.get("id", "")), report.get("progressDetail") or {}
        if report.get("status") == "Downloading" and detail.get("total"):
            self._layers[layer] = int(detail.get("current", 0)), int(detail["total"])
        elif report.get("status") in ("Download complete", "Pull complete") and layer in self._layers:
            total = self._layers[layer][1]
            self._layers[layer] = total, total

    @property
    def text(self) -> str:
        return f"pulling {self.detail}"

    @property
    def detail(self) -> str:
        downloaded, total = (
            (sum(sizes) for sizes in zip(*self._layers.values(), strict=True)) if self._layers else (0, 0)
        )
        return self._image + (f": {downloaded / 1e6:.0f} of {total / 1e6:.0f} MB" if total else "")
