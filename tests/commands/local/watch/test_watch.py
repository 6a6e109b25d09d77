"""Which file change makes `watch` restart which service. The files are real and the cluster is a fake."""

import io
import tarfile
from pathlib import Path, PurePosixPath
from unittest.mock import AsyncMock

import attrs
import pytest
import trio

from swarmtui.commands.framework.errors import CommandFailed
from swarmtui.commands.framework.output import Line
from swarmtui.commands.local import restart
from swarmtui.commands.local.watch import actions as watching
from swarmtui.commands.local.watch import container_sync, file_changes
from swarmtui.commands.local.watch.actions import LoopDetector
from swarmtui.commands.local.watch.container_sync import ARGUMENT_BYTES_MAX, container_paths, split_arguments
from swarmtui.commands.local.watch.gitignore import GitIgnore
from swarmtui.commands.local.watch.watched_files import WatchedFiles
from swarmtui.datadir.markers.synced_files import load_sync_list, save_sync_list
from swarmtui.engine.synced_archive import MountPoints, files_to_sync, pack_tar, paths_to_delete, read_mount_points
from swarmtui.objects.records import Service
from swarmtui.parsing.tables import InvalidClusterFile
from swarmtui.project.compose.build import Build
from swarmtui.project.compose.watch import WatchRule, watch_rules
from tests.commands.fakes import FakeCluster

FILE = """
[services.web]
command = "app"
develop.watch = ["src"]
[services.worker]
command = "work"
develop.watch = [{ path = "src/jobs", action = "sync+restart", ignore = "*.md" }]
[services.db]
command = "db"
"""


def force_update_count(cluster: FakeCluster, name: str) -> int:
    service = cluster.store.by_name(Service, name)
    return service.spec.task_template.force_update if service is not None else -1


async def test_a_stopped_service_is_not_reported_as_restarted(
    run_command, cluster, tmp_path, monkeypatch, autojump_clock
):
    cluster.play = FakeCluster.run_services
    (tmp_path / "cluster.toml").write_text(FILE)
    (tmp_path / "src").mkdir()
    monkeypatch.setattr(
        watching, "follow_changes", lambda paths, on_changes, *_: on_changes([tmp_path / "src" / "app.py"])
    )
    await run_command("service create -d --name web --replicas 0 -- web")
    await run_command("stop web")
    assert Line("web stays stopped: src/app.py changed") in (await run_command("watch web")).items


async def test_a_scheduled_job_does_not_run_when_its_files_change(run_command, cluster, tmp_path, monkeypatch):
    (tmp_path / "cluster.toml").write_text(FILE)
    (tmp_path / "src").mkdir()
    monkeypatch.setattr(
        watching, "follow_changes", lambda paths, on_changes, *_: on_changes([tmp_path / "src" / "app.py"])
    )
    await run_command("service create -d --name web --schedule @daily -- web")
    assert Line("web waits for its next run: src/app.py changed") in (await run_command("watch web")).items
    assert force_update_count(cluster, "web") == 0


@pytest.mark.parametrize("is_scheduled", [False, True])
async def test_the_new_tasks_get_the_current_secrets_and_configs(
    run_command, cluster, tmp_path, monkeypatch, is_scheduled
):
    async def with_current_files(context, service):
        return attrs.evolve(service.spec, labels={"files": "current"})

    (tmp_path / "cluster.toml").write_text(FILE)
    (tmp_path / "src").mkdir()
    monkeypatch.setattr(watching, "follow_changes", lambda paths, on_changes, *_: on_changes([tmp_path / "src" / "a"]))
    monkeypatch.setattr(restart, "spec_for_restart", with_current_files)
    await run_command(f"service create -d --name web {'--schedule @daily' * is_scheduled} -- web")
    await run_command("watch web")
    assert cluster.service("web").spec.labels == {"files": "current"}
    assert force_update_count(cluster, "web") == (0 if is_scheduled else 1)


