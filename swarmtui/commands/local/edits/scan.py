"""Finds the newest edit among the files that each service can read. All functions block.

An edit is a file that was written or deleted. What `watch` ignores does not count, and neither do a database's files,
or the project's own files, whose changes `up` applies by itself.

A written file has the time of its inode, which also shows one that was moved here with an old date. A deleted file
leaves no time, and that of its directory changes with every cache. So each scan records the files that it has seen.
"""

import hashlib
import os
from collections.abc import Collection, Iterable, Iterator, Mapping
from contextlib import suppress
from pathlib import Path

import attrs
from msgspec import Struct

from swarmtui.agent.task.stored_paths import resolve_path
from swarmtui.commands.local.edits.rule import PROJECT, declared_rules, readable_paths, watched_by
from swarmtui.commands.local.source_files import walk_files
from swarmtui.commands.local.watch.gitignore import GitIgnore
from swarmtui.commands.local.watch.watched_files import WatchedFiles
from swarmtui.datadir.markers.seen_files import Edit, SeenFiles, read_seen_files, write_seen_files
from swarmtui.engine.database_signs import is_database_directory, is_database_file
from swarmtui.objects.manifest import Manifest
from swarmtui.objects.specs import ServiceSpec
from swarmtui.project.cluster_file import ClusterFile
from swarmtui.project.compose.build import Build
from swarmtui.project.compose.watch import WatchRule


class _Tree(Struct, frozen=True):
    """Files that are scanned once, for all services that read them."""

    rule: WatchRule  # with an absolute path
    build: Build | None = None  # whose `.dockerignore` applies

    @property
    def key(self) -> str:
        rule = self.rule
        context = self.build.context if self.build else ""
        return hashlib.sha256(ascii((rule.path, rule.ignore, rule.include, rule.target, context)).encode()).hexdigest()


def find_newest_edits(
    file: ClusterFile, project_files: Collection[Path], directory: Path, manifest: Manifest
) -> dict[str, Edit]:
    """Return the newest edit for each selected service that can read any file. `directory` is the `.swarmtui/`."""
    project = Path(_resolve(PROJECT, directory, manifest))
    rules = declared_rules(file)
    trees_by_service = {}
    for name, spec in file.services.items():
        if rules.get(name):
            watched = (attrs.evolve(rule, path=os.path.normpath(project / rule.path)) for rule in rules[name])
            trees = [_Tree(rule, file.builds.get(name)) for rule in watched_by(spec, list(watched))]
        else:
            trees = [_Tree(WatchRule(path)) for path in _readable_directories(spec, directory, manifest)]
        trees_by_service[name] = trees

    seen = read_seen_files(directory)
    skipped = set(map(str, project_files))
    edits_by_key = {}
    for key, tree in {tree.key: tree for trees in trees_by_service.values() for tree in trees}.items():
        seen[key], edits_by_key[key] = _scan(tree, project, skipped, seen.get(key, SeenFiles()))
    write_seen_files(directory, seen)

    newest = {name: _newest(edits_by_key[tree.key] for tree in trees) for name, trees in trees_by_service.items()}
    return {name: edit for name, edit in newest.items() if edit is not None}


def _resolve(stored: str, directory: Path, manifest: Manifest) -> str:
    return os.path.normpath(resolve_path(stored, directory, manifest))


def _readable_directories(spec: ServiceSpec, directory: Path, manifest: Manifest) -> Iterator[str]:
    """A file that is mounted singly has its own rule (`apply.changed_mounts`)."""
    project = Path(_resolve(PROJECT, directory, manifest))
    for stored in readable_paths(spec):
        path = Path(_resolve(stored, directory, manifest))
        if os.path.isdir(path) and not (spec.task_template.is_container and _is_mount_of_data(stored, path, project)):
            yield str(path)


def _is_mount_of_data(source: str, path: Path, project: Path) -> bool:
    """Whether a mounted directory has no code: it is the machine's, like /var/log, or ignored, like ./uploads."""
    if not path.is_relative_to(project):
        return source.startswith(("/", "~"))
    return path != project and (GitIgnore(project).ignores(path) or is_database_directory(path))


def _scan(tree: _Tree, project: Path, skipped: Collection[str], earlier: SeenFiles) -> tuple[SeenFiles, Edit | None]:
    """Return what to record of the tree, and its newest edit."""
    root = Path(tree.rule.path)
    watched = WatchedFiles(tree.rule, project, tree.build)

    def counts(edit: Edit) -> bool:
        if edit.path in skipped or is_database_file(edit.path):
            return False
        return any(watched.matching_files([Path(edit.path)]))

    def newest_that_counts(times: Mapping[str, float]) -> Edit | None:
        """Matching a file takes far longer than reading its time, so only the newest ones are matched."""
        newest_first = sorted(times, key=times.__getitem__, reverse=True)
        return next(filter(counts, (Edit(path, times[path]) for path in newest_first)), None)

    written = _change_times(root, watched)
    missing = (path for path in earlier.paths if path not in written and not os.path.lexists(path))
    deleted = {path: _latest_deletion_time(Path(path)) for path in missing}
    last_deletion = _newest([earlier.last_deletion, newest_that_counts(deleted)])
    return SeenFiles(sorted(written), last_deletion), _newest([newest_that_counts(written), last_deletion])


def _change_times(root: Path, watched: WatchedFiles) -> dict[str, float]:
    times = {}
    with suppress(OSError):
        if not root.is_dir():  # a rule may name a single file
            return {str(root): root.stat().st_ctime}
    for entry in walk_files(str(root), lambda path: watched.may_match_below(Path(path))):
        with suppress(OSError):  # it has just been deleted, or is a link that leads nowhere
            if entry.is_file():
                # A link changes with its target, and when it gets another.
                times[entry.path] = max(entry.stat().st_ctime, entry.stat(follow_symlinks=False).st_ctime)
    return times


def _latest_deletion_time(path: Path) -> float:
    """The deletion has changed the nearest directory that is left."""
    for parent in path.parents:
        with suppress(OSError):
            return parent.stat().st_ctime
    return 0.0


def _newest(edits: Iterable[Edit | None]) -> Edit | None:
    return max(filter(None, edits), key=lambda edit: edit.time, default=None)
