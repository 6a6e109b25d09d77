"""`watch`: restart a service when its files change. For a container, first rebuild the image or copy the files in."""

from collections.abc import Awaitable, Callable, Iterable, Mapping, Sequence
from contextlib import suppress
from pathlib import Path

import attrs
import trio

from swarmtui.commands.cluster.query.views import fetch
from swarmtui.commands.cluster.waiting.polling import Poller
from swarmtui.commands.framework.command import Arguments
from swarmtui.commands.framework.context import Context
from swarmtui.commands.framework.errors import CommandFailed
from swarmtui.commands.framework.options.up import UpOptions
from swarmtui.commands.framework.output import Note
from swarmtui.commands.framework.up_behind_console import EditListener
from swarmtui.commands.local.images.build import build_and_record, with_default_tag
from swarmtui.commands.local.images.build_lock import building
from swarmtui.commands.local.images.kept_volumes import describe_kept_volumes
from swarmtui.commands.local.restart import restart_service
from swarmtui.commands.local.watch.container_sync import (
    container_paths,
    existing_files,
    record_synced_files,
    sync_containers,
)
from swarmtui.commands.local.watch.edit_report import EditReport, describe_files
from swarmtui.commands.local.watch.failures import FailureReports
from swarmtui.commands.local.watch.file_changes import follow_changes
from swarmtui.commands.local.watch.published_state import PublishedState
from swarmtui.commands.local.watch.watched_directories import DirectoryFilter
from swarmtui.commands.local.watch.watched_files import KnownFiles, WatchedFiles, sort_paths
from swarmtui.commands.workspace.loading.project import load_project
from swarmtui.datadir.markers.given.file import read_given, set_failed_build
from swarmtui.datadir.markers.synced_files import SyncedFiles
from swarmtui.project.cluster_file import ClusterFile
from swarmtui.project.compose.build import Build
from swarmtui.project.compose.watch import WatchRule, effective_rules, watch_rules
from swarmtui.util.errors import ExpectedError
from swarmtui.util.exception_groups import open_unwrapping_nursery
from swarmtui.util.threads import run_in_thread

LOOP_RESTARTS_MIN = 5  # this many quick restarts suggest that the service writes the file itself
LOOP_GAP_S = 5.0  # a restart is quick if it follows the previous one within this time
NO_RULES = 'no service has files to watch; add `develop: {watch: [src]}` (in TOML `develop.watch = ["src"]`)'


async def wait_for_project(context: Context, arguments: Arguments) -> None:
    """Wait until the project's cluster runs, because scripts start `watch --no-up` beside `up`."""
    project = load_project(context.place, context.machine, UpOptions.from_arguments(arguments))
    directory = project.directory
    if not project.paths or context.machine.is_running(directory):
        return
    context.out.show(Note("waiting for the project to start; press Ctrl-C to stop"))
    async for _ in Poller():
        if context.machine.is_running(directory):
            return


async def watch_project(context: Context, options: UpOptions, on_edit: EditListener = lambda step: None) -> None:
    """Watch the project's files until cancelled. Raises CommandFailed if there is nothing to watch."""
    project = load_project(context.place, context.machine, options)
    if project.file is None or project.first_path is None:
        raise CommandFailed("no project to watch in this directory or its parents; specify one with -f")
    names = options.names or tuple(project.file.services)
    rules = {name: service_rules for name, service_rules in watch_rules(project.file.tables).items() if name in names}
    await watch_files(context, project.first_path.parent, rules, project.file, on_edit)


async def watch_files(
    context: Context,
    base: Path,
    rules: Mapping[str, Sequence[WatchRule]],
    file: ClusterFile,
    on_edit: EditListener = lambda step: None,
) -> None:
    """Restart or sync the services according to their rules, whose paths are relative to `base`."""
    containers = {name for name, spec in file.services.items() if spec.task_template.is_container}
    rules = {name: effective_rules(own, is_container=name in containers) for name, own in rules.items()}
    paths = sorted({base / rule.path for service_rules in rules.values() for rule in service_rules})
    if not paths:
        raise CommandFailed(NO_RULES)
    if missing := [path for path in paths if not path.exists()]:
        raise CommandFailed(f"cannot watch {missing[0]}: no such file or directory")
    watched_names = sorted(name for name, service_rules in rules.items() if service_rules)
    loops = LoopDetector()
    state = PublishedState(context.cluster.directory)
    known_files = {(name, rule): KnownFiles() for name, service_rules in rules.items() for rule in service_rules}

    def matching_files(name: str, rule: WatchRule, paths: Iterable[Path]) -> list[Path]:
        return list(WatchedFiles(rule, base, file.builds.get(name)).matching_files(paths))

    def changed_files_for_rule(name: str, rule: WatchRule, changed: Sequence[Path]) -> list[Path]:
        files = matching_files(name, rule, [*changed, *known_files[name, rule].take_missing(changed)])
        known_files[name, rule].add(files)
        return files

    async def on_changes(changed: list[Path]) -> None:
        edits = {}
        for name, service_rules in rules.items():
            files_by_rule = {rule: changed_files_for_rule(name, rule, changed) for rule in service_rules}
            if any(files_by_rule.values()):
                edits[name] = files_by_rule
        with state.applying(edits):
            for name, files_by_rule in edits.items():
                await apply_edit(name, files_by_rule)

    async def apply_edit(name: str, files_by_rule: Mapping[WatchRule, Sequence[Path]]) -> None:
        restarting_rules = [rule for rule in rules[name] if rule.restarts and files_by_rule[rule]]
        build = file.builds.get(name)
        # If a restarting rule copies nothing, the image is rebuilt with all the files, so nothing is copied.
        are_copied = all(rule.target for rule in restarting_rules)
        if name in containers and (are_copied or build is None):
            for rule in rules[name]:
                await sync_files(name, files_by_rule[rule], rule)
        if files := sort_paths({*files_by_rule[rule] for rule in restarting_rules}):
            state.failed_versions.pop(name, None)
            report = EditReport(context, on_edit, name, files, base)
            if not await _rebuild_and_restart(context, name, report, base, build, are_copied, reports):
                state.failed_versions |= await _spec_versions(context, name)
            for path in loops.record_restart(name, files, trio.current_time()):
                context.out.show(Note(_loop_warning(name, describe_files([path], base))))

    async def sync_files(name: str, files: Sequence[Path], rule: WatchRule) -> None:
        """Copy the files into the service's containers. Directories are skipped, to preserve their owners and links."""
        if not rule.target or not files:
            return
        report = EditReport(context, on_edit, name, files, base)
        with report.showing_errors():
            count = await sync_containers(context, name, container_paths(files, rule, base), rule)
            if not rule.restarts:
                report.synced(count)

    async def on_started() -> None:
        """Note the files that each copying rule matches at the start, and copy them if it has `initial_sync`."""
        for (name, rule), files in known_files.items():
            if rule.target:
                matches = await run_in_thread(matching_files, name, rule, [base / rule.path])
                files.add(matches)
                if rule.initial_sync:
                    await sync_files(name, matches, rule)
        context.out.show(Note(f"watching {', '.join(watched_names)}; press Ctrl-C to stop"))

    async with open_unwrapping_nursery() as nursery:
        reports = FailureReports(context, nursery)
        await _watch_rule_paths(base, rules, file.builds, on_changes, on_started)
        nursery.cancel_scope.cancel()