async def test_a_service_is_restarted_when_its_files_have_changed(run_command, cluster, tmp_path):
    cluster.play = FakeCluster.run_services
    (tmp_path / "cluster.toml").write_text(FILE)
    (tmp_path / ".gitignore").write_text("*.log\n")
    (tmp_path / "src" / "jobs").mkdir(parents=True)
    for name in ("web", "worker", "db"):
        await run_command(f"service create -d --name {name} -- {name}")
    async with trio.open_nursery() as nursery:
        nursery.start_soon(run_command, "watch")
        with trio.fail_after(20):
            while not force_update_count(cluster, "web"):  # the watcher may not have started yet
                (tmp_path / "src" / "app.py").write_text("1")
                await trio.sleep(0.5)
            (tmp_path / "src" / "app.log").write_text("1")
            (tmp_path / "src" / "jobs" / "mail.py").write_text("1")
            while not force_update_count(cluster, "worker"):
                await trio.sleep(0.05)
        nursery.cancel_scope.cancel()
    assert Line("restarted worker: src/jobs/mail.py changed") in run_command.out.items
    assert force_update_count(cluster, "db") == 0


@pytest.mark.slow
async def test_a_restart_loop_causes_a_warning(run_command, cluster, tmp_path):
    (tmp_path / "cluster.toml").write_text(FILE)
    (tmp_path / "src").mkdir()

    def play(cluster: FakeCluster) -> None:
        cluster.run_services()
        (tmp_path / "src" / "made.py").write_text(str(force_update_count(cluster, "web")))

    cluster.play = play
    await run_command("service create -d --name web -- web")
    async with trio.open_nursery() as nursery:
        nursery.start_soon(run_command, "watch web")
        with trio.fail_after(20):
            while not any("5 times in a row for src/made.py" in item.text for item in run_command.out.items):
                if not force_update_count(cluster, "web"):  # the watcher may not have started yet
                    (tmp_path / "src" / "made.py").write_text("0")
                await trio.sleep(0.1)
        nursery.cancel_scope.cancel()


def test_changes_with_a_pause_between_them_are_no_loop(tmp_path: Path):
    loops, file = LoopDetector(), tmp_path / "app.py"
    assert not any(loops.record_restart("web", [file], now) for now in range(0, 100, 10))
    assert [loops.record_restart("web", [file], 100 + now) for now in range(6)] == [[], [], [], [], [file], []]


async def test_watch_fails_without_a_rule_or_with_a_missing_path(run_command, cluster, tmp_path):
    (tmp_path / "cluster.toml").write_text('[services.web]\ncommand = "app"\n')
    with pytest.raises(CommandFailed, match="no service has files to watch"):
        await run_command("watch")
    (tmp_path / "cluster.toml").write_text(FILE)
    with pytest.raises(CommandFailed, match=r"cannot watch .*src: no such file"):
        await run_command("watch web")


def test_compose_watch_rules_are_parsed():
    watch = [{"path": "./src", "action": "rebuild", "ignore": ["node_modules/"]}, {"path": "static", "action": "sync"}]
    rules = watch_rules({"services": {"web": {"develop": {"watch": watch}}, "db": {}}})
    assert rules == {"web": (WatchRule("./src", True, ("node_modules/",)), WatchRule("static", False))}
    with pytest.raises(InvalidClusterFile, match=r"services.web.develop.watch.action: must be one of restart"):
        watch_rules({"services": {"web": {"develop": {"watch": [{"path": "x", "action": "start"}]}}}})


def test_patterns_are_relative_to_their_rules_path(tmp_path: Path):
    rule = WatchRule("src", ignore=("build/", "*.md"), include=("*.py", "*.md"))
    expected = {"src/a.py": True, "src/build/a.py": False, "src/a.md": False, "src/a.txt": False, "other/a.py": False}
    assert {name: any(WatchedFiles(rule, tmp_path).matching_files([tmp_path / name])) for name in expected} == expected
    assert any(WatchedFiles(WatchRule("app.toml"), tmp_path).matching_files([tmp_path / "app.toml"]))


