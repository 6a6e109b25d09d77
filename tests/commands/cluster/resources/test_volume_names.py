"""A process's volume has one directory, which must not get the data of two names."""

import pytest

from swarmtui.commands.framework.errors import CommandFailed

FILE = """
services: {db: {command: [db, '{{.Volume "data"}}']}}
volumes: {data: {name: "db_${BRANCH}"}}
"""


async def test_another_name_is_refused_until_the_user_accepts_the_data(run_command, empty, tmp_path, autojump_clock):
    (tmp_path / "compose.yaml").write_text(FILE)
    run_command.environment["BRANCH"] = "deleted"
    await run_command("up -d")
    (tmp_path / ".swarmtui" / "volumes" / "data").rmdir()
    run_command.environment["BRANCH"] = "main"
    for _ in range(2):
        await run_command("up -d")

    run_command.environment["BRANCH"] = "feature"
    for line in ("up -d", "run db true", "stack deploy -d"):
        with pytest.raises(CommandFailed, match=r"is now named db_feature, .* the data of db_main") as refusal:
            await run_command(line)
    record = tmp_path / ".swarmtui" / "kept-volumes" / "data"
    assert str(refusal.value).endswith(f"rm {record}")
    record.unlink()
    await run_command("up -d")
    assert record.read_text() == "db_feature"


async def test_volumes_exist_before_any_task_starts(run_command, empty, tmp_path, autojump_clock):
    """A task gets the variable of each volume that exists. The fake cluster's tasks create none."""
    (tmp_path / "compose.yaml").write_text("""
services:
  backup: {command: [sh, -c, 'cp $$SWARMTUI_VOLUME_PG_DATA $$SWARMTUI_VOLUME_COPIES']}
  db: {command: [db, '{{.Volume "pg-data"}}']}
""")
    await run_command("up -d")
    assert sorted(path.name for path in (tmp_path / ".swarmtui" / "volumes").iterdir()) == ["copies", "pg-data"]
