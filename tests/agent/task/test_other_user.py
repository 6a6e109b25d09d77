"""Running a task as another user, which requires root."""

from __future__ import annotations

import os
import stat
import subprocess
from pathlib import Path

import pytest

from swarmtui.agent.launcher.client import LauncherLink
from swarmtui.agent.task.executor import TaskRejected
from swarmtui.agent.task.other_user import Account, account_variables, chown_volumes, find_account, run_as

is_root = pytest.mark.skipif(os.geteuid() != 0, reason="only root can become somebody else")


def test_users_are_parsed_in_dockers_notation() -> None:
    nobody = find_account("nobody")
    assert find_account(str(nobody.uid)) == nobody
    assert find_account("nobody:0").gid == 0
    assert find_account("54321") == Account(54321, 54321)
    assert account_variables(nobody)["USER"] == "nobody"
    for text, message in (
        ("no-such-user", "user 'no-such-user' does not"),
        ("nobody:no-such", "group 'no-such' does not"),
    ):
        with pytest.raises(TaskRejected, match=message):
            find_account(text)


@is_root
def test_the_program_runs_as_the_user_and_can_access_only_its_volume() -> None:
    import tempfile

    with tempfile.TemporaryDirectory(dir="/var/tmp") as name:
        cluster = Path(name)
        volume = cluster / "volumes" / "data"
        volume.mkdir(parents=True, mode=0o700)
        (cluster / "secret").write_text("x")
        (cluster / "secret").chmod(0o600)
        for directory in (cluster, volume.parent):
            directory.chmod(0o700)
        nobody = find_account("nobody")
        chown_volumes([volume], nobody)
        command = f"id -u; echo 1 > {volume}/file; cat {cluster}/secret; ls {cluster}"
        done = subprocess.run(run_as(nobody, ["/bin/sh", "-c", command]), capture_output=True, text=True, check=False)
        assert done.stdout.split() == [str(nobody.uid)]
        assert done.stderr.count("ermission denied") == 2
        assert (volume / "file").stat().st_uid == nobody.uid
        assert stat.S_IMODE(cluster.stat().st_mode) == 0o711


@is_root
@pytest.mark.parametrize("entry", ["", "pipe", "terminal"])
async def test_the_user_can_open_its_streams_by_name(link: LauncherLink, tmp_path: Path, entry: str) -> None:
    nobody = find_account("nobody")
    argv = run_as(nobody, ["/bin/sh", "-ec", ": </dev/stdin; echo a >/dev/stdout; echo b >/dev/stderr"])
    child = await link.spawn("t", list(argv), {}, "/", str(tmp_path), entry, owner=nobody.uid)
    assert (await child.wait()).status == 0
