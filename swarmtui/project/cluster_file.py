"""Validates a project in `cluster.toml` form and returns its cluster settings and service specs.

Parsing does no I/O of its own: the caller passes in the variables and a function that reads files. All errors are
reported together in one `InvalidClusterFile`, each with its line, its key and a hint.

    [cluster]          name, profile, managers, workers, and single values that override the profile
    [raft]             heartbeat, election_timeout, snapshot_every, keep_entries, disk_reserve, hurry
    [nodes.NAME]       role, address, availability, labels
    [services.NAME]    the keys of a Compose service (`compose`)
    [jobs.NAME]        as in Compose (`jobs`)
    [networks.NAME]    as in Compose
    [secrets.NAME], [configs.NAME]    the source of each value (`compose.secrets`)

Without `managers` and `workers`, the node tables list all nodes. With them, the tables configure n1, n2 and so on.
"""

from collections.abc import Collection, Iterable, Mapping, Sequence
from typing import Any

import attrs

from swarmtui.objects.manifest import RaftSettings
from swarmtui.objects.notations import check_name, parse_port_range
from swarmtui.objects.quantities import format_duration_ns, parse_duration_s, parse_size_bytes
from swarmtui.objects.specs import ServiceSpec
from swarmtui.objects.states import NodeRole
from swarmtui.parsing.located import Located, SourceFile
from swarmtui.parsing.tables import FileTable, InvalidClusterFile, Problems, as_text, describe_value, typo_hint
from swarmtui.project.cluster_nodes import NodeDefinition, named_tables, read_nodes
from swarmtui.project.compose.build import Build
from swarmtui.project.compose.depends_on import check_dependencies, convert_awaited_to_jobs, with_inherited_files
from swarmtui.project.compose.engine_values import texts
from swarmtui.project.compose.ignored import ignored_key_warnings, provider_warning
from swarmtui.project.compose.networks import with_networks
from swarmtui.project.compose.ports import shared_port_notes, start_first_notes
from swarmtui.project.compose.secrets import ValueSource, read_sources
from swarmtui.project.compose.service import MissingEnvFile, ReadFile, ServiceInputs, read_service
from swarmtui.project.compose.volumes import check_declared_volumes, protected_volumes, volume_names
from swarmtui.project.file_text import FileText, is_yaml
from swarmtui.project.jobs import (
    Job,
    keys_needed_only_to_run,
    read_jobs,
    refuse_dependencies_on_jobs,
    with_jobs_as_services,
    with_key_of_job,
)
from swarmtui.project.loader import ProjectReader, is_cluster_file
from swarmtui.project.normalize.default_platform import default_platform
from swarmtui.project.normalize.services import (
    MovedServices,
    ProjectServices,
    normalize_services,
    with_relative_source_paths,
)
from swarmtui.project.timing_profiles import PROFILES, Profile
from swarmtui.util.prose import join_names

__all__ = ["PROFILES", "ClusterFile", "InvalidClusterFile", "NodeDefinition", "nodes_only_file", "parse_cluster_file"]

ERRORS_MAX = 20  # most errors shown at once
MANAGERS_DEFAULT = 3

CLUSTER_KEYS = (
    "name",
    "profile",
    "managers",
    "workers",
    "agent_heartbeat",
    "node_timeout",
    "restart_delay",
    "restart_delay_after_death",
    "task_history_limit",
    "task_ports",
    "allow_volumes",
)
RAFT_KEYS = ("heartbeat", "election_timeout", "snapshot_every", "keep_entries", "disk_reserve", "hurry")

_SECTIONS = ("cluster", "raft", "nodes", "services", "networks", "secrets", "configs")
_IGNORED_KEYS = ("version", "volumes", "models")