async def _watch_rule_paths(
    base: Path,
    rules: Mapping[str, Sequence[WatchRule]],
    builds: Mapping[str, Build],
    on_changes: Callable[[list[Path]], Awaitable[None]],
    on_started: Callable[[], Awaitable[None]],
) -> None:
    """Watch the rules' paths, and the ignore files that decide which directories are scanned."""

    def read_rules() -> list[WatchedFiles]:
        return [
            WatchedFiles(rule, base, builds.get(name))
            for name, service_rules in rules.items()
            for rule in service_rules
        ]

    def load_filter() -> DirectoryFilter:
        current = read_rules()
        return lambda directory: any(files.may_match_below(directory) for files in current)

    paths = sorted({*files.paths for files in read_rules()})
    await follow_changes(paths, on_changes, load_filter, on_started)


def _loop_warning(name: str, file: str) -> str:
    advice = "if the service writes this file, list it in develop.watch.ignore"
    return f"{name} was restarted {LOOP_RESTARTS_MIN} times in a row for {file}; {advice}"


@attrs.define
class LoopDetector:
    """Detects restart loops, in which a service writes a watched file each time it starts.

    An editor with autosave looks the same, so a loop only causes a warning.
    """

    # The number of restarts and the time of the last one.
    _streaks: dict[tuple[str, Path], tuple[int, float]] = attrs.field(factory=dict)

    def record_restart(self, name: str, files: Iterable[Path], now: float) -> list[Path]:
        """Record that the service was restarted for `files`, and return the files newly suspected of causing a loop."""
        suspects = []
        for path in files:
            count, last_restart_at = self._streaks.get((name, path), (0, now))
            count = count + 1 if now - last_restart_at <= LOOP_GAP_S else 1
            self._streaks[name, path] = count, now
            if count == LOOP_RESTARTS_MIN:
                suspects.append(path)
        return suspects


async def _rebuild_and_restart(
    context: Context,
    name: str,
    report: EditReport,
    base: Path,
    build: Build | None,
    are_copied: bool,
    reports: FailureReports,
) -> bool:
    """Rebuild the image if needed and restart the service. The leader restarts dependents with `restart: true`.

    If the files `are_copied` into the container, rebuild only if some were deleted: only a build can remove a file
    from a container before it starts. Return whether it has succeeded.
    """
    is_restarted = False
    with report.showing_errors():
        image_id = ""
        if build is not None:
            synced: SyncedFiles = {}
            if are_copied:
                synced = await record_synced_files(context, name, {})  # adds nothing, and returns the list
            existing = existing_files(synced)
            if not are_copied or existing != synced:
                report.rebuilding()
                async with building(context.out, [with_default_tag(build.image)]):
                    image_id = await build_and_record(context, name, build, base)
                await record_synced_files(context, name, existing, replace=True)
        old_ids = await reports.before_restart(name)
        service = await restart_service(context, name, new_image_id=image_id)
        is_restarted = True
        if image_id and read_given(context.cluster.directory).latest_up.failed_build == name:
            set_failed_build(context.cluster.directory, "")
        if not service.stopped and not service.schedule:
            reports.follow(service, old_ids)
        report.restarted(service)
        if image_id:
            for text in await describe_kept_volumes(context.place, context.cluster.manifest.id, service.spec, image_id):
                context.out.show(Note(text))
    return is_restarted


async def _spec_versions(context: Context, name: str) -> dict[str, int]:
    """Return the version of the service's spec by its name, or nothing if the cluster cannot be asked."""
    with suppress(ExpectedError):
        services = (await fetch(context, "service")).services
        return {service.name: service.spec_version for service in services if service.name == name}
    return {}
