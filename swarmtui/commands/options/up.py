"""The options of `up` as one typed object. `config`, `run` and `watch` use the subset that selects a project.

To add an option, declare it in `verbs.up` and add a field with the same name here.
"""

from __future__ import annotations

import attrs

from swarmtui.commands.framework.command import Arguments
from swarmtui.commands.framework.errors import WrongUsage

WAIT_TIMEOUT_S = 30.0


@attrs.frozen(kw_only=True)
class UpOptions:
    """Raises WrongUsage for options that conflict."""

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

    # How to apply the project
    build: bool = False
    reset: tuple[str, ...] = ()
    wait_timeout: float = WAIT_TIMEOUT_S

    # What to do afterwards
    detach: bool = False
    watch: bool = False
    foreground: bool = False
    exit_code_from: str = ""

    for_run: bool = False  # not a flag: `run` is starting a service's dependencies

    def __attrs_post_init__(self) -> None:
        if self.detach and self.in_foreground:
            other = "--exit-code-from" if self.exit_code_from else "--foreground"
            raise WrongUsage(f"--detach cannot be combined with {other}")
        if self.watch and self.in_foreground:
            raise WrongUsage("--watch cannot be combined with --foreground; see the output with: swarmtui logs -f")

    @classmethod
    def from_arguments(cls, arguments: Arguments) -> UpOptions:
        return cls(**{name: value for name in attrs.fields_dict(cls) if (value := arguments.get(name)) is not None})

    @property
    def in_foreground(self) -> bool:
        return self.foreground or bool(self.exit_code_from)

    @property
    def project_words(self) -> tuple[str, ...]:
        """The arguments with which another `up` selects the same services."""
        return (
            *(f"--file={path}" for path in self.file),
            *([f"--project-name={self.project_name}"] if self.project_name else []),
            *(f"--env-file={path}" for path in self.env_file),
            *(f"--profile={name}" for name in self.profile),
            *(["--no-deps"] if self.no_deps else []),
            *self.names,
        )