@attrs.frozen(kw_only=True)
class ClusterFile:
    """A validated project, with the defaults of its timing profile filled in. `notes` are warnings for the user."""

    name: str
    profile: str
    raft: RaftSettings
    agent_heartbeat_s: float
    node_timeout_s: float
    restart_delay_s: float
    restart_delay_max_s: float = 0.0  # limit of the restart backoff; 0 disables it
    restart_delay_after_death_s: float
    task_history_limit: int
    task_ports: tuple[int, int]
    nodes: tuple[NodeDefinition, ...]
    services: Mapping[str, ServiceSpec]
    sources: tuple[ValueSource, ...] = ()  # sources of the secrets and configs
    has_explicit_nodes: bool = True  # whether nodes were given, by name or by count; if not, the defaults apply
    inactive_services: tuple[str, ...] = ()  # defined but not selected, such as those of an inactive profile
    disabled_services: tuple[str, ...] = ()  # those of them whose profiles are inactive
    jobs: Mapping[str, Job] = frozendict()  # the services, also inactive ones, that the file has under `jobs`
    # Why a manual job cannot run, by its name; its spec is then incomplete.
    job_errors: Mapping[str, str] = frozendict()
    # The missing `env_file` of each service whose spec lacks its variables.
    env_file_errors: Mapping[str, str] = frozendict()
    builds: Mapping[str, Build] = frozendict()  # images to build, by service
    moved: MovedServices = attrs.field(default=MovedServices(), eq=False)
    default_platform: str = ""  # DOCKER_DEFAULT_PLATFORM, which the services' specs already include
    ignores_orphans: bool = False  # whether COMPOSE_IGNORE_ORPHANS turns off the warning about them
    follows_compose: bool = attrs.field(default=False, eq=False)  # it is a Compose file or Procfile, and no stack
    service_profiles: frozenset[str] = frozenset()  # every profile that a service names
    protected_volumes: frozenset[str] = frozenset()  # see `compose.volumes.protected_volumes`
    volume_names: Mapping[str, str] = frozendict()  # the `name` of each volume that has one, by its key
    allow_volumes: tuple[str, ...] = ()  # the volumes and directories that other runs of the project may share
    tables: Mapping[str, Any] = attrs.field(default=frozendict(), eq=False, repr=False)  # the normalized input
    notes: tuple[str, ...] = ()
    compose_project: str = ""  # this field and the next three are documented in `Manifest`
    uses_compose_volumes: bool = False
    is_linked_worktree: bool = False
    base_directory: str = ".."

    @property
    def build_contexts(self) -> tuple[str, ...]:
        return tuple(build.context for build in self.builds.values() if not build.is_remote)

    @property
    def managers(self) -> tuple[NodeDefinition, ...]:
        return tuple(node for node in self.nodes if node.role is NodeRole.MANAGER)


def parse_cluster_file(
    text: str,
    *,
    environment: Mapping[str, str],
    name: str,
    managers: int | None = None,
    workers: int | None = None,
    read_file: ReadFile | None = None,
) -> ClusterFile:
    """Parse the text of a single `cluster.toml`. See `parse_project`."""
    files = [FileText("cluster.toml", text)]
    return parse_project(
        files, environment=environment, name=name, managers=managers, workers=workers, read_file=read_file
    )


