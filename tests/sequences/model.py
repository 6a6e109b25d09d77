"""What the manual says that each command does to a project. Nothing here runs a command or reads the product.

A method changes the expected state, records in `promise` what else must hold, and returns the allowed exit codes.
Where the manual leaves the result open it raises `Unspecified`, and the generator chooses another step.
"""

from __future__ import annotations

from collections.abc import Iterable
from dataclasses import dataclass, field, replace

from tests.sequences.projects import Definition, Files, Role

Codes = frozenset[int]
OK, FAILED, NO_CLUSTER = frozenset({0}), frozenset({1}), frozenset({4})


class Unspecified(Exception):
    """The step does not apply in this state, or the manual does not say what it does."""


def require(condition: object) -> None:
    if not condition:
        raise Unspecified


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
    definition: Definition
    spec: Spec
    applied: Spec  # what the file said at the last `up`; a difference from `spec` is a manual change
    replicas: int
    previous: Spec | None = None  # what `service rollback` restores, if the manual says
    fallback: tuple[Spec, Spec] | None = None  # `spec` and `applied` before an update that has no result yet
    stopped: bool = False
    blocked: bool = False  # it waits for a migration that failed
    finished: bool = False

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


@dataclass
class Promise:
    """What one step may and must do to the services of a project. It must leave all others alone."""

    may_start: set[tuple[str, str]] = field(default_factory=set)  # service and version
    touched: set[str] = field(default_factory=set)  # their programs may end
    replaced: set[str] = field(default_factory=set)  # their programs must end
    awaited: set[str] = field(default_factory=set)  # exit code 0 means that they are already in their new state
    runs: dict[str, range] = field(default_factory=dict)  # how often each job runs
    one_off: set[str] = field(default_factory=set)  # the versions that `run` may use
    wipes_data: bool = False


