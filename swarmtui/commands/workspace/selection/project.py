"""Selects the project, files and cluster that a command acts on. The first rule that applies wins:

    --cluster, SWARMTUI_CLUSTER   that cluster, with the files that it was created from
    -f, --project-directory       those files, and the cluster beside the first one
    -p                            the cluster with that name; for commands such as `up`, also a new cluster's name
    a nested project              that project, depending on the command's scope (`scopes`)
    a cluster here or above       that cluster, with the files that it was created from
    a project here or above       that project's default files
    otherwise                     the built-in default cluster

A COMPOSE_FILE that is set for this command replaces a cluster's files as -f does.
Nothing is written, and no project is validated.
"""

import enum
import os
from collections.abc import Mapping, Sequence
from pathlib import Path

from msgspec import Struct

from swarmtui.client import discovery
from swarmtui.client.discovery import CopiedCluster, UntrustedCluster, no_cluster_yet_message
from swarmtui.client.errors import NoCluster
from swarmtui.commands.framework.errors import CommandFailed, WrongUsage
from swarmtui.commands.framework.place import Place, ProjectOptions
from swarmtui.commands.workspace.selection import files
from swarmtui.commands.workspace.selection.files import PIPED_NAME, FoundFiles
from swarmtui.commands.workspace.selection.links import earlier_cluster_beside_target
from swarmtui.commands.workspace.selection.scopes import Scope
from swarmtui.commands.workspace.selection.surroundings import Surroundings
from swarmtui.datadir.cluster_records import is_remainder
from swarmtui.datadir.layout import DIRECTORY_NAME, Layout
from swarmtui.parsing.text_files import decode_text
from swarmtui.parsing.user_files import BYTES_MAX
from swarmtui.project.file_text import is_yaml
from swarmtui.util.git import linked_worktree_around
lazy from swarmtui.commands.framework.machine_api import Machine

_FILE_ELSEWHERE = (
    "--project-directory must be the directory of the first file; to use a file from elsewhere, "
    "write a compose.yaml there with: include: [{path: FILE, project_directory: .}]"
)


class NoData(NoCluster):
    """The selected project has no cluster: it was never started, or its data was deleted."""


class ProjectNotStarted(NoData):
    """The same for a Compose project, for which some commands then succeed."""


class FileOrigin(enum.Enum):
    """How the files of a selection were chosen."""

    FOUND = enum.auto()  # they are the cluster's own files or the directory's default ones, if there are any
    NAMED = enum.auto()  # with -f, or with a COMPOSE_FILE that replaces the cluster's files
    NAMED_LINK = enum.auto()  # -f named a link, and an earlier release created the cluster beside its target
    PACKAGED = enum.auto()  # there is no project, so the built-in default cluster is used


class Selection(Struct, frozen=True):
    """The cluster and files that a command acts on. Only the scopes FILES and PROJECT select files."""

    directory: Path  # the cluster's `.swarmtui/`; may not exist yet in the scopes FILES and PROJECT
    files: tuple[Path, ...] = ()
    piped: Mapping[Path, str] = {}  # the texts of the files that came from standard input or other pipes
    defaults: tuple[Path, ...] = ()  # the directory's default project files
    origin: FileOrigin = FileOrigin.FOUND

    @property
    def is_named(self) -> bool:
        """Whether the command named its files."""
        return self.origin in (FileOrigin.NAMED, FileOrigin.NAMED_LINK)

    @property
    def has_other_defaults(self) -> bool:
        """Whether the directory has default files, and they are not the selected ones."""
        return bool(self.defaults) and self.defaults != self.files

    @property
    def base(self) -> Path:
        return self.directory.parent


def select(
    place: Place,
    machine: Machine,
    scope: Scope,
    options: ProjectOptions | None = None,
    *,
    stopped_default: bool = False,
) -> Selection:
    """Select a command's cluster and files. Raises NoCluster or CommandFailed if the command must not run.

    `options` defaults to the global options. With `stopped_default`, the built-in default cluster is selected even if
    it is not running.
    """
    selector = _Selector(place, machine, options or place.project)
    if scope is Scope.FILES:
        return selector.default_project()
    if scope is Scope.PROJECT:
        return selector.project()
    return Selection(selector.cluster(scope, stopped_default))


def select_files_of(place: Place, machine: Machine, directory: Path) -> Selection:
    """Select the files of a command that acts on this `.swarmtui/`: those of -f, or else the cluster's own.

    The owners of the cluster's files are not checked, so nothing in them may be run.
    """
    if place.project.paths:
        return _Selector(place, machine, place.project).named_project()
    surroundings = Surroundings(place, machine, place.project.env_files)
    project, piped = surroundings.cluster_files(directory)
    return Selection(directory, project.paths if project else (), piped, surroundings.default_paths(directory.parent))


