"""Tasks as real containers, from the spec to the exit, with a private engine, a real launcher and shell scripts."""

import os
import signal
from pathlib import Path

import attrs
import pytest
import trio
import trio.testing

from swarmtui.agent.containers import lifecycle, probe
from swarmtui.agent.task.executor import Exit, TaskAction, TaskFailed, TaskRejected, ignore_progress
from swarmtui.engine.api import Engine
from swarmtui.objects.compose_containers import COMPOSE_LABEL
from swarmtui.objects.specs import (
    ContainerSpec,
    HealthConfig,
    Hook,
    Mount,
    PortConfig,
    ResourceRequirements,
    Resources,
    TaskSpec,
)
from swarmtui.objects.states import MountType, PublishMode, Runtime
from tests.agent.containers.helpers import container, executor, stored_lines
from tests.agent.fakes import make_task
from tests.agent.health_checks import wait_until_healthy
from tests.objects.project_files import project
from tests.support.real_engine.container_engine import IMAGE, OwnEngine, why_unavailable
from tests.support.real_engine.container_registry import own_registry
from tests.support.waiting import PATIENCE_S, until

pytestmark = [
    pytest.mark.cluster,
    pytest.mark.skipif(bool(why_unavailable()), reason=why_unavailable()),
    pytest.mark.slow,
]


class ProgressLog:
    """Records the progress messages of an executor."""

    def __init__(self) -> None:
        self.texts: list[str] = []
        self.trouble = ""

    def __call__(self, text: str, trouble: str = "", pull: str = "", *, is_stopped: bool = False) -> None:
        self.texts.append(text)
        self.trouble = trouble


async def test_a_container_runs_with_its_spec_and_is_removed_on_exit(tmp_path: Path, engine: OwnEngine) -> None:
    (tmp_path / "data").mkdir()
    (tmp_path / "data" / "word").write_text("from here")
    task = container(
        'cat /data/word; echo; echo "$COLOR $HOME_OF"; pwd; id -u; touch /data/x; echo oops >&2; exit 7',
        env=("COLOR={{.Task.Slot}}",),
        dir="/tmp",
        user="12",
        mounts=(Mount(MountType.BIND, "data", "/data", read_only=True),),
    )
    async with executor(tmp_path, engine) as runner:
        workload = await runner.prepare(task, {}, ignore_progress)
        await workload.start()
        assert await workload.wait() == Exit(7, "oops")
        assert engine.names() == []
    lines = stored_lines(tmp_path)
    assert [text for stream, text in lines if stream == "stdout"] == ["from here", "1 ", "/tmp", "12"]
    assert not (tmp_path / "data" / "x").exists()


async def test_a_kept_container_outlasts_a_task_that_could_not_start_it(tmp_path: Path, engine: OwnEngine) -> None:
    script = tmp_path / "start"
    script.write_text("#!/bin/sh\n")
    script.chmod(0o755)
    keys = {"command": ("/start",), "mounts": (Mount(MountType.BIND, "start", "/start"),)}
    first, second = (container("", id=id, labels={COMPOSE_LABEL: "true"}, **keys) for id in ("t1", "t2"))
    async with executor(tmp_path, engine) as runner:
        workload = await runner.prepare(first, {}, ignore_progress)
        await workload.start()
        await workload.wait()
        script.chmod(0o644)
        with pytest.raises(TaskFailed, match="permission denied"):
            await (await runner.prepare(second, {}, ignore_progress)).start()
        await runner.remove("t2")
        assert len(engine.names()) == 1
        await runner.remove("t1")
        assert engine.names() == []


USE_64_MB = "echo noise >&2; x=x; " + "x=$x$x; " * 26
OUT_OF_MEMORY = "task: non-zero exit (137): out of memory (limit 32 MB)"


async def run_with_limits(root: Path, engine: OwnEngine, program: str) -> Exit:
    """Run `program` once the container has started, because the engine watches for out-of-memory kills only then."""
    task = container(
        f"until [ -e /in/go ]; do sleep 0.05; done; {program}", mounts=(Mount(MountType.BIND, "in", "/in"),)
    )
    limits = ResourceRequirements(Resources(memory_bytes=2**25, pids=20))
    async with executor(root, engine) as runner:
        workload = await runner.prepare(
            attrs.evolve(task, spec=attrs.evolve(task.spec, resources=limits)), {}, ignore_progress
        )
        await workload.start()
        (root / "in" / "go").touch()
        return await workload.wait()


