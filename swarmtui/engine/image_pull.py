"""Summarizes the progress of an image pull from the engine's per-layer reports."""

from typing import Any, ClassVar


class PullProgress:
    """The progress of one pull. Pass each of the engine's reports to `add`, and read the summary from `text`."""

    REPORT_INTERVAL_S: ClassVar[float] = 1.0  # the minimum interval between two progress messages

    def __init__(self, image: str) -> None:
        self._image = image
        self._layers: dict[str, tuple[int, int]] = {}  # downloaded and total bytes, keyed by layer ID

    def add(self, report: dict[str, Any]) -> None:
        layer = str(report.get("id", ""))
        detail = report.get("progressDetail") or {}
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
        downloaded = sum(downloaded for downloaded, _ in self._layers.values())
        total = sum(total for _, total in self._layers.values())
        if not total:
            return self._image
        return f"{self._image}: {downloaded / 1e6:.0f} of {total / 1e6:.0f} MB"