def explicit_selector(place: Place) -> str | None:
    """Return the value of --cluster or SWARMTUI_CLUSTER, or None if it points at a task's credentials.

    Inside a task, SWARMTUI_CLUSTER names a directory of credentials, which suffices for `kv` but is not a project.
    """
    selector = place.selector
    if not selector:
        return selector
    layout = Layout(place.working_directory / selector)
    if layout.directory.name == DIRECTORY_NAME:
        return selector
    holds_credentials = os.path.isfile(layout.manifest) and not os.path.isdir(layout.nodes)
    return None if holds_credentials else selector


def describe_untrusted_cluster(place: Place, machine: Machine) -> str:
    """Return a warning if --cluster names a cluster that a search would refuse for its owner. Otherwise return ""."""
    selector = explicit_selector(place)
    if not selector:
        return ""
    try:
        directory = machine.find(selector, place.working_directory)
    except NoCluster:  # `select` reports it, if the command needs a cluster
        return ""
    try:
        discovery.check_trusted(directory)
    except UntrustedCluster as error:
        return error.warning
    return ""


def describe_other_checkout(place: Place, directory: Path) -> str:
    """Say whose cluster answers a command that names none, in a linked worktree without one. Otherwise return ""."""
    if place.selector or place.project.paths or place.project.name:
        return ""
    worktree = linked_worktree_around(place.working_directory)
    if worktree is None or directory.is_relative_to(worktree):
        return ""
    return f"this worktree has no cluster, so the one in {directory.parent} answers; start its own with: swarmtui up"


def selecting_options(place: Place) -> list[str]:
    """Return the options with which another command selects the same cluster and project."""
    project = place.project
    values: dict[str, Sequence[str | None]] = {
        "--cluster": [explicit_selector(place)],
        "--project-directory": [project.directory],
        "-p": [project.name],
        "-f": [name for name in project.files if not files.is_pipe(name)],
        "--env-file": project.env_files,
    }
    words = []
    for flag, flag_values in values.items():
        for value in flag_values:
            if value:
                words += [flag, value]
    return words