@pytest.mark.parametrize(
    ("program", "error"),
    [
        (USE_64_MB, OUT_OF_MEMORY),
        ("sleep 9 & " * 30 + "true", "can't fork"),
        ("exit 137", "task: non-zero exit (137): killed by SIGKILL"),
    ],
    ids=["memory", "pids", "within the limits"],
)
async def test_the_engine_enforces_resource_limits(tmp_path: Path, engine: OwnEngine, program: str, error: str) -> None:
    assert error in (await run_with_limits(tmp_path, engine, program)).error


async def test_an_out_of_memory_kill_is_reported_if_the_engine_notices_it_only_after_the_exit(
    tmp_path: Path, engine: OwnEngine, monkeypatch: pytest.MonkeyPatch
) -> None:
    inspect = Engine.inspect

    async def inspect_without_flag(self: Engine, id: str) -> dict[str, object]:
        found = await inspect(self, id)
        return {**found, "State": {**found["State"], "OOMKilled": False}}

    monkeypatch.setattr(Engine, "inspect", inspect_without_flag)
    assert (await run_with_limits(tmp_path, engine, USE_64_MB)).error == OUT_OF_MEMORY


async def test_stop_sends_the_stop_signal_and_kills_after_the_grace_period(tmp_path: Path, engine: OwnEngine) -> None:
    polite = container("trap 'echo bye; exit 3' USR1; echo up; while :; do sleep 0.05; done", stop_signal="SIGUSR1")
    deaf = container("trap '' TERM; echo up; while :; do sleep 1; done", id="t2", stop_grace_period_ns=300_000_000)
    async with executor(tmp_path, engine) as runner:
        for task, code in ((polite, 3), (deaf, 137)):
            workload = await runner.prepare(task, {}, ignore_progress)
            await workload.start()
            async with trio.open_nursery() as nursery:

                async def stop() -> None:
                    await until(lambda: ("stdout", "up") in stored_lines(tmp_path, task.id), "it to be up")  # noqa: B023
                    await workload.stop()  # noqa: B023

                nursery.start_soon(stop)
                assert (await workload.wait()).code == code
    assert ("stdout", "bye") in stored_lines(tmp_path)


async def test_host_ports_are_mapped_to_container_ports(tmp_path: Path, engine: OwnEngine) -> None:
    published = (
        PortConfig(8080, 80, publish_mode=PublishMode.INGRESS),
        PortConfig(8081, 81, publish_mode=PublishMode.INGRESS),
    )
    program = "(echo one | nc -l -p 81) & echo zero | nc -l -p 80; wait"
    check = HealthConfig(("TCP", "81"))
    async with executor(tmp_path, engine) as runner, trio.open_nursery() as nursery:
        workload = await runner.prepare(container(program, ports=published, healthcheck=check), {}, ignore_progress)
        assert workload.port == workload.ports[0].published_port
        assert [port.target_port for port in workload.ports] == [80, 81]
        await workload.start()
        nursery.start_soon(workload.wait)
        for port, word in zip(workload.ports, (b"zero\n", b"one\n"), strict=True):
            received = b""
            with trio.fail_after(PATIENCE_S):
                while received != word:
                    async with await trio.open_tcp_stream("127.0.0.1", port.published_port) as stream:
                        received = await stream.receive_some(100)
        with trio.fail_after(PATIENCE_S):
            while await workload.probe() != f"nothing listens on port {workload.ports[1].published_port}":
                await trio.sleep(0.01)


async def test_a_health_check_command_runs_inside_the_container(tmp_path: Path, engine: OwnEngine) -> None:
    check = HealthConfig(("CMD-SHELL", "test -e /tmp/well || { echo not yet; exit 1; }"))
    program = "touch /tmp/begun; while [ ! -e /data/go ]; do sleep 0.05; done; touch /tmp/well; sleep 100"
    bind = Mount(MountType.BIND, "data", "/data")
    async with executor(tmp_path, engine) as runner, trio.open_nursery() as nursery:
        task = container(program, healthcheck=check, mounts=(bind,), stop_grace_period_ns=1)
        workload = await runner.prepare(task, {}, ignore_progress)
        assert workload.check == check
        await workload.start()
        nursery.start_soon(workload.wait)
        assert await workload.probe() == "not yet"
        (tmp_path / "data" / "go").touch()
        await wait_until_healthy(workload.probe)
        await workload.stop()


