"""Remembers which built-in lessons the user has done, in a file with one name on each line."""

from pathlib import Path

from swarmtui.datadir.user_state import state_directory
from swarmtui.lessons.syllabus import ORDER


def _progress_file() -> Path:
    return state_directory() / "lessons-done"


def finished_lessons() -> set[str]:
    """Return the names of the lessons that are done. A missing or damaged file has none."""
    try:
        return set(_progress_file().read_text(encoding="utf-8").split()).intersection(ORDER)
    except OSError, UnicodeDecodeError:
        return set()


def first_unfinished() -> str | None:
    finished = finished_lessons()
    return next((name for name in ORDER if name not in finished), None)


def mark_finished(name: str) -> None:
    """Raises OSError."""
    names = sorted({*finished_lessons(), name})
    path = _progress_file()
    path.parent.mkdir(mode=0o700, parents=True, exist_ok=True)
    draft = path.with_suffix(".new")
    draft.write_text("\n".join(names) + "\n", encoding="utf-8")
    draft.replace(path)