def parse_project(
    files: Sequence[FileText],
    *,
    environment: Mapping[str, str],
    name: str,
    managers: int | None = None,
    workers: int | None = None,
    profiles: Collection[str] = (),
    named: Collection[str] = (),
    read_file: ReadFile | None = None,
    for_all: Mapping[str, str] | None = None,
    is_stack: bool = False,
    name_override: str = "",
    image_prefix: str = "",
    may_be_empty: bool = False,
    may_lack_env_files: bool = False,
) -> ClusterFile:
    """Merge and parse a project's files; later files override earlier ones. Raises InvalidClusterFile.

    `name` is the default cluster name, and `name_override` replaces even one that the files set. `image_prefix`
    replaces `name` in the names of built images. `managers` and `workers` come from the command line and override the
    files. The services in `named`, which the command line names, activate their profiles. For `for_all`, see
    `ServiceInputs`. `is_stack` selects the defaults of `docker stack deploy` instead of Compose's. A Compose file or
    Procfile without an active service is an error, unless `may_be_empty` is set. With `may_lack_env_files`, the caller
    must check `env_file_errors`.
    """
    problems = Problems()
    reader = ProjectReader(environment, read_file, problems)
    inputs = ServiceInputs(environment, read_file, for_all)
    root = Located({}, SourceFile(""))
    services = ProjectServices()
    jobs: dict[str, Job] = {}
    cluster_file = None
    with problems.collecting():
        root = reader.read(files)
        if name_override:
            cluster = root.get("cluster") or root.with_value({})
            root = root.with_entries(cluster=cluster.with_entries(name=name_override))
        jobs = read_jobs(root, problems)
        root = with_jobs_as_services(root, jobs)
        check_declared_volumes(root, problems)
        protected = protected_volumes(root)
        names_by_key = volume_names(root)
        written_name = root.lookup("cluster.name").value
        project = written_name if isinstance(written_name, str) else image_prefix or name
        services = normalize_services(root, project, profiles, named, reader, is_stack)
        root = with_relative_source_paths(root).with_entries(services=services.table)
        if not services.names and not may_be_empty and not is_cluster_file(root.source):
            reasons = (_no_services_message(services.inactive), *map(provider_warning, services.provided))
            raise InvalidClusterFile("", "; ".join(reasons))
        tables = root.without("volumes", "jobs").plain()  # their settings are now in the mounts and the services
        top = FileTable(tables, "", _SECTIONS, problems, skipped=_IGNORED_KEYS)
        sources = read_sources(top, inputs.environment)
        specs = _read_services(top, attrs.evolve(inputs, sources=sources))
        job_errors = _take_job_errors(problems, root, jobs, specs, services.inactive)
        env_file_errors = _take_missing_env_files(problems, root, jobs, specs) if may_lack_env_files else {}
        cluster_file = _read_cluster(top, name, managers, workers, specs, _default_manager_count(root))
        refuse_dependencies_on_jobs(cluster_file.services, jobs, problems)
    if cluster_file is None or problems.errors:
        errors = [with_key_of_job(error, jobs) for error in problems.first_per_key()]
        raise combine_errors(errors, root, len(reader.names) > 1)
    notes = [
        *reader.notes,
        *inputs.notes,
        *shared_port_notes(cluster_file.services),
        *start_first_notes(cluster_file.services),
    ]
    notes += (warning for name, job in jobs.items() if name in cluster_file.services for warning in job.warnings)
    notes += map(provider_warning, services.provided)
    notes += ignored_key_warnings(problems.skipped, cluster_file.services)
    return attrs.evolve(
        cluster_file,
        sources=tuple(_with_variable_value(source, root) for source in sources),
        inactive_services=services.inactive,
        disabled_services=services.inactive,
        jobs=jobs,
        job_errors=job_errors,
        env_file_errors=env_file_errors,
        protected_volumes=protected,
        volume_names=names_by_key,
        builds=services.builds,
        moved=services.moved,
        default_platform=default_platform(environment, is_stack=is_stack),
        follows_compose=not is_cluster_file(root.source) and not is_stack,
        ignores_orphans=is_yaml(files[0].name) and not is_stack and _ignores_orphans(environment),
        service_profiles=services.profiles,
        notes=tuple(notes),
        tables=tables,
    )


def _ignores_orphans(environment: Mapping[str, str]) -> bool:
    return environment.get("COMPOSE_IGNORE_ORPHANS", "").lower() in ("1", "t", "true", "y")


def _take_missing_env_files(
    problems: Problems, root: Located, jobs: Mapping[str, Job], names: Iterable[str]
) -> dict[str, str]:
    """Remove from `problems` the errors for missing env files, and return their text for each service."""
    missing = {error.key: error for error in reversed(problems.errors) if isinstance(error, MissingEnvFile)}
    errors = {name: missing[key] for name in names if (key := f"services.{name}.env_file") in missing}
    taken_keys = {error.key for error in errors.values()}
    problems.errors = [
        error for error in problems.errors if not (isinstance(error, MissingEnvFile) and error.key in taken_keys)
    ]
    located = {name: with_key_of_job(error, jobs) for name, error in errors.items()}
    return {name: str(combine_errors([error], root, show_files=True)) for name, error in located.items()}


