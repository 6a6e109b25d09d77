"""The contents of `given.json`. Paths are relative to the directory that holds `.swarmtui/`."""

from collections.abc import Mapping

import attrs


@attrs.frozen
class KeptFiles:
    """The project files that commands read when they are given no -f. A pipe cannot be read twice, so its text is kept.

    The manifest lists the files that the cluster was created from. Commands cannot safely change that list, because a
    running host rewrites the manifest.
    """

    names: tuple[str, ...] = ()
    piped_text: str = ""  # the text of `-f -`, which was read from standard input
    # Whether `swarmtui run` created the cluster and no `up` has followed. The files of a one-off command should not
    # become the project's default, so the first `up` replaces them.
    is_from_run: bool = False
    # Whether that `run` also gave the project a name other than its directory's, as with `-p`. Until the first `up`, a
    # command that states no name then means the project named after the directory, and not this cluster.
    is_named_by_run: bool = False
    # The text of each `-f <(…)`, keyed by its entry in `names`
    pipe_texts: Mapping[str, str] = attrs.field(factory=dict)


@attrs.frozen
class LatestUp:
    """What the latest `up` was asked to do. It is written before that `up` stops or starts anything."""

    names: tuple[str, ...] = ()  # of its files
    env_files: tuple[str, ...] = ()  # those that have replaced `.env`
    are_defaults: bool = False  # whether `names` were the default files, which may have changed since
    selected_services: tuple[str, ...] = ()
    failed_build: str = ""  # the service that a later `up` could not build; that one has recorded nothing else


@attrs.frozen
class AppliedService:
    read_digest: str  # of its spec as the files gave it, without the values of `Reading.secret_variables`
    stored_digest: str  # of the `file_spec` that the command stored, with its ports and its image


@attrs.frozen
class Reading:
    """How one command has read the files, so that `status --wait` can read them again."""

    files: tuple[str, ...]
    env_files: tuple[str, ...]  # those that replace `.env`
    outer_directories: tuple[str, ...]  # their `.env` applies too
    entered: str  # the absolute path by which the user has reached the project
    profiles: tuple[str, ...]
    project_name: str
    named_services: tuple[str, ...]
    no_deps: bool
    services: Mapping[str, AppliedService]  # those that no later command has applied
    follows_directory: bool = False  # no file was named, so an override file or `.env` can change the list
    secret_variables: tuple[str, ...] = ()  # the withheld ones that its shell had, whose values are not saved


@attrs.frozen(kw_only=True)
class Given:
    kept_files: KeptFiles | None = None  # None if those of the manifest apply
    latest_up: LatestUp = LatestUp()
    readings: tuple[Reading, ...] = ()  # oldest first
    # The services that `--no-deps` has started. They may use another server in place of one of the project's.
    without_dependencies: tuple[str, ...] = ()
    withheld: Mapping[str, tuple[str, ...]] = {}  # for each variable, the files and stacks that make it a secret
    private_directory: str = ""  # where the values are, URL-encoded; two shells can have different ones
