"""Running a task as another user, which requires root."""

import os
import stat
import subprocess
import tempfile
from pathlib import Path

import attrs
import pytest
import trio

from swarmtui.agent.assignment_fence import AssignmentFence
from swarmtui.agent.launcher.client import LauncherLink
from swarmtui.agent.task.credentials import make_task_credentials
from swarmtui.agent.task.directory import TaskDirectory
from swarmtui.agent.task.environment import make_program
from swarmtui.agent.task.executor import TaskRejected
from swarmtui.agent.task.other_user import Account, account_variables, can_reach, chown_volumes, find_account, run_as
from swarmtui.datadir.layout import Layout, NodeLayout
from swarmtui.datadir.task_copies import refresh_copies
from swarmtui.host.provision.node_directories import write_manifest
from swarmtui.objects.specs import ContainerSpec, TaskSpec
from swarmtui.storage.files import replace_file
from tests.agent.fakes import make_task
from tests.agent.task.environments import task_environment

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


@is_root
async def test_the_user_can_use_its_directory_and_the_current_credentials() -> None:
    line = "touch $SWARMTUI_TASK_DIR/file; cd $SWARMTUI_CLUSTER; cat task.pem cluster.json $SWARMTUI_NODE_STATE"
    task = make_task("t1", spec=TaskSpec(ContainerSpec(args=("/bin/sh", "-ec", line), user="nobody")))
    with tempfile.TemporaryDirectory(dir="/var/tmp") as name:
        env = task_environment(Path(name))
        env.base.chmod(0o755)
        layout, certificate = Layout(env.state_directory), env.directory / "task.pem"
        for private in (layout.directory, layout.nodes, env.directory):
            private.chmod(0o700)
        write_manifest(layout, env.manifest)
        replace_file(certificate, b"first")
        fence, directory = AssignmentFence(env.node_state_path), TaskDirectory(env.directory / "tasks", task.id)
        directory.make()
        make_task_credentials(env, directory.private, "nobody")
        program = make_program(task, env, 0, directory.private, {})

        write_manifest(layout, attrs.evolve(env.manifest, name="changed"))
        replace_file(certificate, b"renewed")
        refresh_copies(certificate, NodeLayout(env.directory))
        await fence.advance(7, 1)
        said = (await trio.run_process(program.argv, env=program.env, capture_stdout=True)).stdout.decode()
        assert said.startswith("renewed")
        assert '"changed"' in said
        assert '"term": 7' in said
        assert stat.S_IMODE((directory.path / "task.pem").stat().st_mode) == 0o600


@pytest.mark.parametrize(("home_mode", "is_reached"), [(0o755, True), (0o711, True), (0o700, False)])
def test_another_user_reaches_the_state_directory_only_through_an_open_home(home_mode: int, is_reached: bool) -> None:
    with tempfile.TemporaryDirectory(dir="/var/tmp") as home:
        Path(home).chmod(home_mode)
        state = Path(home, "state")
        state.mkdir(mode=0o700)
        assert can_reach(Account(54321, 54321), state / "task", state) == is_reached