def _take_job_errors(
    problems: Problems,
    root: Located,
    jobs: Mapping[str, Job],
    specs: Mapping[str, ServiceSpec],
    inactive: Collection[str],
) -> dict[str, str]:
    """Remove from `problems` the errors that matter only when a manual job runs, and return their text for each job."""
    texts_by_job = {}
    for name, spec in specs.items():
        if name not in jobs or not jobs[name].is_manual:
            continue
        taken = problems.take(keys_needed_only_to_run(name, spec, inactive))
        if errors := [with_key_of_job(error, jobs) for error in taken]:
            texts_by_job[name] = str(combine_errors(errors, root, show_files=True))
    return texts_by_job


def _with_variable_value(source: ValueSource, root: Located) -> ValueSource:
    """Fill in the value of a secret or config that comes from a variable, using the declaring file's environment."""
    if not source.variable:
        return source
    environment = root.lookup(f"{source.kind}s.{source.key}.environment").source.environment
    return attrs.evolve(source, content=environment.get(source.variable))


def _no_services_message(inactive: Sequence[str]) -> str:
    if not inactive:
        return "it has no services"
    return f"all its services have profiles; start one of {join_names(inactive)} with: swarmtui up NAME"


def _default_manager_count(root: Located) -> int:
    """Return the default number of managers. Compose files and Procfiles get one, as they only describe services."""
    return MANAGERS_DEFAULT if is_cluster_file(root.source) else 1


def combine_errors(errors: list[InvalidClusterFile], root: Located, show_files: bool) -> InvalidClusterFile:
    """Combine errors into one, sorted by file and line. With `show_files`, each names its file."""
    all_errors = [nested for error in errors for nested in (error, *error.others)]
    located = (_with_location(error, root, show_files) for error in all_errors)
    sorted_errors = sorted(located, key=lambda error: (error.file, error.line))
    first, *others = sorted_errors[:ERRORS_MAX]
    if len(sorted_errors) > ERRORS_MAX:
        omitted = len(sorted_errors) - ERRORS_MAX
        others.append(InvalidClusterFile("", "and 1 more error" if omitted == 1 else f"and {omitted} more errors"))
    return InvalidClusterFile(
        first.key, first.message, first.hint, line=first.line, file=first.file, others=tuple(others)
    )


def _with_location(error: InvalidClusterFile, root: Located, show_files: bool) -> InvalidClusterFile:
    """Return the error with the file and line of its key filled in. An option such as `--managers` has neither."""
    line = error.line
    file = error.file
    if not file and error.key and not error.key.startswith("--"):
        place = root.lookup(error.key)
        line = line or place.line
        file = place.source.name
    return InvalidClusterFile(error.key, error.message, lambda: error.hint, line=line, file=file if show_files else "")


def _read_cluster(
    top: FileTable,
    name: str,
    managers: int | None,
    workers: int | None,
    services: Mapping[str, ServiceSpec],
    managers_default: int,
) -> ClusterFile:
    cluster = top.table("cluster", CLUSTER_KEYS)
    profile_name = cluster.read("profile", _parse_profile_name, "fast")
    profile = PROFILES[profile_name]
    has_counts = managers is not None or workers is not None or "managers" in cluster or "workers" in cluster
    nodes: tuple[NodeDefinition, ...] = ()
    with top.problems.collecting():
        nodes = read_nodes(cluster, top, managers, workers, has_counts, managers_default)
    heartbeat_s, timeout_s = _read_agent_timers(cluster, profile)
    return ClusterFile(
        name=cluster.read("name", _parse_cluster_name, _parse_cluster_name(name)),
        profile=profile_name,
        raft=_read_raft(top.table("raft", RAFT_KEYS), profile),
        agent_heartbeat_s=heartbeat_s,
        node_timeout_s=timeout_s,
        restart_delay_s=cluster.read("restart_delay", parse_duration_s, profile.restart_delay_s),
        # A delay that the file sets is used as it is, without backoff.
        restart_delay_max_s=0.0 if "restart_delay" in cluster else profile.restart_delay_max_s,
        restart_delay_after_death_s=cluster.read(
            "restart_delay_after_death", parse_duration_s, profile.restart_delay_after_death_s
        ),
        task_history_limit=cluster.integer("task_history_limit", 5, low=-1),
        task_ports=cluster.read("task_ports", parse_port_range, (20_000, 29_999)),
        allow_volumes=tuple(cluster.read("allow_volumes", texts, list[str]())),
        nodes=nodes,
        services=services,
        has_explicit_nodes=has_counts or "nodes" in top,
    )


