"""One writer: nothing starts on a database's volume or directory while another run of the project writes to it.

Two databases on one directory corrupt it, and their lock files do not help, because containers cannot see each other's
processes. Another run is Docker Compose, another checkout or a temporary cluster. Data without a sign of a database
(`database_signs`) is shared with a warning. This module only decides; `agent.containers.data_uses` gathers the facts.
"""

import enum
import re
import shlex
from collections.abc import Iterable

import attrs


class Runner(enum.Enum):
    """What started a container."""

    CLUSTER = enum.auto()
    TEMPORARY_CLUSTER = enum.auto()
    ONE_OFF = enum.auto()  # `swarmtui run` in a project that has no cluster
    COMPOSE = enum.auto()
    OTHER = enum.auto()  # such as `docker run`


@attrs.frozen
class ProjectRun:
    """One run of a project. Any of the texts may be empty if it is not known."""

    runner: Runner
    cluster_id: str = ""
    project: str = ""  # its name
    directory: str = ""
    repository: str = ""  # see `util.git.place_in_repository`


class Relation(enum.Enum):
    """How another container's run is related to ours."""

    SAME_RUN = enum.auto()
    SAME_PROJECT = enum.auto()
    UNRELATED = enum.auto()


@attrs.frozen(kw_only=True)
class DataUse:
    """A container's writable mount of something that we want to write to as well."""

    data: str  # for messages: "volume shop_data" or "directory /srv/shop/pgdata"
    key: str  # what `allow_volumes` would have to list
    container: str
    run: ProjectRun
    relation: Relation
    is_running: bool = True
    is_one_off: bool = False  # a container of `run`, which `down` may not remove
    database_sign: str = ""  # why the data seems to be a database (`database_signs`), or ""
    is_composes_volume: bool = False  # whether Docker Compose created the volume, for this project


class WriterVerdict(enum.Enum):
    SHARE = enum.auto()
    WARN = enum.auto()
    REFUSE = enum.auto()


def relation_between(our_run: ProjectRun, other_run: ProjectRun) -> Relation:
    if our_run.cluster_id and our_run.cluster_id == other_run.cluster_id:
        return Relation.SAME_RUN
    is_same_directory = bool(our_run.directory) and our_run.directory == other_run.directory
    if is_same_directory and {our_run.runner, other_run.runner} in ({Runner.ONE_OFF}, {Runner.ONE_OFF, Runner.CLUSTER}):
        return Relation.SAME_RUN  # `run` shares the volumes of its own directory's cluster
    our_name = _without_punctuation(our_run.project)
    has_same_name = bool(our_run.project) and our_name == _without_punctuation(other_run.project)
    is_checkout = bool(our_run.repository) and our_run.repository == other_run.repository
    return Relation.SAME_PROJECT if is_same_directory or has_same_name or is_checkout else Relation.UNRELATED


def _without_punctuation(name: str) -> str:
    """Drop the punctuation, in which a cluster's name can differ from Compose's name for the same directory."""
    return re.sub("[^a-z0-9]", "", name.lower())


def judge_use(use: DataUse) -> WriterVerdict:
    """Decide whether our container may share the data silently, may share it with a warning, or must not start."""
    if use.relation is Relation.SAME_RUN:
        return WriterVerdict.SHARE
    if not use.is_running:
        # Nothing can keep `docker compose up` from starting its stopped container beside ours.
        is_same_project_in_compose = use.relation is Relation.SAME_PROJECT and use.run.runner is Runner.COMPOSE
        is_risky = is_same_project_in_compose and bool(use.database_sign) and not use.is_one_off
        return WriterVerdict.WARN if is_risky else WriterVerdict.SHARE
    if not use.database_sign:
        return WriterVerdict.WARN
    # A container that `docker run` started on Compose's volume is probably the same database, run by hand.
    is_by_hand = use.is_composes_volume and use.run.runner is Runner.OTHER
    return WriterVerdict.REFUSE if use.relation is Relation.SAME_PROJECT or is_by_hand else WriterVerdict.WARN


def refusal_text(uses: Iterable[DataUse]) -> str:
    """Return why nothing may start, or ""."""
    use = next((use for use in uses if judge_use(use) is WriterVerdict.REFUSE), None)
    if use is None:
        return ""
    problem = f"{use.data} is in use by {_describe_user(use)}, and may hold a database, as {use.database_sign}"
    return f"{problem}; {_how_to_stop(use)}; {how_to_allow(use.key)}"


def how_to_allow(key: str) -> str:
    return f"if both may write to it, add {key} to `allow_volumes` under `x-swarmtui` or [cluster]"


def warning_texts(uses: Iterable[DataUse]) -> list[str]:
    """Return one warning for each volume or directory."""
    return list({use.data: _warning_text(use) for use in uses if judge_use(use) is WriterVerdict.WARN}.values())


def _warning_text(use: DataUse) -> str:
    if not use.is_running:
        risk = f"`docker compose up` would start the stopped container {use.container} as a second writer of {use.data}"
        return f"{risk}; {_how_to_stop(use)}"
    shared = f"{use.data} is also in use by {_describe_user(use)}"
    if use.database_sign:
        return f"{shared}, and two databases on it would corrupt it"
    return f"{shared}; {how_to_allow(use.key)}"


def _describe_user(use: DataUse) -> str:
    owner = {Runner.CLUSTER: "the cluster", Runner.TEMPORARY_CLUSTER: "a temporary cluster"}.get(use.run.runner)
    if owner and use.run.directory:
        return f"container {use.container} of {owner} in {use.run.directory}"
    return f"container {use.container}"


def _how_to_stop(use: DataUse) -> str:
    if use.is_one_off:
        return f"stop it with: docker stop {use.container}"
    if use.run.runner is Runner.COMPOSE:
        return f"remove that project's containers with: docker compose -p {use.run.project} down"
    if use.run.runner is Runner.CLUSTER and use.run.directory:
        return f"stop that cluster with: swarmtui down --cluster {shlex.quote(use.run.directory)}"
    if use.run.runner is Runner.TEMPORARY_CLUSTER:
        return "wait until its test has ended"
    return f"stop it with: docker stop {use.container}"
