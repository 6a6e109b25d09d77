"""The options of `up` as one typed object. `config`, `run` and `watch` use the subset that selects a project.

To add an option, declare it in `verbs.up` and add a field with the same name here.
"""

import math
from typing import Any

import attrs

from swarmtui.commands.framework.command import Arguments
from swarmtui.commands.framework.errors import WrongUsage
from swarmtui.commands.framework.typed_command import TypedCommand

WAIT_TIMEOUT_S = 30.0  # the default of --wait-timeout
FOREGROUND_OPTIONS = ("exit_code_from", "abort_on_container_exit", "abort_on_container_failure", "foreground", "attach")


@attrs.frozen(kw_only=True)
class UpOptions:
    """The parsed options of `up`. The constructor raises WrongUsage if they conflict."""

    # Which project and services
    file: tuple[str, ...] = ()
    project_name: str = ""
    env_file: tuple[str, ...] = ()
    profile: tuple[str, ...] = ()
    names: tuple[str, ...] = ()
    no_deps: bool = False

    # How to create the cluster
    managers: int | None = None
    workers: int | None = None
    timing: str = ""
    restore: str | None = None
    free_ports: bool = False

    # How to apply the project
    build: bool = False
    no_build: bool = False
    pull: str = ""
    quiet_build: bool = False
    quiet_pull: bool = False
    force_recreate: bool = False
    renew_anon_volumes: bool = False
    remove_orphans: bool = False
    scale: tuple[tuple[str, int], ...] = ()
    reset: tuple[str, ...] = ()
    wait_timeout: float | None = None

    # What to do afterwards
    detach: bool = False
    wait: bool = False
    watch: bool = False
    foreground: bool = False
    attach: tuple[str, ...] = ()
    exit_code_from: str = ""
    abort_on_container_exit: bool = False
    abort_on_container_failure: bool = False
    no_log_prefix: bool = False
    timestamps: bool = False
    no_color: bool = False  # handled by the code that prints the output, not by `up`

    # Set by other commands, and not from the command line
    for_run: bool = False  # `run` is starting a service's dependencies
    typed: TypedCommand = TypedCommand("up")
    with_manual_jobs: bool = False  # the command reads the project without starting it, as `build` does
    # If the file's `name` has changed since the cluster was created, the cluster keeps its old name. With this, the
    # project is read under the new name.
    takes_new_name: bool = False

    def __attrs_post_init__(self) -> None:
        if self.build and self.no_build:
            raise WrongUsage("--build cannot be combined with --no-build")
        if (self.detach or self.wait) and self.in_foreground:
            foreground_option = next(name for name in FOREGROUND_OPTIONS if getattr(self, name)).replace("_", "-")
            background_option = "detach" if self.detach else "wait"
            raise WrongUsage(f"--{background_option} cannot be combined with --{foreground_option}")

    @classmethod
    def from_arguments(cls, arguments: Arguments) -> UpOptions:
        """Read the options. Other commands than `up` declare only some of them, and the rest keep their defaults."""
        values: dict[str, Any] = {name: arguments.if_declared(name) for name in attrs.fields_dict(cls)}
        options = cls(**{name: value for name, value in values.items() if value is not None})
        return attrs.evolve(options, force_recreate=options.force_recreate or options.renew_anon_volumes)

    @property
    def in_foreground(self) -> bool:
        return any(getattr(self, name) for name in FOREGROUND_OPTIONS)

    @property
    def awaits_exit(self) -> bool:
        """Whether `up` waits for a task and returns its exit code."""
        return bool(self.exit_code_from) or self.abort_on_container_exit or self.abort_on_container_failure

    @property
    def timeout_s(self) -> float:
        """How long to wait without progress. As in Compose, 0 means no limit."""
        if self.wait_timeout is None:
            return WAIT_TIMEOUT_S
        return self.wait_timeout or math.inf

    @property
    def allows_slow_starts(self) -> bool:
        """Whether a pending health check or a running one-shot service counts as progress, and so extends the timeout.

        For `up`, that is so only if the user gave no --wait-timeout.
        """
        return self.wait_timeout is None or self.for_run

    @property
    def run_without_dependencies(self) -> str:
        """The user's `run` or `up` with --no-deps. Without its words, `run` would run the service's own command."""
        return self.typed.with_options(options=["--no-deps"])

    @property
    def selection_arguments(self) -> tuple[str, ...]:
        """The arguments that make another `up` select the same services."""
        words = [f"--file={path}" for path in self.file]
        if self.project_name:
            words.append(f"--project-name={self.project_name}")
        words += [f"--env-file={path}" for path in self.env_file]
        words += [f"--profile={name}" for name in self.profile]
        if self.no_deps:
            words.append("--no-deps")
        return (*words, *self.names)