class _Selector:
    """The steps of `select` for one command."""

    def __init__(self, place: Place, machine: Machine, options: ProjectOptions) -> None:
        self._place = place
        self._machine = machine
        self._options = options
        self._surroundings = Surroundings(place, machine, options.env_files)
        self._start = self._surroundings.start

    # ------------------------------------------------------------------------------------------------------- projects

    def default_project(self) -> Selection:
        """Select for the scope FILES: the named files, or else the nearest project's default ones."""
        if self._options.paths:
            return self.named_project()
        project = self._surroundings.nearest_project()
        return self._found_project(project) if project else Selection(self._start / DIRECTORY_NAME)

    def project(self) -> Selection:
        """Select for the scope PROJECT: the files, and a cluster that may not exist yet."""
        if selector := explicit_selector(self._place):
            try:
                directory = self._explicit_cluster(selector)
            except CopiedCluster as copy:
                directory = copy.directory
            return self.named_project() if self._options.paths else self._cluster_project(directory)
        if self._options.paths:
            selection = self.named_project()
            discovery.check_trusted(selection.directory)
            return selection
        return self._nearest_project()

    def _nearest_project(self) -> Selection:
        """Select for a command that names nothing: a nested project, the nearest cluster or project, or the default."""
        try:
            nearest = discovery.nearest_cluster(self._surroundings.working_directory())
        except UntrustedCluster as error:
            if nested := self._surroundings.nested_project(error.directory):
                return self._found_project(nested)
            raise
        project = self._surroundings.nested_project(nearest) if nearest else self._surroundings.nearest_project()
        if project is None:
            default = self._machine.default_base() / DIRECTORY_NAME
            return self._cluster_project(nearest) if nearest else Selection(default, origin=FileOrigin.PACKAGED)
        directory = project.base / DIRECTORY_NAME
        discovery.check_trusted(directory)
        return self._cluster_project(directory) if discovery.holds_cluster(directory) else self._found_project(project)

    def named_project(self) -> Selection:
        """Select the files that -f or --project-directory names, and the cluster beside them."""
        base = self._explicit_project_directory()
        listed = () if self._options.files else self._listed_files(base)
        paths = listed or files.named_files(self._options.paths, self._surroundings.entered, piped_in=base)
        origin = FileOrigin.NAMED if paths[0].parent == base else FileOrigin.NAMED_LINK
        if origin is FileOrigin.NAMED_LINK:
            paths = tuple(path.resolve() for path in paths)
        defaults = self._surroundings.default_paths(base)
        piped = self._read_piped(paths) | files.read_pipes(self._options.files, base)
        return Selection(base / DIRECTORY_NAME, paths, piped, defaults, origin=origin)

    def _listed_files(self, base: Path) -> tuple[Path, ...]:
        """Return the files that COMPOSE_FILE names for the directory of --project-directory."""
        project = self._surroundings.try_find_files([base])
        if project is None or not project.is_listed:
            return ()
        if project.base != base and project.listed_in and not discovery.holds_cluster(base / DIRECTORY_NAME):
            raise WrongUsage(_FILE_ELSEWHERE)
        return project.paths if project.base == base else ()

    def _found_project(self, project: FoundFiles) -> Selection:
        """Select the files that a search has found, which are the directory's default files."""
        paths = project.trusted_paths(self._start)
        return Selection(project.base / DIRECTORY_NAME, paths, self._read_piped(paths), defaults=paths)

    def _cluster_project(self, directory: Path) -> Selection:
        """Select an existing cluster with the files that it keeps, unless this command's COMPOSE_FILE names others."""
        project, piped = self._surroundings.cluster_files(directory)
        start = directory.parent if self._place.selector else self._start
        paths = project.trusted_paths(start) if project else ()
        listed = self._surroundings.listed_files(directory.parent) if paths and is_yaml(paths[0].name) else None
        if listed is not None and project is not None and listed.paths != paths:
            paths = project.paths  # with COMPOSE_FILE, an override file counts only if that names it
        if listed is not None and listed.listed_in is None and listed.paths != paths:
            # Without `defaults`, the cluster does not switch to these files for later commands.
            listed_paths = listed.trusted_paths(start)
            return Selection(directory, listed_paths, self._read_piped(listed.paths), origin=FileOrigin.NAMED)
        defaults = self._surroundings.default_paths(directory.parent)
        return Selection(directory, paths, piped, defaults)

    def _read_piped(self, paths: Sequence[Path]) -> dict[Path, str]:
        """Return the text on standard input for each of the paths that stands for it. Raises CommandFailed."""
        piped = [path for path in paths if path.name == PIPED_NAME]
        if not piped:
            return {}
        data = self._place.read_input(BYTES_MAX + 1)
        if len(data) > BYTES_MAX:
            raise CommandFailed(f"the file on standard input is longer than {BYTES_MAX} bytes")
        if not data.strip():
            raise CommandFailed("standard input is empty; pipe a Compose file into the command")
        return dict.fromkeys(piped, decode_text(data))

    # ------------------------------------------------------------------------------------------------------- clusters

    def cluster(self, scope: Scope, stopped_default: bool) -> Path:
        """Return the `.swarmtui/` of an existing cluster, for the scopes OWN_CLUSTER and NEAREST_CLUSTER."""
        selector = explicit_selector(self._place)
        if selector:
            return self._explicit_cluster(selector)
        # Any other selector names the credentials of the task inside which this command runs.
        task_credentials = self._place.selector
        if task_credentials and scope is Scope.NEAREST_CLUSTER and not (self._options.paths or self._options.name):
            return self._machine.find(task_credentials, self._start)
        if self._options.paths or self._options.name:
            directory = self._machine.find(str(self._named_cluster()), self._start)
        else:
            directory = self._nearest_cluster(scope, stopped_default)
        if not task_credentials:
            return directory
        if self._machine.manifest(directory).id == self._machine.manifest(Path(task_credentials)).id:
            advice = f"for anything else, add {discovery.cluster_option(directory.parent)}"
            raise CommandFailed(f"a task may only use the keys and locks of its cluster; {advice}")
        return directory

    def _explicit_cluster(self, selector: str) -> Path:
        """Return the cluster named by --cluster, regardless of its owner. Other options must not contradict it."""
        base = self._explicit_project_directory() if self._options.paths else None
        if base and Path(self._start, selector).resolve() not in (base, base / DIRECTORY_NAME):
            raise WrongUsage("--cluster selects an existing cluster and cannot be combined with -f")
        directory = self._machine.find(selector, self._start)
        if self._options.name and not self._matches_project_name(directory):
            raise WrongUsage(f"--cluster and -p select different clusters: {selector} and {self._options.name}")
        return directory

    def _explicit_project_directory(self) -> Path:
        """Return the project directory that -f and --project-directory mean. Raises WrongUsage if they disagree."""
        paths = []
        for name in (*self._options.files[:1], self._options.directory):
            if name and not files.is_pipe(name):
                if not os.path.isabs(os.path.expanduser(name)):
                    self._surroundings.working_directory()  # raises if it was deleted
                paths.append(files.locate_file(name, self._surroundings.entered))
        if len(paths) == 1:
            earlier_base = earlier_cluster_beside_target(self._machine, paths[0])
            if earlier_base:
                return earlier_base
        bases = {path if path.is_dir() else path.parent for path in paths}
        if len(bases) > 1:
            raise WrongUsage(_FILE_ELSEWHERE)
        return bases.pop() if bases else self._surroundings.working_directory()

    def _named_cluster(self) -> Path:
        """Return the cluster named by -f or -p. If several match, prefer one in or above the working directory."""
        name = self._options.name
        if self._options.paths:
            directory = self._explicit_project_directory() / DIRECTORY_NAME
            discovery.check_trusted(directory)
            if not discovery.holds_cluster(directory) or not self._matches_project_name(directory):
                if name:
                    raise self._no_such_name(f"no cluster named {name} in {directory.parent}", directory)
                raise self._no_such_name(f"no cluster in {directory.parent}", directory)
            return directory
        start = self._surroundings.search_start()
        nearest = discovery.nearest_cluster(start)  # first, as a copied cluster shares its name
        if nearest is not None and self._matches_project_name(nearest):
            return nearest
        directories = [
            cluster.directory for cluster in self._machine.clusters() if self._matches_project_name(cluster.directory)
        ]
        if not directories:
            is_nested = nearest is not None and self._surroundings.file_below(nearest) is not None
            raise self._no_such_name(f"no cluster named {name}", None if is_nested else nearest)
        if len(directories) > 1:
            locations = ", ".join(str(directory.parent) for directory in directories)
            raise NoCluster(
                f"{len(directories)} clusters are named {name}; select one with --project-directory ({locations})"
            )
        discovery.check_trusted(directories[0])
        return directories[0]

    def _no_such_name(self, problem: str, directory: Path | None) -> NoCluster:
        """Return the error for a name that no cluster has. `directory` is where this project's cluster would be."""
        if directory is None or not discovery.holds_cluster(directory):
            return ProjectNotStarted(f"{problem}; see: swarmtui ls")
        cluster_name = self._machine.manifest(directory).name
        advice = "a second project needs its own directory"
        return NoCluster(f"{problem}, and this directory's cluster is named {cluster_name}; {advice}")

    def _matches_project_name(self, directory: Path) -> bool:
        """Whether -p names the cluster in `directory`, or was not given."""
        manifest = self._machine.manifest(directory)
        return self._options.name in ("", manifest.name, manifest.compose_project)

    def _nearest_cluster(self, scope: Scope, stopped_default: bool) -> Path:
        """Return the cluster of a command that names none: a nested project's, the nearest above, or the default."""
        try:
            directory = self._machine.find(
                None, self._surroundings.working_directory(), stopped_default=stopped_default
            )
        except UntrustedCluster:
            raise
        except CopiedCluster as copy:
            if nearer := self._find_nested_cluster(copy.directory, scope):
                return nearer
            raise
        except NoCluster as error:
            project = self._surroundings.try_find_files(self._surroundings.upward_directories())
            if project is None:
                raise
            return self._require_cluster(
                project, _not_started_error(project, _describe_missing_cluster(project, error))
            )
        return self._find_nested_cluster(directory, scope) or directory

    def _find_nested_cluster(self, directory: Path, scope: Scope) -> Path | None:
        """Return the cluster of a nested project between the working directory and `directory`, if any.

        Raises NoCluster if that project has no cluster and the scope forbids using the one above it.
        """
        is_above = self._surroundings.working_directory().is_relative_to(directory.parent)  # not the default cluster
        project = self._surroundings.try_find_files(self._surroundings.upward_directories(directory))
        if scope is not Scope.OWN_CLUSTER:
            has_cluster = project is not None and discovery.holds_cluster(project.base / DIRECTORY_NAME)
            if not has_cluster:
                return None  # skip the slow check for includes, which could not change the result
        if is_above:
            project = self._surroundings.nested_project(directory)
        if project is None:
            return None
        refusal = no_cluster_yet_message(project.paths[0], directory)
        error = NoCluster(refusal) if is_above else _not_started_error(project, refusal)
        return self._require_cluster(project, error)

    def _require_cluster(self, project: FoundFiles, error: NoCluster) -> Path:
        """Return the project's cluster, or raise `error`. COMPOSE_FILE may put it in any directory."""
        directory = project.base / DIRECTORY_NAME
        discovery.check_trusted(directory)
        if not discovery.holds_cluster(directory):
            raise error
        return self._machine.find(str(directory), self._start)


def _describe_missing_cluster(project: FoundFiles, error: NoCluster) -> str:
    """Name `up` first, because a running cluster is probably another checkout's, with other code and data."""
    if isinstance(error, discovery.NoClusterHere) and error.others:
        return f"no cluster here; start one for {project.paths[0].name} with swarmtui up; {error.others}"
    return str(error)


def _not_started_error(project: FoundFiles, text: str) -> NoCluster:
    """Return the error for a project without a cluster. As in Compose, `down` treats ProjectNotStarted as success."""
    directory = project.base / DIRECTORY_NAME
    if os.path.exists(directory) and not is_remainder(directory):
        return NoCluster(text)
    return ProjectNotStarted(text) if project.is_compose else NoData(text)
