"""Memory, CPU and process limits, with a real launcher, both with this machine's cgroups and without.

Other machines' cgroups are faked as directories. Even if a limit fails, no program uses more than 120 MB or 20
processes.
"""

import os
import signal
from collections.abc import AsyncIterator
from pathlib import Path

import psutil
import pytest

from swarmtui.agent.launcher import cgroups
from swarmtui.agent.launcher.client import Child, LauncherLink, LauncherRefused
from swarmtui.agent.launcher.limits import CpuBudget
from swarmtui.agent.task.sweep import kill_marked
from tests.agent.helpers import running_launcher
from tests.support.shell import PYTHON
from tests.support.tiers import linux_only
from tests.support.waiting import until

pytestmark = [pytest.mark.cluster, pytest.mark.slow, pytest.mark.any_user]

MB = 1024**2
CLUSTER = f"limits{os.getpid()}"
OUT_OF_MEMORY = "out of memory (limit 64 MB)"
needs_cgroups = pytest.mark.skipif(
    cgroups.WATCHING in cgroups.enforcement_methods().values(), reason="this user may make no cgroups here"
)
CGROUP = pytest.param("cgroup", marks=needs_cgroups)
by_cgroup = pytest.mark.parametrize("link", [CGROUP], indirect=True)
by_polling = pytest.mark.parametrize("link", ["watching"], indirect=True)


def allocate_command(megabytes: int, then: str = "") -> str:
    return f"{PYTHON} -SI -c 'import os, time; held = b\"x\" * {megabytes * MB}; {then}time.sleep(600)'"


def existing_cgroups() -> list[Path]:
    parents = set(cgroups.find_parent_cgroups().values())
    return [path for _, parent in parents for path in Path(parent).glob(f"swarmtui.{CLUSTER}.*")]


@pytest.fixture(params=[CGROUP, "watching"])
async def link(request: pytest.FixtureRequest, monkeypatch: pytest.MonkeyPatch) -> AsyncIterator[LauncherLink]:
    if request.param == "watching":
        monkeypatch.setenv(cgroups.SWITCH, "off")
    async with running_launcher(lambda: kill_marked(CLUSTER)) as link:
        yield link
    assert existing_cgroups() == [], "they go with the node"


async def start(link: LauncherLink, directory: Path, program: str, task: str = "task", **limits: int) -> Child:
    env = {"PATH": os.environ["PATH"], "SWARMTUI_TASK": f"{CLUSTER}/node/{task}"}
    return await link.spawn(task, ["/bin/sh", "-c", program], env, str(directory), str(directory), limits=limits)


async def wait_for_polls(link: LauncherLink, directory: Path) -> None:
    """Wait until the launcher has polled often enough to kill another task that exceeds its limit."""
    assert (await (await start(link, directory, allocate_command(20), "other", memory=8 * MB)).wait()).status == -9


@pytest.mark.parametrize(
    "program",
    [
        f"{allocate_command(80)}; true",
        f"({allocate_command(40, 'os.setsid(); ')} &); {allocate_command(40)} & sleep 600",
    ],
    ids=["a child", "two together, one an orphan"],
)
async def test_too_much_memory_ends_the_whole_task(link: LauncherLink, tmp_path: Path, program: str) -> None:
    ended = await (await start(link, tmp_path, program, memory=64 * MB)).wait()
    assert (ended.status, ended.exceeded_limit) == (-9, OUT_OF_MEMORY)
    assert existing_cgroups() == []


@linux_only("proportional memory")
async def test_memory_that_workers_share_counts_once(link: LauncherLink, tmp_path: Path) -> None:
    child = await start(link, tmp_path, "exec " + allocate_command(30, "os.fork(); os.fork(); "), memory=64 * MB)
    await until(lambda: len(psutil.Process(child.pid).children(recursive=True)) == 3, "the workers")
    await wait_for_polls(link, tmp_path)
    await link.kill("task")
    assert (await child.wait()).exceeded_limit == "", "and not every SIGKILL is for memory"


async def test_processes_are_limited(link: LauncherLink, tmp_path: Path) -> None:
    program = "exec " + allocate_command(0, "[os.fork() or time.sleep(600) for _ in range(19)]; ")
    ended = await (await start(link, tmp_path, program, pids=5)).wait()
    if cgroups.find_parent_cgroups():
        assert ended.last_line.startswith("BlockingIOError")
    else:
        assert ended.exceeded_limit == "too many processes and threads (limit 5)"


@by_cgroup
async def test_the_kernel_throttles_a_busy_task(link: LauncherLink, tmp_path: Path) -> None:
    await start(link, tmp_path, "while :; do :; done", cpu=20_000_000)
    (group,) = existing_cgroups()
    await until(lambda: "nr_throttled 0\n" not in (group / "cpu.stat").read_text(), "it is throttled")


@by_polling
async def test_a_throttled_task_stays_frozen_and_handles_its_stop_signal(link: LauncherLink, tmp_path: Path) -> None:
    child = await start(link, tmp_path, "trap 'exit 7' TERM; : > began; while :; do :; done", cpu=1_000_000)
    process = psutil.Process(child.pid)
    await until(lambda: (tmp_path / "began").exists() and process.status() == psutil.STATUS_STOPPED, "it is throttled")
    await link.freeze("task")
    await link.signal("task", signal.SIGWINCH)  # This ends the throttling, but not the task.
    await wait_for_polls(link, tmp_path)
    assert process.status() == psutil.STATUS_STOPPED
    await link.thaw("task")
    await link.signal("task", signal.SIGTERM)
    assert (await child.wait()).status == 7


