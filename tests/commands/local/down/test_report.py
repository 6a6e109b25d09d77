"""`down --volumes` lists what it deletes, and asks for confirmation in a terminal."""

from pathlib import Path
from unittest.mock import AsyncMock

import pytest

from swarmtui.commands.framework.context import Context
from swarmtui.commands.framework.errors import CommandFailed
from swarmtui.commands.framework.output import Note
from swarmtui.commands.local.down import report
from swarmtui.commands.local.down.facts import DownSubject
from swarmtui.commands.local.down.plan import DownFacts, DownTarget, KeepReason, Rules, Volume
from swarmtui.commands.local.down.report import (
    MeasuredVolume,
    confirm_deletion,
    describe_kept,
    format_size,
    measure_directory,
)
from swarmtui.commands.local.down.volumes import volume_directories


@pytest.fixture
def directory(tmp_path: Path) -> Path:
    for name, size in (("pgdata/base/1", 1_200_000), ("pgdata/base/2", 34_000), ("cache/x", 0)):
        path = tmp_path / "volumes" / name
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_bytes(b"x" * size)
    (tmp_path / "volumes" / "elsewhere").symlink_to("/")
    return tmp_path


def test_a_volumes_size_is_the_sum_of_its_files_and_links_are_skipped(directory: Path, monkeypatch) -> None:
    assert list(map(measure_directory, volume_directories(directory))) == [
        MeasuredVolume("cache", 0),
        MeasuredVolume("elsewhere", 0),
        MeasuredVolume("pgdata", 1_234_000),
    ]
    assert format_size(999_700) == "1 MB"
    assert [format_size(size) for size in (0, 999, 1_234_000, 5e12)] == ["0 B", "999 B", "1.23 MB", "5 TB"]
    monkeypatch.setattr(report, "FILES_MAX", 1)
    assert str(measure_directory(directory / "volumes/pgdata")).startswith("pgdata (more than ")
    assert volume_directories(directory / "nowhere") == []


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

    monkeypatch.setattr(report, "is_interactive", lambda: typed)
    monkeypatch.setattr(report, "describe_unsaved_data", AsyncMock(return_value=""))
    context = Context(out=Out(), place=None, machine=None, confirm=confirm)
    volumes = tuple(Volume(name=name, key=name) for name in ("cache", "elsewhere", "pgdata"))
    rules = Rules(process_volumes=frozenset({"cache", "pgdata"}))
    found, facts = (
        DownSubject(DownTarget.CLUSTER, directory, None),
        DownFacts(name="shop", target=DownTarget.CLUSTER, volumes=volumes, rules=rules),
    )
    if typed and not answer:
        with pytest.raises(CommandFailed, match="nothing was changed"):
            await confirm_deletion(context, found, facts, is_confirmed=False)
    else:
        await confirm_deletion(context, found, facts, is_confirmed=False)
    assert shown == [Note("volumes to be deleted: cache (0 B), pgdata (1.23 MB)")]
    assert len(questions) == asked


def test_each_kept_volume_is_listed_with_the_command_that_deletes_it() -> None:
    kept = {
        Volume(name="shop_index", engine="e"): KeepReason.UNUSED,
        Volume(name="mail"): KeepReason.UNUSED,
        Volume(name="shop_data", engine="e"): KeepReason.CREATED_BY_COMPOSE,
    }
    composes, unused = describe_kept(kept, Path("/my shop/.swarmtui"), are_found_again=True)
    assert composes.endswith(
        "Compose created, and the next `up` uses them again; delete them with: docker volume rm shop_data"
    )
    assert unused.endswith("docker volume rm shop_index && rm -r '/my shop/.swarmtui/volumes/mail'")