@dataclass
class Project:
    files: Files
    services: dict[str, Service] = field(default_factory=dict)
    running: bool = False
    exists: bool = False
    production: bool | None = None  # whether the first `up` named the production file
    image: str = ""  # the version in the image that was built last
    key: str | None = None  # the value of one key in the cluster's store
    saved: Project | None = None
    promise: Promise = field(default_factory=Promise)

    def wanted(self, name: str) -> int:
        """Return the number of programs that a server should have."""
        service = self.services.get(name)
        return service.replicas if self.running and service and service.is_server and not service.stopped else 0

    def servers(self) -> list[str]:
        return [name for name, service in self.services.items() if service.is_server]

    def orphans(self) -> list[str]:
        return [name for name in self.services if name not in self.files.services]

    def with_needs(self, names: Iterable[str]) -> list[str]:
        """Return the services and their dependencies in file order, which has dependencies first."""
        needed = {need for name in names for need in (name, *self.files.services[name].needs)}
        return [name for name in self.files.services if name in needed]

    def up(
        self,
        names: tuple[str, ...] = (),
        *,
        production: bool = False,
        build: bool = False,
        recreate: bool = False,
        remove_orphans: bool = False,
    ) -> Codes:
        if self.production is None:
            self.production = production
        chosen = self.with_needs(names or self.files.services)
        if not self.running:
            require(not names or not self.services)
            self._boot()
        elif not names and self.servers() and all(self.services[name].stopped for name in self.servers()):
            require(all(service.stopped for service in self.services.values()) and not self.orphans())
            self._resume(self.services)
        self._resume(name for name in names if name in self.services)
        for name in self.orphans() if remove_orphans else ():
            del self.services[name]
            self.promise.touched.add(name)
        mode = "prod" if production or self.production else "dev"
        passed = [self._apply(name, mode, build=build, recreate=recreate) for name in chosen]
        require(not names or not any(self.services[name].broken for name in self.services.keys() - chosen))
        return OK if all(passed) else FAILED

    def down(self, *, volumes: bool = False) -> Codes:
        self.promise.touched |= self.services.keys()
        self.promise.awaited |= self.services.keys()
        self.running = False
        if volumes:
            self.services, self.exists, self.production, self.key = {}, False, None, None
            self.promise.wipes_data = True
        return OK

    def stop(self, names: tuple[str, ...]) -> Codes:
        if not self.running:
            return OK | NO_CLUSTER
        for name in names or self.services:
            self._service(name).stopped = True
            self.promise.touched.add(name)
            self.promise.awaited.add(name)
        return OK

    def start(self, names: tuple[str, ...]) -> Codes:
        if not self.running:
            return NO_CLUSTER
        codes = OK
        for name in names or self._all_in_order():
            service = self._service(name)
            if not service.is_server:
                self._rerun(name, certainly=bool(names))
                continue
            require(service.stopped or not service.broken)
            if service.stopped:  # `start` also starts its dependencies, even if it has no replicas.
                require(not any(self.services[need].stopped for need in service.definition.needs))
            self._resume([name])
            codes = self._resumed(name) if codes == OK else codes
        return codes

    def restart(self, names: tuple[str, ...], *, fails_once: bool = False) -> Codes:
        if not self.running:
            return NO_CLUSTER
        for name in names or self._all_in_order():
            service = self._service(name)
            require(not service.stopped and not (service.broken and (fails_once or not names)))
            if not service.is_server:
                self._rerun(name, certainly=bool(names))
                continue
            require(service.replicas)
            self.promise.touched.add(name)
            if not self._launch(name):
                return FAILED
            if not fails_once:
                self.promise.replaced.add(name)
        return OK | FAILED if fails_once else OK

    def scale(self, name: str, replicas: int) -> Codes:
        service = self._service(name)
        require(not service.stopped and replicas != service.replicas)
        require(not service.broken or replicas == 0 or service.replicas == 0)
        if replicas < service.replicas:
            self.promise.touched.add(name)
        service.replicas, service.previous = replicas, None
        return self._resumed(name)

    def update(self, name: str, version: str, *, judged: bool = True) -> Codes:
        service = self._service(name)
        self._change(name, replace(service.spec, version=version), service.applied)
        if not judged:
            self._require_needs(name)
            self.promise.may_start.add((name, str(service.spec)))
            return OK
        return OK if self._launch(name) else FAILED

    def rollback(self, name: str) -> Codes:
        service = self._service(name)
        require(service.previous and self.wanted(name))
        assert service.previous
        undone = service.spec
        self._change(name, service.previous, service.applied)
        service.previous = undone
        service.fallback = None  # A rollback that fails pauses.
        return OK if self._launch(name) else FAILED

    def crash(self, names: Iterable[str]) -> Codes:
        for name in names:
            require(not self._service(name).broken)
            self.promise.touched.add(name)
            self._launch(name)
            self.promise.awaited.discard(name)
        return OK

    def run(self, name: str, *, production: bool) -> None:
        """Start or update the dependencies. A cluster that was started for them stops again."""
        definition, was_running = self.files.services[name], self.running
        if definition.built:
            self.image = self.image or self.files.source
        self.promise.one_off = self._one_off_versions(name, "prod" if production or self.production else "dev")
        if not definition.needs:
            return
        self.running = self.exists = True
        for need in definition.needs:
            known = self.services.get(need)
            require(not known or not known.stopped)
            current = known and known.finished and known.applied.version == self.files.services[need].version
            require(self._apply(need, "", build=False, recreate=False))
            if current:
                self.promise.runs[need] = range(2)
        self.running = was_running

    def use_default_files(self) -> None:
        """An `up` that names exactly the default files makes the cluster keep those."""
        self.production = False

    def restore(self, saved: Project) -> Codes:
        """Restore a backup. The files must match it, because `up --restore` also applies them."""
        require(not self.exists and saved.files == self.files and saved.image == self.image)
        self.services, self.key, self.production = saved.services, saved.key, False
        self.running = self.exists = True
        for name in self.servers():
            self._launch(name)
        return OK

    def is_settled(self) -> bool:
        """Whether the cluster runs what the default files say, apart from manual changes."""
        return (
            self.running
            and not self.production
            and self.services.keys() == self.files.services.keys()
            and all(
                not (service.broken or service.stopped or service.fallback)
                and service.applied == self.in_file(name, "dev")
                for name, service in self.services.items()
            )
        )

    def _service(self, name: str) -> Service:
        require(self.running and name in self.services)
        return self.services[name]

    def _all_in_order(self) -> list[str]:
        return [name for name in self.files.services if name in self.services] + self.orphans()

    def _boot(self) -> None:
        for name in self.orphans():
            del self.services[name]
        self.running = self.exists = True
        for name, service in self.services.items():
            service.stopped = False
            self.promise.touched.add(name)

    def _resume(self, names: Iterable[str]) -> None:
        for name in names:
            if self.services[name].stopped:
                self.services[name].stopped = False
                self.promise.touched.add(name)

    def _resumed(self, name: str) -> Codes:
        """Launch the service and return the allowed exit codes. After a rollback it runs, but not in the requested
        version.
        """
        if self._launch(name):
            return OK
        return FAILED if self.services[name].broken else OK | FAILED

    def in_file(self, name: str, mode: str) -> Spec:
        definition = self.files.services[name]
        has_mode = self.files.has_overrides and name == "web"
        return Spec(definition.version, self.image if definition.built else "", mode if has_mode else "")

    def _one_off_versions(self, name: str, mode: str) -> set[str]:
        """Return the versions that `run` may use: the last built image, plus a running cluster's manual changes."""
        in_file, service = self.in_file(name, mode), self.services.get(name)
        if not service:
            return {str(in_file)}
        merged = replace(service.merged(in_file), build=in_file.build)
        return {str(merged)} if self.running else {str(merged), str(in_file)}

    def _apply(self, name: str, mode: str, *, build: bool, recreate: bool) -> bool:
        """Apply what changed in the file and keep manual changes. Return whether the service comes up."""
        definition = self.files.services[name]
        if definition.built and (build or not self.image):
            self.image = self.files.source
        new = self.in_file(name, mode)
        if name not in self.services:
            self.services[name] = Service(definition, new, new, definition.replicas)
            self.promise.touched.add(name)
        service = self.services[name]
        require(service.spec.build == service.applied.build or new.build != service.applied.build)
        if (spec := service.merged(new)) != service.spec:
            self._change(name, spec, new)
        elif new != service.applied or recreate:
            service.applied, service.previous = new, None
        if not service.is_server:
            require(not service.stopped)
            self._require_needs(name)
            self.promise.runs[name] = range(1, 2)
            self.promise.awaited |= {name} if definition.role is Role.MIGRATION else set()
            service.finished = not spec.bad
            return service.finished
        if recreate:
            require(not service.stopped and not service.broken)
            self.promise.touched.add(name)
            self.promise.replaced.add(name)
        if any(self.services[need].spec.bad for need in definition.needs):
            require(not service.stopped and service.replicas and not service.spec.bad)
            service.blocked |= name in self.promise.touched
            self.promise.replaced.discard(name)
            return False
        if service.blocked:
            service.blocked = False
            self.promise.touched.add(name)
        return self._launch(name)

    def _change(self, name: str, spec: Spec, applied: Spec) -> None:
        service = self.services[name]
        # A rollback skips a version whose update did not complete. The model does not follow it further back.
        previous = None if service.fallback or service.broken else service.spec
        if service.is_server:
            require(not (service.fallback and service.definition.rolls_back and spec.bad))
            service.fallback = (service.spec, service.applied)
        service.previous, service.spec, service.applied = previous, spec, applied
        self.promise.touched.add(name)

    def _launch(self, name: str) -> bool:
        """Let a server's tasks run, which decides a pending update. Return whether its version works."""
        service = self.services[name]
        if not self.wanted(name):
            return True
        require(not service.blocked)
        self._require_needs(name)
        self.promise.may_start.add((name, str(service.spec)))
        fallback, service.fallback = service.fallback, None
        if not service.spec.bad:
            self.promise.awaited.add(name)
            return True
        if fallback and service.definition.rolls_back:
            (service.spec, service.applied), service.previous = fallback, None
            self.promise.touched.add(name)
            self.promise.may_start.add((name, str(service.spec)))
        return False

    def _rerun(self, name: str, *, certainly: bool) -> None:
        service = self.services[name]
        require(not service.spec.bad)
        self._require_needs(name)
        service.stopped = False
        self.promise.runs[name] = range(int(certainly), 2)

    def _require_needs(self, name: str) -> None:
        for need in self.services[name].definition.needs:
            require(not self.services[need].stopped and not self.services[need].broken)