@by_polling
async def test_a_stop_signal_resumes_a_throttled_task(link: LauncherLink, tmp_path: Path) -> None:
    child = await start(link, tmp_path, "trap 'exit 7' CONT; : > began; while :; do :; done", cpu=1_000_000)
    process = psutil.Process(child.pid)
    await until(lambda: (tmp_path / "began").exists() and process.status() == psutil.STATUS_STOPPED, "it is throttled")
    await link.signal("task", signal.SIGWINCH)
    assert (await child.wait()).status == 7


@pytest.mark.parametrize(("cpus", "busy"), [(0.05, 1), (0.5, 1), (0.9, 1), (1.5, 4), (2, 1)])
def test_the_cpu_budget_grants_its_share_and_does_not_accumulate(cpus: float, busy: int) -> None:
    budget, used_s = CpuBudget(cpus, -1000.0, 4), 0.0
    for poll in range(1000):
        used_s += 0 if budget.is_exceeded(used_s, poll / 10) else busy / 10
    assert used_s / 100 == pytest.approx(min(cpus, busy), rel=0.03)


@by_cgroup
async def test_no_cgroup_is_left_by_a_failed_start_or_a_killed_launcher(link: LauncherLink, tmp_path: Path) -> None:
    with pytest.raises(LauncherRefused):
        await start(link, tmp_path / "missing", "true", pids=5)
    assert existing_cgroups() == []
    child = await start(link, tmp_path, "sleep 600", pids=5)
    assert existing_cgroups()
    os.kill(link.pid, signal.SIGKILL)
    assert (await child.wait()).lost
    assert existing_cgroups() == []


@by_cgroup
async def test_limits_are_polled_when_the_cgroup_cannot_be_created(link: LauncherLink, tmp_path: Path) -> None:
    child = await start(link, tmp_path, allocate_command(80), "no\nname for a cgroup", memory=64 * MB)
    assert existing_cgroups() == []
    assert (await child.wait()).exceeded_limit == OUT_OF_MEMORY


def find_fake_parents(top: Path, own: str, root: str, filesystem: str, files: dict[str, str]) -> cgroups.Parents:
    mounts = f"1 0 0:1 / / rw - ext4 /dev/a rw\n2 1 0:2 {root} {top} rw shared:9 - {filesystem}\n"
    for name, text in {"cgroup": own, "mountinfo": mounts, **files}.items():
        (top / name).parent.mkdir(parents=True, exist_ok=True)
        (top / name).write_text(text)
    return cgroups.find_parent_cgroups(str(top))


V2 = "cgroup2 cgroup2 rw"
DESKTOP = {"apps/cgroup.subtree_control": "memory pids\n", "apps/shell/memory.max": "max\n"}


@pytest.mark.parametrize(
    ("own", "root", "filesystem", "files", "expected"),
    [
        ("0::/apps/shell", "/", V2, DESKTOP, {"memory": (2, "apps"), "pids": (2, "apps")}),
        ("0::/apps/shell", "/", V2, {**DESKTOP, "apps/shell/memory.max": "4096\n"}, {}),
        ("0::/apps/shell", "/", V2, {**DESKTOP, "apps/shell/pids.max": "50\n"}, {}),
        ("0::/apps/shell", "/", V2, {**DESKTOP, "apps/shell/cpuset.cpus": "0-1\n"}, {}),
        ("0::/app.slice/a.scope", "/", V2, {"app.slice/cgroup.subtree_control": "pids"}, {}),
        ("0::/a.service/main", "/", V2, {"a.service/cgroup.subtree_control": "pids"}, {"pids": (2, "a.service")}),
        ("0::/", "/", V2, {"cgroup.subtree_control": "\n"}, {}),
        ("0::/../outside", "/", V2, {"cgroup.subtree_control": "cpu\n"}, {}),
        ("3:cpu,cpuacct:/box/a", "/box", "cgroup cgroup rw,cpu,cpuacct", {"a/tasks": ""}, {"cpu": (1, "a")}),
        ("3:cpu:/boxes", "/box", "cgroup cgroup rw,cpu", {}, {}),
        ("", "/", "tmpfs tmpfs rw", {}, {}),
    ],
)
def test_the_parent_cgroup_is_chosen_from_the_mount_layout(
    tmp_path: Path, own, root, filesystem, files, expected
) -> None:
    wanted = {name: (version, str(tmp_path / path)) for name, (version, path) in expected.items()}
    assert find_fake_parents(tmp_path, own, root, filesystem, files) == wanted


def test_cgroup_v2_limits_are_written_and_oom_kills_detected(tmp_path: Path) -> None:
    group = cgroups.Cgroup(
        "c/n/t", find_fake_parents(tmp_path, "0::/", "/", V2, {"cgroup.subtree_control": "cpu memory pids"})
    )
    for resource, amount in {"memory": 4096, "cpu": 500_000_000, "pids": 9}.items():
        group.add_process(resource, 77)
        group.set_limit(resource, amount)
    directory = tmp_path / "swarmtui.c.n.t"
    assert {file.name: file.read_text() for file in directory.iterdir()} == {
        "cgroup.procs": "77",
        "memory.max": "4096",
        "memory.swap.max": "0",
        "cpu.max": "50000 100000",
        "pids.max": "9",
    }
    for kills in (0, 1):
        (directory / "memory.events").write_text(f"max 30\noom 1\noom_kill {kills}\noom_group_kill 0\n")
        assert group.ran_out_of_memory() == bool(kills)
