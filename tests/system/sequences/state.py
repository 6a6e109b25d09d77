"""What the model knows about one service, and what it promises about one step."""

from dataclasses import dataclass, field, replace
from enum import Enum, auto

from tests.system.sequences.projects import Definition, Need, Role


class Power(Enum):
    ON = auto()
    STOPPED = auto()  # by the user
    LEFT_OUT = auto()  # by an `up` that did not select it


@dataclass(frozen=True)
class Spec:
    """The settings that decide which version a program reports."""

    version: str
    build: str = ""
    mode: str = ""

    def __str__(self) -> str:
        return "+".join(filter(None, (self.version, self.build, self.mode)))

    @property
    def bad(self) -> bool:
        return "bad" in str(self)


@dataclass
class Service:
    definition: Definition  # as of the last `up` that selected it
    spec: Spec
    applied: Spec  # what the file said at the last `up`; a difference from `spec` is a manual change
    replicas: int
    previous: Spec | None = None  # what `service rollback` restores, if the manual says
    fallback: tuple[Spec, Spec] | None = None  # `spec` and `applied` before an update that has no result yet
    power: Power = Power.ON
    skipped: frozenset[str] = frozenset()  # the dependencies that `up --no-deps` left out
    blocked: bool = False  # it waits for a migration that failed
    finished: bool = False

    @property
    def stopped(self) -> bool:
        return self.power is not Power.ON

    @property
    def awaited(self) -> list[Need]:
        return [need for need in self.definition.needs if need.service not in self.skipped]

    @property
    def is_server(self) -> bool:
        return self.definition.role is Role.SERVER

    @property
    def broken(self) -> bool:
        """Whether the service cannot run. Tasks of earlier versions may or may not be left."""
        return self.spec.bad or self.blocked

    def merged(self, new: Spec) -> Spec:
        """Return the spec with the file's changes applied. Other manual changes are kept."""
        edits = {key: value for key, value in vars(new).items() if value != getattr(self.applied, key)}
        return replace(self.spec, **edits)

    def applied_after_rollback(self, new_spec: Spec, new_applied: Spec) -> Spec:
        """Return `applied` as a rollback of this update leaves it. It undoes only the keys that the update changed."""
        changed = [key for key, value in vars(new_spec).items() if value != getattr(self.spec, key)]
        return replace(new_applied, **{key: getattr(self.applied, key) for key in changed})


@dataclass
class Promise:
    """What one step may and must do to the services of a project. It must leave all others alone."""

    may_start: set[tuple[str, str]] = field(default_factory=set)  # service and version
    touched: set[str] = field(default_factory=set)  # their programs may end
    replaced: set[str] = field(default_factory=set)  # their programs must end
    awaited: set[str] = field(default_factory=set)  # exit code 0 means that they are already in their new state
    runs: dict[str, range] = field(default_factory=dict)  # how often each job runs
    one_off: set[str] = field(default_factory=set)  # the versions that `run` may use
    deleted_volumes: set[str] = field(default_factory=set)
