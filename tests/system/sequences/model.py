"""What the manual says that each command does to a project. Nothing here runs a command or reads the product.

A method changes the expected state, records in `promise` what else must hold, and returns the allowed exit codes.
Where the manual leaves the result open it raises `Unspecified`, and the generator chooses another step.
"""

from collections.abc import Iterable
from dataclasses import dataclass, field, replace

from tests.system.sequences.projects import SHARED_VOLUME, Condition, Files, Need
from tests.system.sequences.state import Power, Promise, Service, Spec

Codes = frozenset[int]
OK, FAILED, NO_CLUSTER = frozenset({0}), frozenset({1}), frozenset({4})


class Unspecified(Exception):
    """The step does not apply in this state, or the manual does not say what it does."""


def require(condition: object) -> None:
    if not condition:
        raise Unspecified


@dataclass
class Project:
    files: Files
    services: dict[str, Service] = field(default_factory=dict)
    running: bool = False
    exists: bool = False
    lost_power: bool = False  # the cluster last ended without `down`
    production: bool | None = None  # whether the first `up` named the production file
    latest_production: bool = False  # whether the latest `up` did
    image: str = ""  # the version in the image that was built last
    key: str | None = None  # the value of one key in the cluster's store
    volumes: set[str] = field(default_factory=set)  # those that a service was given and `down -v` has not deleted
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

    def waits_of(self, name: str) -> list[Need]:
        """Return what a new task of the service waits for, including the dependencies of a migration."""
        waits = []
        for need in self.services[name].awaited:
            other = self.services.get(need.service)
            if other and not other.stopped:
                waits.append(need)
                if need.required and need.condition is Condition.COMPLETED:
                    waits += self.waits_of(need.service)
        return waits

    def up(
        self,
        names: tuple[str, ...] = (),
        *,
        production: bool = False,
        profile: bool = False,
        build: bool = False,
        force_recreate: bool = False,
        remove_orphans: bool = False,
        no_deps: bool = False,
        default_files: bool = False,
    ) -> Codes:
        require(self.files.services.keys() >= set(names))
        if self.production and not (production or default_files):
            return FAILED
        if self.production is None:
            self.production = production
        chosen = self.files.select(names, profile=profile, no_deps=no_deps)
        if not self.running:
            self._boot(chosen)
        for name in self.orphans() if remove_orphans else ():
            del self.services[name]
            self.promise.touched.add(name)
        if not self._take_volumes(chosen):
            return FAILED
        if default_files:  # Naming exactly these makes the cluster keep them.
            self.production = False
        self.latest_production = production
        self._resume(name for name in chosen if name in self.services)
        mode = "prod" if production else "dev"
        skipped = frozenset(self.files.services.keys() - chosen if no_deps else ())
        failed = []
        for name in chosen:
            recreate = force_recreate and name in (names or chosen)
            if not self._apply(name, mode, build=build, recreate=recreate, skipped=skipped):
                failed.append(self.services[name])
        self._require_working(self.services.keys() - chosen)
        if any(service.is_server for service in failed):
            return FAILED
        return OK | FAILED if failed else OK  # `up` need not wait for a migration if it starts none of its dependents.

    def down(self, *, volumes: bool = False) -> Codes:
        require(volumes or not (self.lost_power and self.has_stopped_services()))
        self.promise.touched |= self.services.keys()
        self.promise.awaited |= self.services.keys()
        self.running = False
        if volumes:
            self.services, self.exists, self.production, self.key = {}, False, None, None
            self.latest_production = False
            self.promise.deleted_volumes = set(self.volumes)
            if self.files.compose:  # The volumes of dropped services are kept.
                self.promise.deleted_volumes &= self.files.volumes_of(self.files.select())
            self.volumes -= self.promise.deleted_volumes
        return OK

    def power_cut(self) -> None:
        self.promise.touched |= self.services.keys()
        self.lost_power |= self.running
        self.running = False

    def has_stopped_services(self) -> bool:
        return any(service.power is Power.STOPPED for service in self.services.values())

    def stop(self, names: tuple[str, ...]) -> Codes:
        if not self.running:
            return OK | NO_CLUSTER
        for name in names or self._all_in_order():
            service = self._service(name)
            service.power = Power.STOPPED
            service.skipped = frozenset()
            self.promise.touched.add(name)
            self.promise.awaited.add(name)
        return OK

    def start(self, names: tuple[str, ...], *, profile: bool = False) -> Codes:
        if not self.running:
            return NO_CLUSTER
        codes = OK
        for name in names or self._all_to_start(profile):
            own_codes = self._start(name, is_named=bool(names))
            if codes == OK:
                codes = own_codes
        return codes

    def restart(self, names: tuple[str, ...], *, profile: bool = False, fails_once: bool = False) -> Codes:
        if not self.running:
            return NO_CLUSTER
        for name in names or self._all_to_start(profile):
            service = self._service(name)
            require(not (service.broken and (fails_once or not names)))
            if service.stopped:
                require(not fails_once and self._start(name, is_named=bool(names)) == OK)
                continue
            require(not any(self.services[need.service].broken for need in self.waits_of(name)))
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
            require(not self._service(name).broken and self.services[name].definition.restarts)
            self.promise.touched.add(name)
            self._launch(name)
            self.promise.awaited.discard(name)
        return OK

    def refuses_plain_run(self) -> bool:
        return bool(self.production) or (self.running and self.latest_production)

    def run(self, name: str, *, production: bool) -> None:
        """Start or update the dependencies. A cluster that was started for them stops again."""
        require(name in self.files.services)
        definition, was_running = self.files.services[name], self.running
        if definition.built:
            self.image = self.image or self.files.source
        mode = "prod" if production else "dev"
        self.promise.one_off = self._one_off_versions(name, mode)
        self.volumes |= self.files.volumes_of([name])
        needed = [other for other in self.files.select((name,)) if other != name]
        if not needed:
            return
        if not self.running:
            self._boot(needed)
        require(self._take_volumes(needed))
        self._resume(other for other in needed if other in self.services)
        for other in needed:
            known = self.services.get(other)
            require(not known or not known.skipped)
            current = known and known.finished and known.applied.version == self.files.services[other].version
            require(self._apply(other, mode))
            if current and other in self.promise.runs:
                self.promise.runs[other] = range(2)
        require(not any(service.blocked and not service.stopped for service in self.services.values()))
        self.running = was_running

    def repeat(self) -> None:
        """Allow for a second command like the last, which asks for the same jobs again."""
        for name, allowed in self.promise.runs.items():
            self.promise.runs[name] = range(allowed.start, allowed.stop + 1)

    def restore(self, saved: Project) -> Codes:
        """Restore a backup. The files must match it, because `up --restore` also applies them."""
        require(not self.exists and saved.files == self.files and saved.image == self.image)
        require(not self.volumes)
        self.volumes = self.files.volumes_of(saved.services)
        self.services, self.key, self.production = saved.services, saved.key, False
        self.running = self.exists = True
        self.lost_power = False
        for name in self.servers():
            self._launch(name)
        return OK

    def is_settled(self) -> bool:
        """Whether the cluster runs what the default files say, apart from manual changes."""
        return (
            self.running
            and not (self.production or self.latest_production)
            and self.services.keys() == set(self.files.select())
            and all(
                not (service.broken or service.stopped or service.fallback or service.skipped)
                and service.definition == self.files.services[name]
                and service.applied == self.in_file(name, "dev")
                for name, service in self.services.items()
            )
        )

    def _service(self, name: str) -> Service:
        require(self.running and name in self.services)
        return self.services[name]

    def _all_in_order(self) -> list[str]:
        """Return the services to which `stop`, `start` and `restart` without names apply."""
        names = self.orphans() + [name for name in self.files.services if name in self.services]
        return [name for name in names if self.services[name].power is not Power.LEFT_OUT]

    def _all_to_start(self, profile: bool) -> list[str]:
        """A finished service runs again only if the command's files and profiles have it."""
        active = self.files.select(profile=profile)
        return [name for name in self._all_in_order() if name in active or not self.services[name].finished]

    def _boot(self, chosen: list[str]) -> None:
        # A paused update is rolled back if an old replica still ran, which the model does not follow.
        may_keep_old = (
            other for other in self.services.values() if other.replicas > 1 or other.definition.starts_first
        )
        require(not any(other.spec.bad for other in may_keep_old))
        self.running = self.exists = True
        for name, service in self.services.items():
            if not (self.lost_power and service.power is Power.STOPPED):  # Only `down` ends a user's stop.
                service.power = Power.ON if name in chosen else Power.LEFT_OUT
            service.skipped = frozenset()
            self.promise.touched.add(name)
        self.lost_power = False

    def _take_volumes(self, chosen: list[str]) -> bool:
        """Give renamed services their volumes. Return False if one still runs under its old name."""
        for name in chosen:
            for other in self._rivals(name, self.files.services[name].volume):
                if not other.stopped:
                    return False
                other.power = Power.LEFT_OUT
        return True

    def _rivals(self, name: str, volume: str) -> list[Service]:
        """Return the other services with this volume, unless the file allows them to share it."""
        if volume in ("", SHARED_VOLUME):
            return []
        return [other for key, other in self.services.items() if key != name and other.definition.volume == volume]

    def _start(self, name: str, *, is_named: bool) -> Codes:
        service = self._service(name)
        require(all(other.stopped for other in self._rivals(name, service.definition.volume)))
        dependencies = self._stopped_dependencies(name)
        if service.stopped:
            for other in dependencies:
                require(self._start(other, is_named=True) == OK)
                self.promise.awaited.discard(other)
        elif not self.wanted(name):
            require(not dependencies)  # It has no tasks, and the manual speaks only of stopped services.
        if not service.is_server:
            self._rerun(name, certainly=is_named)
            return OK
        require(service.stopped or not service.broken)
        self._resume([name])
        return self._resumed(name)

    def _stopped_dependencies(self, name: str) -> list[str]:
        """Return what starting the service also starts, dependencies first."""
        found = []
        for need in self.services[name].definition.needs:
            other = self.services.get(need.service)
            if other and (need.required or not (other.finished or other.power is Power.LEFT_OUT)):
                found += self._stopped_dependencies(need.service)
                if other.stopped:
                    found.append(need.service)
        return list(dict.fromkeys(found))

    def _resume(self, names: Iterable[str]) -> None:
        for name in names:
            if self.services[name].stopped:
                self.services[name].power = Power.ON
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

    def _apply(
        self,
        name: str,
        mode: str,
        *,
        build: bool = False,
        recreate: bool = False,
        skipped: frozenset[str] = frozenset(),
    ) -> bool:
        """Do to one service what `up` does, and return whether it comes up."""
        service = self._merge_file(name, mode, build=build)
        service.skipped = skipped
        if service.is_server:
            return self._bring_up_server(name, recreate=recreate)
        self._require_needs(name)
        self.promise.runs[name] = range(1, 2)
        service.finished = not service.spec.bad
        return service.finished

    def _merge_file(self, name: str, mode: str, *, build: bool) -> Service:
        """Apply what changed in the file, and keep manual changes."""
        definition = self.files.services[name]
        if definition.built and (build or not self.image):
            self.image = self.files.source
        self.volumes |= self.files.volumes_of([name])
        new = self.in_file(name, mode)
        if name not in self.services:
            self.services[name] = Service(definition, new, new, definition.replicas)
            self.promise.touched.add(name)
        service = self.services[name]
        require(service.spec.build == service.applied.build or new.build != service.applied.build)
        if (spec := service.merged(new)) != service.spec:
            self._change(name, spec, new)
        elif new != service.applied:
            service.applied, service.previous = new, None
        if definition.needs != service.definition.needs:
            require(not service.spec.bad)  # The model does not roll back dependencies.
            service.previous = None
        service.definition = definition
        return service

    def _bring_up_server(self, name: str, *, recreate: bool) -> bool:
        service = self.services[name]
        migrations = [need for need in self.waits_of(name) if need.condition is Condition.COMPLETED]
        self.promise.awaited |= {need.service for need in migrations if self.wanted(name)}
        if recreate:
            service.previous = None
            require(not service.stopped and not service.broken)
            self.promise.touched.add(name)
            self.promise.replaced.add(name)
        if any(self.services[need.service].spec.bad for need in migrations):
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
            service.fallback = (service.spec, service.applied_after_rollback(spec, applied))
        service.previous, service.spec, service.applied = previous, spec, applied
        service.finished = False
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
        service.power = Power.ON
        service.finished = True
        self.promise.runs[name] = range(int(certainly), 2)
        self.promise.may_start.add((name, str(service.spec)))

    def _require_needs(self, name: str) -> None:
        """Require that no dependency keeps a new task of the service waiting for good."""
        for need in self.services[name].awaited:
            other = self.services.get(need.service)
            if other is None:
                continue
            if need.condition is Condition.COMPLETED:
                require(other.finished or not need.required)
            elif name in self.promise.touched:
                require(other.stopped or not other.blocked)

    def _require_working(self, names: Iterable[str]) -> None:
        require(not any(self.services[name].broken and self.wanted(name) for name in names))