def test_the_nearest_matching_gitignore_decides(tmp_path: Path):
    (tmp_path / "src").mkdir()
    (tmp_path / ".gitignore").write_text("*.log\nbuild/\n")
    (tmp_path / "src" / ".gitignore").write_text("!keep.log\n")
    expected = {"a.log": True, "src/a.log": True, "src/keep.log": False, "build/x.py": True, "src/a.py": False}
    assert {name: GitIgnore(tmp_path).ignores(tmp_path / name) for name in expected} == expected


@pytest.mark.parametrize(
    ("rule", "git", "docker", "expected"),
    [
        (WatchRule("."), "", "", ".env dist/a.js src/a.py src/dist/b.py"),
        (WatchRule(".."), "", "", ".env dist/a.js src/a.py src/dist/b.py"),
        (WatchRule("."), "dist/", ".env", "src/a.py"),
        (WatchRule("."), "dist/*\n!dist/a.js\nsrc", "", ".env dist/a.js"),
        (WatchRule("."), "", "*\n!src/a.py", "src/a.py"),
        (WatchRule("src"), "*\n!*/\n!b.py", "*\n!src", "src/dist/b.py"),
        (WatchRule(".", ignore=("./dist",), include=("*.py", "*.js")), "", "", "src/a.py src/dist/b.py"),
        (WatchRule("./dist"), "dist/", "dist", "dist/a.js"),
        (WatchRule(".env"), ".env", ".env", ".env"),
        (WatchRule(".", target="/app"), "dist/", ".env", "dist/a.js src/a.py src/dist/b.py"),
    ],
)
def test_a_rule_covers_the_files_that_are_not_ignored(
    tmp_path: Path, rule: WatchRule, git: str, docker: str, expected: str
):
    base = tmp_path / "app"
    for name in (".env", "dist/a.js", "src/a.py", "src/dist/b.py", ".git/HEAD", "node_modules/a.js", ".swarmtui/key"):
        (base / name).parent.mkdir(parents=True, exist_ok=True)
        (base / name).touch()
    (base / ".gitignore").write_text(git)
    (base / ".dockerignore").write_text(docker)
    found = WatchedFiles(rule, base, Build("app", ".")).matching_files([base / rule.path])
    assert [path.resolve() for path in found if "ignore" not in path.name] == [base / name for name in expected.split()]


def test_only_hidden_files_count_as_swap_files(tmp_path: Path):
    for name in ("intro.swf", ".a.py.swp", ".swo"):
        (tmp_path / name).touch()
    assert list(WatchedFiles(WatchRule("."), tmp_path).matching_files([tmp_path])) == [tmp_path / "intro.swf"]


def test_an_ignored_directory_that_is_deleted_here_stays_in_the_container(tmp_path: Path):
    (tmp_path / ".gitignore").write_text("vendor/")
    gone = [tmp_path / name for name in ("vendor", "build", "old", "../beside")]
    assert list(WatchedFiles(WatchRule(".", ignore=("build/",)), tmp_path).matching_files(gone)) == [tmp_path / "old"]


@pytest.mark.parametrize(("target", "place"), [("/etc/", "/etc/a.conf"), ("/etc/b.conf", "/etc/b.conf")])
def test_a_single_file_keeps_its_name_only_in_a_directory_target(tmp_path: Path, target: str, place: str):
    assert list(container_paths([tmp_path / "a.conf"], WatchRule("a.conf", target=target), tmp_path)) == [place]