@pytest.mark.parametrize("has_shell", [True, False], ids=["with a shell", "without one"])
async def test_a_health_check_that_hangs_does_not_prevent_the_next(
    tmp_path: Path, engine: OwnEngine, monkeypatch: pytest.MonkeyPatch, has_shell: bool
) -> None:
    if not has_shell:
        monkeypatch.setattr(probe, "SHELL", "/nosuch")
    check = HealthConfig(("CMD", "sh", "-c", "test -e /data/asked || { sleep 777 & touch /data/asked; wait; }"))
    bind = Mount(MountType.BIND, "data", "/data")
    task = container("exec sleep 100", healthcheck=check, mounts=(bind,), stop_grace_period_ns=1)
    async with executor(tmp_path, engine) as runner, trio.open_nursery() as nursery:
        workload = await runner.prepare(task, {}, ignore_progress)
        await workload.start()
        nursery.start_soon(workload.wait)
        async with trio.open_nursery() as first:
            first.start_soon(workload.probe)
            await until((tmp_path / "data/asked").exists, "the first check to hang")
            first.cancel_scope.cancel()
        try:
            assert await workload.probe() == ""
            if has_shell:
                id = workload.engine_and_container_id[1]
                await until(lambda: b"sleep 777" not in engine.docker("top", id).stdout, "it to be killed")
        finally:
            await workload.stop()


@pytest.mark.parametrize("killed", [False, True])
async def test_a_container_is_restarted_after_its_engine_restarts(
    tmp_path: Path, engine: OwnEngine, killed: bool
) -> None:
    """A stopped engine stops its containers. A killed one leaves them running and stops them when it restarts."""
    progress = ProgressLog()
    program = "trap 'exit 0' TERM; echo up >> /tmp/log; cat /tmp/log; while :; do sleep 0.05; done"
    async with executor(tmp_path, engine) as runner, trio.open_nursery() as nursery:
        hook = Hook(("sh", "-c", "until [ $(grep -c up /tmp/log) = 2 ]; do sleep 0.05; done"))  # outlasts the first run
        workload = await runner.prepare(container(program, post_start=(hook,)), {}, progress)
        await workload.start()
        nursery.start_soon(workload.wait)
        await until(lambda: len(stored_lines(tmp_path)) == 1, "it to be up")
        await trio.to_thread.run_sync(engine.kill if killed else engine.stop)
        await until(
            lambda: "the container engine is unreachable" in progress.trouble, "its engine's absence to be told"
        )
        await trio.to_thread.run_sync(engine.start)
        await until(
            lambda: progress.texts[-1] == "reconnected to the container engine" and not progress.trouble, "its return"
        )
        # If the container stops just as the hook starts, the engine's error is the hook's output.
        await until(lambda: stored_lines(tmp_path).count(("stdout", "up")) == 3, "it to be up again, with its log")
        with trio.fail_after(30):
            await workload.wait_until_started()
        await workload.stop()
    assert engine.names() == []


async def test_a_task_waits_for_an_unreachable_engine(tmp_path: Path, engine: OwnEngine) -> None:
    progress = ProgressLog()
    await trio.to_thread.run_sync(engine.stop)
    async with executor(tmp_path, engine) as runner, trio.open_nursery() as nursery:

        async def run() -> None:
            workload = await runner.prepare(container("exit 4"), {}, progress)
            await workload.start()
            assert (await workload.wait()).code == 4

        nursery.start_soon(run)
        await until(lambda: "start it" in progress.trouble, "it to be told")
        await trio.to_thread.run_sync(engine.start)


async def test_an_image_that_is_missing_is_pulled(tmp_path: Path, engine: OwnEngine) -> None:
    progress = ProgressLog()
    with own_registry() as image:
        async with executor(tmp_path, engine) as runner:
            spec = TaskSpec(container_spec=ContainerSpec(image=image), runtime=Runtime.CONTAINER)
            workload = await runner.prepare(make_task("t1", spec=spec), {}, progress)
            workload.release()
        assert progress.texts[0] == f"pulling {image}"
        assert engine.docker("image", "inspect", "--format", "{{.Config.Cmd}}", image).stdout == b"[/word]\n"


async def test_an_image_that_cannot_be_pulled_rejects_the_task(tmp_path: Path, engine: OwnEngine) -> None:
    spec = TaskSpec(container_spec=ContainerSpec(image="nosuch:1"), runtime=Runtime.CONTAINER)
    progress = ProgressLog()
    async with executor(tmp_path, engine) as runner:
        with pytest.raises(TaskRejected, match=r"cannot pull image nosuch:1: .*no test pulls anything"):
            await runner.prepare(make_task("t1", spec=spec), {}, progress)
    assert progress.texts == ["pulling nosuch:1"]


async def test_a_missing_executable_fails_the_task_and_removes_the_container(tmp_path: Path, engine: OwnEngine) -> None:
    spec = TaskSpec(container_spec=ContainerSpec(image=IMAGE, command=("/nosuch",)), runtime=Runtime.CONTAINER)
    async with executor(tmp_path, engine) as runner:
        workload = await runner.prepare(make_task("t1", spec=spec), {}, ignore_progress)
        with pytest.raises(TaskFailed, match=r"/nosuch.*no such file"):
            await workload.start()
    assert engine.names() == []


