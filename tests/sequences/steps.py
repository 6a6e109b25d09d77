"""What users do. Each step draws its arguments, applies itself to the model, and returns the actions that perform
it.
"""

from __future__ import annotations

from copy import deepcopy
from dataclasses import dataclass, replace
from random import Random
from signal import SIGINT, SIGTERM

from tests.sequences.actions import Action, Await, Command, Shell, write
from tests.sequences.model import FAILED, OK, Codes, Project, Promise, require
from tests.sequences.projects import OVERRIDE_FILE, PRODUCTION_FILE, Definition, Role

WORKERS = ("worker", "mailer", "indexer")
FALLIBLE = ("web", "migrate")  # the services that get bad versions
WITH_PRODUCTION = ("-f", "compose.yaml", "-f", PRODUCTION_FILE)
WITH_OVERRIDE = ("-f", "compose.yaml", "-f", OVERRIDE_FILE)
INTERRUPTED = frozenset({130, 143, -SIGINT, -SIGTERM})
HOLD, RELEASE = Shell("touch shared/hold"), Shell("rm shared/hold")


@dataclass
class User:
    """A user in one project's directory. Each public method is a kind of step."""

    project: Project
    random: Random
    number: int  # the step's number, which makes new versions unique
    bad_share: float

    def edit(self) -> list[Action]:
        files = self.project.files
        name = self._pick([*files.services, *(name for name in FALLIBLE * 2 if name in files.services)])
        definition = files.services[name]
        old, definition.version = definition.version, self._version(name)
        return [Shell(f"""sed -i 's/"{old}"/"{definition.version}"/' {self._path(files.main_file)}  # {name}""")]

    def edit_source(self) -> list[Action]:
        files = self.project.files
        require(files.services["web"].built)
        files.source = self._version("web", "b")
        return [write(self._path("build"), files.source)]

    def edit_services(self) -> list[Action]:
        """Add, rename or drop a worker. All workers use one volume."""
        services = self.project.files.services
        name = self.random.choice([name for name in WORKERS if name in services] * 2 + list(WORKERS))
        if not services.pop(name, None) or self._chance(0.5):
            name = self._pick([other for other in WORKERS if other not in services])
            services[name] = Definition(self._version(name), volume="files")
        return [write(self._path(self.project.files.main_file), self.project.files.main_text())]

    def up(self) -> list[Action]:
        project = self.project
        names = self._some(0.15)
        production = project.files.has_overrides and self._chance(0.25 if project.exists else 0.6)
        options = {
            "--build": project.files.services["web"].built and self._chance(0.7),
            "--force-recreate": self._chance(0.08),
            "--remove-orphans": bool(project.orphans()) and self._chance(0.25),
        }
        expected_output = OVERRIDE_FILE if project.production and not production and not project.running else ""
        build, recreate, remove_orphans = options.values()
        codes = project.up(names, production=production, build=build, recreate=recreate, remove_orphans=remove_orphans)
        words = (*(WITH_PRODUCTION if production else ()), "up", "-d", *filter(options.get, options), *names)
        return [replace(self._command(codes, *words), expected_output=expected_output)]

    def plain_up(self) -> list[Action]:
        return [self._command(self.project.up(), "up", "-d")]

    def up_with_default_files(self) -> list[Action]:
        require(self.project.production)
        self.project.use_default_files()
        return [self._command(self.project.up(), *WITH_OVERRIDE, "up", "-d")]

    def interrupted_up(self) -> list[Action]:
        """Signal `up` while a new version of `web` starts. The next `up` must finish the work."""
        project = self.project
        before = project.services.get("web")
        old = before and project.running and before.spec
        require(project.up() == OK and project.wanted("web") and project.services["web"].spec != old)
        project.promise.runs = dict.fromkeys(project.promise.runs, range(1, 3))
        held = Await(f"start {project.files.directory} web {project.services['web'].spec}")
        require(not any(name in project.promise.touched for name in project.files.services["web"].needs))
        signal = (self.random.choice((SIGINT, SIGTERM)), held)
        interrupted = replace(self._command(INTERRUPTED, "up", "-d"), signal=signal)
        return [HOLD, interrupted, RELEASE, self._command(OK, "up", "-d")]

    def build(self) -> list[Action]:
        require(self.project.files.services["web"].built)
        self.project.image = self.project.files.source
        return [self._command(OK, "build")]

    def down(self) -> list[Action]:
        volumes = self._chance(0.3)
        return [self._command(self.project.down(volumes=volumes), "down", *(["-v"] if volumes else []))]

    def stop(self) -> list[Action]:
        names = self._some(0.7)
        return [self._command(self.project.stop(names), "stop", *names)]

    def start(self) -> list[Action]:
        stopped = [name for name, service in self.project.services.items() if service.stopped]
        names = (self.random.choice(stopped),) if stopped and self._chance(0.6) else self._some(0.3)
        return [self._command(self.project.start(names), "start", *names)]

    def restart(self) -> list[Action]:
        names = self._some(0.8)
        return [self._command(self.project.restart(names), "restart", *names)]

    def failing_restart(self) -> list[Action]:
        require(self.project.running)
        codes = self.project.restart(("web",), fails_once=True)
        return [write("shared/fail-once", "yes"), self._command(codes, "restart", "web")]

    def scale(self) -> list[Action]:
        replicas = self.random.choice((0, 1, 1, 2, 3))
        return [self._command(self.project.scale("web", replicas), "scale", f"web={replicas}")]

    def update(self) -> list[Action]:
        version = self._version("web")
        codes = self.project.update("web", version)
        detach = () if self.project.wanted("web") else ("-d",)
        return [self._command(codes, "service", "update", *detach, "--env-add", f"VERSION={version}", "web")]

    def interrupted_update(self) -> list[Action]:
        """Stop the tasks of `web` before the update has a result."""
        project, version = self.project, self._version("web")
        require(project.wanted("web") and not project.services["web"].broken)
        codes = project.update("web", version, judged=False)
        update = self._command(codes, "service", "update", "-d", "--env-add", f"VERSION={version}", "web")
        held = Await(f"start {project.files.directory} web {project.services['web'].spec}")
        match self.random.choice(("stop", "scale", "down", "node")):
            case "stop":
                interruption = self._command(project.stop(("web",)), "stop", "web")
            case "scale":
                interruption = self._command(project.scale("web", 0), "scale", "web=0")
            case "node":
                kill, start = self.kill_node()
                return [HOLD, update, held, kill, RELEASE, start]
            case _:
                interruption = self._command(project.down(), "down")
        return [HOLD, update, held, interruption, RELEASE]

    def rollback(self) -> list[Action]:
        return [self._command(self.project.rollback("web"), "service", "rollback", "web")]

    def run(self) -> list[Action]:
        name, code = self._server(), self.random.choice((0, 0, 3))
        return [self._run(frozenset({code}), name, "once", str(code))]

    def interrupted_run(self) -> list[Action]:
        """Signal `run`. The program's signal handler exits with 7."""
        name = self._server()
        waiting = Await(f"waiting {self.project.files.directory} {name}")
        return [
            replace(self._run(frozenset({7}), name, "wait"), signal=(self.random.choice((SIGINT, SIGTERM)), waiting))
        ]

    def kill_task(self) -> list[Action]:
        name = self._pick([name for name in self.project.services if self.project.wanted(name)])
        return [self._command(self.project.crash([name]), "kill", name)]

    def kill_node(self) -> list[Action]:
        project = self.project
        require(project.running)
        project.crash(name for name in project.services if project.wanted(name))
        node = f"n{self.random.randint(1, project.files.managers)}"
        return [self._command(OK, "kill", node), self._command(OK, "start", node)]

    def backup(self) -> list[Action]:
        project = self.project
        require(project.is_settled())
        project.key = f"value{self.number}"
        project.saved = deepcopy(replace(project, saved=None, promise=Promise()))
        options = ["--with-secrets"] if self._chance(0.25) else []
        return [
            self._command(OK, "kv", "put", "key", project.key),
            self._command(OK, "raft", "snapshot", "save", "--force", *options, "backup.swarm"),
        ]

    def restore(self) -> list[Action]:
        """Go back to the files and the cluster of the backup."""
        project = self.project
        require(project.saved)
        assert project.saved
        saved = deepcopy(project.saved)
        actions: list[Action] = [self._command(project.down(volumes=True), "down", "-v")]
        if saved.files != project.files:
            project.files = saved.files
            actions += [write(self._path(name), text) for name, text in saved.files.texts().items()]
        project.promise.replaced |= set(saved.servers())
        return [
            *actions,
            self._command(project.restore(saved), "up", "-d", "--restore", "backup.swarm"),
            *self.read_key(),
        ]

    def read_key(self) -> list[Action]:
        require(self.project.running and self.project.saved)
        key = self.project.key
        return [replace(self._command(OK if key else FAILED, "kv", "get", "key"), expected_output=key or "")]

    def _run(self, codes: Codes, name: str, *arguments: str) -> Command:
        files = WITH_PRODUCTION if self.project.files.has_overrides and self._chance(0.3) else ()
        self.project.run(name, production=bool(files))
        return self._command(codes, *files, "run", "--rm", "-T", name, *self.project.files.program, *arguments)

    def _command(self, codes: Codes, *words: str) -> Command:
        return Command(self.project.files.directory, words, codes)

    def _path(self, name: str) -> str:
        return f"{self.project.files.directory}/{name}"

    def _version(self, name: str, prefix: str = "v") -> str:
        bad = name in FALLIBLE and self._chance(self.bad_share)
        return f"{'bad' if bad else prefix}{self.number}"

    def _server(self) -> str:
        services = self.project.files.services
        return self._pick(["web", *(name for name in services if services[name].role is Role.SERVER)])

    def _some(self, share: float) -> tuple[str, ...]:
        """Return one server with probability `share`, and otherwise no name, which means all services."""
        return (self._server(),) if self._chance(share) else ()

    def _pick(self, names: list[str]) -> str:
        require(names)
        return self.random.choice(names)

    def _chance(self, share: float) -> bool:
        return self.random.random() < share