@pytest.mark.parametrize(
    ("kind", "options", "is_bind"),
    [("bind", None, True), ("volume", {"o": "bind", "device": "/own"}, True), ("volume", None, False)],
)
async def test_nothing_is_synced_into_a_bind_or_over_any_mount(tmp_path, kind, options, is_bind) -> None:
    files = [tmp_path / "src" / name for name in ("app.py", "static", "static/own", "static/own/a.css")]
    engine = AsyncMock()
    engine.inspect.return_value = {"Mounts": [{"Type": kind, "Name": "own", "Destination": "/app/static/own"}]}
    engine.volume.return_value = {"Driver": "local", "Options": options}
    places = container_paths(files, WatchRule("./src", target="/app"), tmp_path)
    inside = {} if is_bind else {"/app/static/own/a.css": str(files[-1])}
    engine.link_target.return_value = ""
    allowed = await files_to_sync(engine, "web", places, await read_mount_points(engine, "web"))
    assert allowed == {"/app/app.py": str(files[0]), **inside}


@pytest.mark.parametrize(
    ("target", "is_copied"), [("/data", False), ("../data/b", False), ("b", False), ("/srv", True), ("a", True)]
)
@pytest.mark.parametrize("is_synced_link", [False, True])
async def test_no_copy_reaches_a_bind_through_a_link(tmp_path, target, is_copied, is_synced_link) -> None:
    links = {"/app/b": "/data"} | ({} if is_synced_link else {"/app/a": target})
    engine, binds = AsyncMock(), [PurePosixPath("/data")]
    engine.link_target.side_effect = lambda _, path: links.get(path, "")
    if is_synced_link:
        (tmp_path / "a").symlink_to(target)
    files = {"/app/a": str(tmp_path / "a"), "/app/a/new/file": str(tmp_path / "file")}
    allowed = await files_to_sync(engine, "web", files, MountPoints(binds, binds))
    assert list(allowed) == (list(files) if is_copied else ["/app/a"])


@pytest.mark.parametrize(
    ("links", "gone", "expected"),
    [
        ({}, "/app/a /app/a/b /app/c", "/app/a /app/c"),
        ({"/app/a": "/data"}, "/app/a/b /app/c", "/app/c"),
        ({"/app/a": "../data"}, "/app/a /app/a/b", "/app/a"),
        ({"/app": "/srv"}, "/app/x /app/x/own/a /app/x/old", "/app/x/old"),
        ({"/srv": "/app"}, "/app/x /app/x/own/a /app/x/old", "/app/x/old"),
    ],
)
async def test_no_deletion_reaches_a_bind_through_a_link(links: dict[str, str], gone: str, expected: str) -> None:
    engine, binds = AsyncMock(), [PurePosixPath("/data"), PurePosixPath("/srv/x/own")]
    engine.link_target.side_effect = lambda _, path: links.get(path, "")
    assert await paths_to_delete(engine, "web", gone.split(), MountPoints(binds, binds)) == expected.split()


async def test_a_single_file_is_still_watched_after_an_editor_has_replaced_it(tmp_path, monkeypatch):
    monkeypatch.setattr(file_changes, "QUIET_MS", 10)
    file, groups = tmp_path / "package.json", []
    file.touch()

    async def on_changes(changed: list[Path]) -> None:
        groups.append(changed)

    async with trio.open_nursery() as nursery:
        nursery.start_soon(file_changes.follow_changes, [file], on_changes)
        with trio.fail_after(20):
            while len(groups) < 4:
                (tmp_path / "new").write_text("{}")
                (tmp_path / "new").replace(file)
                await trio.sleep(0.05)
        nursery.cancel_scope.cancel()
    assert groups[:4] == [[file]] * 4


async def test_an_unwatchable_path_is_a_command_error(tmp_path):
    with pytest.raises(CommandFailed, match="cannot watch files"):
        await file_changes.follow_changes([tmp_path / "gone" / "file"], pytest.fail)


def test_a_gitignore_written_on_windows_is_read_as_git_reads_it(tmp_path):
    (tmp_path / ".gitignore").write_text("*.log\r\nbin\\\r\n[z-a]\r\n", "utf-8-sig")
    assert GitIgnore(tmp_path).ignores(tmp_path / "app.log")
    assert not GitIgnore(tmp_path).ignores(tmp_path / "app.py")


