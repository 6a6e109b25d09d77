"""Says what `watch` does about an edit: in lines of output, and as fields for the console."""

import os
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from pathlib import Path

from swarmtui.commands.framework.context import Context
from swarmtui.commands.framework.output import Failure, Line
from swarmtui.commands.framework.up_behind_console import EditListener
from swarmtui.objects.edits import EditStage, EditStep
from swarmtui.objects.records import Service
from swarmtui.util.errors import ExpectedError

NAMES_SHOWN_MAX = 3


class EditReport:
    """The report of one action on the service `name`, because `files` have changed."""

    def __init__(self, context: Context, listener: EditListener, name: str, files: Sequence[Path], base: Path) -> None:
        self._context = context
        self._listener = listener
        self._name = name
        self._files = describe_files(files, base)
        self._began_at = context.wall()
        self._is_rebuilt = False

    def rebuilding(self) -> None:
        self._is_rebuilt = True
        self._tell(EditStage.UNDER_WAY, f"rebuilding {self._name}")

    def restarted(self, service: Service) -> None:
        if service.stopped:
            outcome = f"{self._name} stays stopped"
        elif service.schedule:
            outcome = f"{self._name} waits for its next run"
        else:
            outcome = f"restarted {self._name}"
        self._context.out.show(Line(f"{outcome}: {self._files} changed"))
        rebuilt = [f"rebuilt {self._name}"] if self._is_rebuilt else []
        self._tell(EditStage.DONE, *rebuilt, outcome)

    def synced(self, container_count: int) -> None:
        later = "" if container_count else ", for its next container"
        advice = "" if container_count else f"; start one with: swarmtui start {self._name}"
        self._context.out.show(Line(f"synced {self._name}: {self._files}{later}{advice}"))
        self._tell(EditStage.DONE, f"synced {self._name}{later}")

    @contextmanager
    def showing_errors(self) -> Iterator[None]:
        """Show an expected error, such as a failed build or an unavailable cluster, so that watching goes on."""
        try:
            yield
        except ExpectedError as error:
            self._context.out.show(Failure(f"{self._name}: {error}"))
            problem, _, _ = str(error).partition("\n")  # the rest quotes a program, and must enter no recording
            self._tell(EditStage.FAILED, f"{self._name} was not updated", problem)

    def _tell(self, stage: EditStage, *outcomes: str) -> None:
        self._listener(EditStep(self._name, self._files, self._began_at, stage, outcomes))


def describe_files(files: Sequence[Path], base: Path) -> str:
    shown = [os.path.relpath(path, base) for path in files[:NAMES_SHOWN_MAX]]
    more = f" and {len(files) - NAMES_SHOWN_MAX} more" if len(files) > NAMES_SHOWN_MAX else ""
    return f"{', '.join(shown)}{more}"