def _read_services(top: FileTable, inputs: ServiceInputs) -> dict[str, ServiceSpec]:
    services: dict[str, ServiceSpec] = {}
    for key, value in named_tables(top, "services"):
        with top.problems.collecting():
            services[key] = read_service(key, value, f"services.{key}", inputs, top.problems)
    services = with_networks(services, top, inputs.notes)
    check_dependencies(services, top.problems)
    return convert_awaited_to_jobs(with_inherited_files(services))


def nodes_only_file(name: str, managers: int | None, workers: int | None) -> ClusterFile:
    """Return a cluster with nodes and no services, for `up --managers N --workers N` without a file."""
    return parse_cluster_file("", environment={}, name=name, managers=managers, workers=workers)


# ------------------------------------------------------------------------------------------------------- reading values


def _parse_profile_name(value: Any) -> str:
    name = as_text(value).strip().lower()
    if name not in PROFILES:
        raise ValueError(f"unknown timing profile {value!r}; {typo_hint(name, list(PROFILES))}")
    return name


def _parse_cluster_name(value: Any) -> str:
    if not isinstance(value, str):
        raise ValueError(f"must be a quoted string, not {describe_value(value)}")
    return check_name(value, "cluster name")


def _read_raft(table: FileTable, profile: Profile) -> RaftSettings:
    default = profile.raft
    raft = RaftSettings(
        heartbeat_s=table.read("heartbeat", _parse_timer_s, default.heartbeat_s),
        election_timeout_s=table.read("election_timeout", _parse_timer_s, default.election_timeout_s),
        snapshot_every=table.integer("snapshot_every", default.snapshot_every, low=1),
        snapshot_every_set="snapshot_every" in table,
        keep_entries=table.integer("keep_entries", default.keep_entries),
        disk_reserve_bytes=table.read("disk_reserve", parse_size_bytes, default.disk_reserve_bytes),
        hurry=table.flag("hurry", default.hurry),
    )
    if raft.heartbeat_s * 2 > raft.election_timeout_s and not table.problems.errors:
        heartbeat = format_duration_ns(round(raft.heartbeat_s * 1e9))
        table.refuse("election_timeout", f"must be at least twice raft.heartbeat, which is {heartbeat}")
    return raft


def _parse_timer_s(value: Any) -> float:
    seconds = parse_duration_s(value)
    if not 0.001 <= seconds <= 3600:
        raise ValueError(f"{value!r} must be from 1ms to 1h")
    return seconds


def _read_agent_timers(cluster: FileTable, profile: Profile) -> tuple[float, float]:
    """Return the agents' heartbeat interval and the node timeout, in seconds."""
    heartbeat_s = cluster.read("agent_heartbeat", _parse_timer_s, profile.agent_heartbeat_s)
    timeout_s = cluster.read("node_timeout", _parse_timer_s, profile.node_timeout_s)
    if timeout_s < heartbeat_s * 2 and not cluster.problems.errors:
        heartbeat = format_duration_ns(round(heartbeat_s * 1e9))
        cluster.refuse("node_timeout", f"must be at least twice cluster.agent_heartbeat, which is {heartbeat}")
    return heartbeat_s, timeout_s