def test_synced_files_apply_only_to_their_service_and_image(tmp_path):
    save_sync_list(tmp_path, "web", "one", {"/app/a": "/src/a"})
    assert load_sync_list(tmp_path, "web", "sha256:one") == {"/app/a": "/src/a"}
    assert load_sync_list(tmp_path, "web", "sha256:two") == load_sync_list(tmp_path, "db", "sha256:one") == {}


def test_pack_skips_directories_and_files_behind_links(tmp_path):
    (tmp_path / "new").mkdir()
    (tmp_path / "new" / "file").touch()
    (tmp_path / "link").symlink_to("new")
    names, archive = ("link", "link/file", "link/gone", "new", "new/file"), io.BytesIO()
    assert pack_tar({f"/{name}": str(tmp_path / name) for name in names}, archive) == []
    with tarfile.open(fileobj=archive) as tar:
        assert tar.getnames() == ["link", "new/file"]


def test_many_deletions_are_split_into_command_lines_that_fit():
    places = [f"/app/{'ü' * 50}/{number}" for number in range(20_000)]
    groups = list(split_arguments(places))
    assert [place for group in groups for place in group] == places
    assert all(len(" ".join(group).encode()) <= ARGUMENT_BYTES_MAX for group in groups)
    assert list(split_arguments([])) == []


@pytest.mark.parametrize(
    ("include", "is_replaced", "expected"),
    [
        ("[]", True, "gen/new.py gen/old.py gen/same.py gen/sub gen/sub/a.py"),
        ("['*.py']", False, "gen/old.py gen/same.py gen/sub/a.py"),
    ],
)
async def test_the_files_of_a_moved_directory_are_synced_as_deleted(
    run_command, tmp_path, monkeypatch, include, is_replaced, expected
):
    rule = f"{{path: src, action: sync, target: /app, initial_sync: true, ignore: '*.log', include: {include}}}"
    (tmp_path / "compose.yaml").write_text(f"services: {{web: {{image: box, develop: {{watch: [{rule}]}}}}}}")
    source, synced, has_synced = tmp_path / "src", [], trio.Event()
    (source / "gen" / "sub").mkdir(parents=True)
    for name in ("gen/old.py", "gen/same.py", "gen/a.log", "gen/sub/a.py", "gen.py"):
        (source / name).touch()

    async def sync_containers(context, name, files, rule) -> int:
        synced.append(sorted(files))
        has_synced.set()
        return 1

    async def follow_changes(paths, on_changes, _, on_started) -> None:
        await on_started()
        await has_synced.wait()
        (source / "gen").rename(tmp_path / "moved")
        if is_replaced:
            (source / "gen").mkdir()
            (source / "gen" / "same.py").touch()
            (source / "gen" / "new.py").touch()
        await on_changes([source / "gen"])

    monkeypatch.setattr(watching, "sync_containers", sync_containers)
    monkeypatch.setattr(watching, "follow_changes", follow_changes)
    await run_command("watch")
    assert synced[1:] == [[f"/app/{name}" for name in expected.split()]]


async def test_a_stopped_container_is_not_reused_after_a_synced_file_is_deleted(
    run_command, cluster, tmp_path, monkeypatch
):
    rule = "{path: src, action: sync, target: /app}"
    (tmp_path / "compose.yaml").write_text(f"services: {{web: {{image: box, develop: {{watch: [{rule}]}}}}}}")
    file, tokens = tmp_path / "src" / "old.sql", []
    file.parent.mkdir()
    cluster.directory.mkdir(exist_ok=True)
    await run_command("stack deploy -d")

    async def follow_changes(paths, on_changes, _, on_started) -> None:
        await on_started()
        for change in (file.touch, file.touch, file.unlink):
            change()
            await on_changes([file])
            tokens.append(bool(cluster.store.by_name(Service, "web").container_token))

    monkeypatch.setattr(container_sync, "image_id", AsyncMock(return_value="sha256:1"))
    monkeypatch.setattr(watching, "follow_changes", follow_changes)
    await run_command("watch")
    assert tokens == [False, False, True]
