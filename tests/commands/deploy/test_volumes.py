"""`down --volumes` lists what it deletes, and asks for confirmation in a terminal."""

from __future__ import annotations

from pathlib import Path
from unittest.mock import AsyncMock

import pytest

from swarmtui.commands.deploy import volumes
from swarmtui.commands.deploy.volumes import Volume, confirm_deletion, format_size, list_volumes
from swarmtui.commands.framework.command import Arguments, Context
from swarmtui.commands.framework.errors import CommandFailed
from swarmtui.commands.framework.output import Note


@pytest.fixture
def directory(tmp_path: Path) -> Path:
    for name, size in (("pgdata/base/1", 1_200_000), ("pgdata/base/2", 34_000), ("cache/x", 0)):
        path = tmp_path / "volumes" / name
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_bytes(b"x" * size)
    (tmp_path / "volumes" / "elsewhere").symlink_to("/")
    return tmp_path


def test_a_volumes_size_is_the_sum_of_its_files_and_links_are_skipped(directory: Path, monkeypatch) -> None:
    assert list_volumes(directory) == [Volume("cache", 0), Volume("pgdata", 1_234_000)]
    assert [format_size(size) for size in (0, 999, 1_234_000, 5e12)] == ["0 B", "999 B", "1.23 MB", "5 TB"]
    monkeypatch.setattr(volumes, "FILES_MAX", 1)
    assert str(list_volumes(directory)[1]).startswith("pgdata (more than ")
    assert list_volumes(directory / "nowhere") == []


@pytest.mark.parametrize(("answer", "typed", "asked"), [(True, True, 1), (False, True, 1), (False, False, 0)])
async def test_deletion_asks_for_confirmation_only_in_a_terminal(
    directory: Path, monkeypatch, answer, typed, asked
) -> None:
    questions, shown = [], []

    class Out:
        def show(self, item) -> None:
            shown.append(item)

    def confirm(question: str) -> bool:
        questions.append(question)
        return answer

    monkeypatch.setattr(volumes, "is_interactive", lambda: typed)
    monkeypatch.setattr(volumes, "describe_unsaved_data", AsyncMock(return_value=""))
    context = Context(out=Out(), place=None, machine=None, confirm=confirm)
    if typed and not answer:
        with pytest.raises(CommandFailed, match="nothing was changed"):
            await confirm_deletion(context, Arguments({}), directory)
    else:
        await confirm_deletion(context, Arguments({}), directory)
    assert shown == [Note("volumes to be deleted: cache (0 B), pgdata (1.23 MB)")]
    assert len(questions) == asked