async def test_a_container_is_killed_when_its_launcher_dies(tmp_path: Path, engine: OwnEngine) -> None:
    async with executor(tmp_path, engine) as runner:
        workload = await runner.prepare(container("exec sleep 100"), {}, ignore_progress)
        await workload.start()
        os.kill(runner._launcher.pid, signal.SIGKILL)  # type: ignore[attr-defined]
        assert (await workload.wait()).lost
    assert engine.names() == []


async def test_a_container_can_be_paused_and_killed(tmp_path: Path, engine: OwnEngine) -> None:
    async with executor(tmp_path, engine) as runner:
        workload = await runner.prepare(container("exec sleep 100"), {}, ignore_progress)
        await workload.start()
        await workload.apply_action(TaskAction.PAUSE)
        assert engine.names("status=paused")
        await workload.apply_action(TaskAction.RESUME)
        assert not engine.names("status=paused")
        await workload.apply_action(TaskAction.KILL)
        assert await workload.wait() == Exit(137)


async def test_a_pause_waits_for_the_health_check_in_progress(
    tmp_path: Path, engine: OwnEngine, monkeypatch: pytest.MonkeyPatch
) -> None:
    async def check() -> None:
        results.append(await workload.probe())

    monkeypatch.setattr(lifecycle, "PROBE_WAIT_S", 100)
    results: list[str] = []
    task = container("exec sleep 100", healthcheck=HealthConfig(("CMD", "sleep", "0.3")))
    async with executor(tmp_path, engine) as runner, trio.open_nursery() as nursery:
        workload = await runner.prepare(task, {}, ignore_progress)
        await workload.start()
        nursery.start_soon(check)
        await trio.testing.wait_all_tasks_blocked()
        await workload.apply_action(TaskAction.PAUSE)
        assert results == [""]
        await workload.apply_action(TaskAction.RESUME)


async def test_a_dying_node_removes_only_its_own_containers(tmp_path: Path, engine: OwnEngine) -> None:
    """The launcher removes its node's containers when the node dies, but not those of the node's next run."""
    engine.docker("run", "--detach", "--name", "stranger", "--network", "none", IMAGE, "sleep", "100")
    async with executor(tmp_path, engine) as later:
        async with executor(tmp_path, engine) as runner:
            left = await runner.prepare(container("exec sleep 100"), {}, ignore_progress)
            spared = await later.prepare(container("exec sleep 100", id="t2"), {}, ignore_progress)
            await left.start()
            await spared.start()
            assert len(engine.names()) == 3
        await until(lambda: len(engine.names()) == 2, "its container to be removed")
        assert [name for name in engine.names() if name.endswith("t2")]
    await until(lambda: engine.names() == ["stranger"], "the other one's to be removed")
    engine.docker("rm", "--force", "stranger")


@pytest.mark.parametrize("image", ["box:", "box:1 ", "böx"])
async def test_an_invalid_image_name_rejects_the_task(tmp_path: Path, engine: OwnEngine, image: str) -> None:
    task = attrs.evolve(container(""), spec=TaskSpec(ContainerSpec(image=image), runtime=Runtime.CONTAINER))
    async with executor(tmp_path, engine) as runner:
        with pytest.raises(TaskRejected, match="invalid reference format"):
            await runner.prepare(task, {}, ignore_progress)


async def test_an_images_stop_signal_is_used_and_its_entrypoint_can_be_cleared(
    tmp_path: Path, engine: OwnEngine
) -> None:
    base = engine.docker("create", "--entrypoint=false", "--stop-signal=SIGINT", IMAGE).stdout.decode().strip()
    engine.docker("commit", base, "db:1")
    engine.docker("rm", base)
    script = "trap 'exit 3' INT; trap 'exit 4' TERM; echo up; while :; do sleep 0.05; done"
    file = project(f'services: {{db: {{image: "db:1", entrypoint: [], command: [sh, -c, "{script}"]}}}}')
    task = attrs.evolve(container(""), spec=file.services["db"].task_template)
    async with executor(tmp_path, engine) as runner, trio.open_nursery() as nursery:
        workload = await runner.prepare(task, {}, ignore_progress)
        await workload.start()

        async def stop() -> None:
            await until(lambda: ("stdout", "up") in stored_lines(tmp_path), "it to be up")
            await workload.stop()

        nursery.start_soon(stop)
        assert (await workload.wait()).code == 3
