"""What users do. Each step applies itself to the model, and returns the actions that perform it."""

from copy import deepcopy
from dataclasses import dataclass, replace
from signal import SIGINT, SIGTERM, Signals

from tests.system.sequences.actions import Action, Await, Command, PowerCut, Shell, write
from tests.system.sequences.model import FAILED, OK, Codes, Project, require
from tests.system.sequences.projects import OVERRIDE_FILE, PRODUCTION_FILE, PROFILE, SHARED_VOLUME, Definition, Need
from tests.system.sequences.state import Promise

WITH_PRODUCTION = ("-f", "compose.yaml", "-f", PRODUCTION_FILE)
WITH_OVERRIDE = ("-f", "compose.yaml", "-f", OVERRIDE_FILE)
INTERRUPTED = frozenset({130, 143, -SIGINT, -SIGTERM})
HOLD, RELEASE = Shell("touch shared/hold"), Shell("rm shared/hold")


@dataclass
class User:
    """A user in one project's directory. Each public method is a kind of step."""

    project: Project

    def edit(self, name: str, version: str) -> list[Action]:
        files = self.project.files
        require(name in files.services)
        old = files.services[name].version
        files.services[name] = replace(files.services[name], version=version)
        return [Shell(f"""sed -i 's/"{old}"/"{version}"/' {self._path(files.main_file)}  # {name}""")]

    def edit_source(self, version: str) -> list[Action]:
        files = self.project.files
        require(files.services["web"].built)
        files.source = version
        return [write(self._path("build"), files.source)]

    def add_worker(self, name: str, version: str, needs_data: bool = False) -> list[Action]:
        """All workers use one volume. With `needs_data`, this one depends on the database."""
        services = self.project.files.services
        require(name not in services)
        needs = tuple(Need(other) for other in services if needs_data and services[other].volume == "data")
        services[name] = Definition(version, volume=SHARED_VOLUME, needs=needs)
        return self._write_main_file()

    def drop(self, name: str) -> list[Action]:
        require(name in self.project.files.services)
        self.project.files = self.project.files.without(name)
        return self._write_main_file()

    def rename(self, old: str, new: str) -> list[Action]:
        files = self.project.files
        require(old in files.services and new not in files.services)
        files.rename(old, new)
        return [Shell(rf"sed -i 's/\b{old}\b/{new}/g' {self._path(files.main_file)}")]

    def up(self, *names: str, production: bool = False, profile: bool = False, **flags: bool) -> list[Action]:
        """`flags` are named after those of the command, such as `no_deps`."""
        project = self.project
        expected_output = OVERRIDE_FILE if project.production and not production else ""
        codes = project.up(names, production=production, profile=profile, **flags)
        options = ["--" + flag.replace("_", "-") for flag, is_set in flags.items() if is_set]
        words = (*_selection(production=production, profile=profile), "up", "-d", *options, *names)
        return [replace(self._command(codes, *words), expected_output=expected_output)]

    def up_with_default_files(self) -> list[Action]:
        require(self.project.production)
        return [self._command(self.project.up(default_files=True), *WITH_OVERRIDE, "up", "-d")]

    def interrupted_up(self, signal: Signals) -> list[Action]:
        """Signal `up` while a new version of `web` starts. The next `up` must finish the work."""
        project = self.project
        before = project.services.get("web")
        old = before and project.running and before.spec
        require(project.up() == OK and project.wanted("web") and project.services["web"].spec != old)
        project.repeat()
        held = Await(f"start {project.files.directory} web {project.services['web'].spec}")
        require(not any(need.service in project.promise.touched for need in project.files.services["web"].needs))
        interrupted = replace(self._command(INTERRUPTED, "up", "-d"), signal=(signal, held))
        return [HOLD, interrupted, RELEASE, self._command(OK, "up", "-d")]

    def build(self) -> list[Action]:
        require(self.project.files.services["web"].built)
        self.project.image = self.project.files.source
        return [self._command(OK, "build")]

    def down(self, volumes: bool = False) -> list[Action]:
        words = (*_selection(production=bool(self.project.production)), "down", "-v") if volumes else ("down",)
        return [self._command(self.project.down(volumes=volumes), *words)]

    def stop(self, *names: str) -> list[Action]:
        return [self._command(self.project.stop(names), "stop", *names)]

    def start(self, *names: str, profile: bool = False) -> list[Action]:
        codes = self.project.start(names, profile=profile)
        return [self._command(codes, *_selection(profile=profile), "start", *names)]

    def restart(self, *names: str, profile: bool = False) -> list[Action]:
        codes = self.project.restart(names, profile=profile)
        return [self._command(codes, *_selection(profile=profile), "restart", *names)]

    def failing_restart(self) -> list[Action]:
        require(self.project.running)
        codes = self.project.restart(("web",), fails_once=True)
        return [write("shared/fail-once", "yes"), self._command(codes, "restart", "web")]

    def scale(self, replicas: int) -> list[Action]:
        return [self._command(self.project.scale("web", replicas), "scale", f"web={replicas}")]

    def update(self, version: str) -> list[Action]:
        codes = self.project.update("web", version)
        detach = () if self.project.wanted("web") else ("-d",)
        return [self._command(codes, "service", "update", *detach, "--env-add", f"VERSION={version}", "web")]

    def interrupted_update(self, version: str, by: str) -> list[Action]:
        """Stop the tasks of `web` before the update has a result: `by` stop, scale, down or a node's name."""
        project = self.project
        require(project.wanted("web") and not project.services["web"].broken)
        codes = project.update("web", version, judged=False)
        update = self._command(codes, "service", "update", "-d", "--env-add", f"VERSION={version}", "web")
        held = Await(f"start {project.files.directory} web {project.services['web'].spec}")
        match by:
            case "stop":
                interruption = self._command(project.stop(("web",)), "stop", "web")
            case "scale":
                interruption = self._command(project.scale("web", 0), "scale", "web=0")
            case "down":
                interruption = self._command(project.down(), "down")
            case node:
                kill, start = self.kill_node(node)
                return [HOLD, update, held, kill, RELEASE, start]
        return [HOLD, update, held, interruption, RELEASE]

    def rollback(self) -> list[Action]:
        return [self._command(self.project.rollback("web"), "service", "rollback", "web")]

    def run(self, name: str, code: int = 0, production: bool = False) -> list[Action]:
        if self.project.refuses_plain_run() and not production:
            require(name in self.project.files.services)
            return [replace(self._command(FAILED, "run", name, "true"), expected_output=PRODUCTION_FILE)]
        return [self._run(frozenset({code}), name, "once", str(code), production=production)]

    def interrupted_run(self, name: str, signal: Signals) -> list[Action]:
        """Signal `run`. The program's signal handler exits with 7."""
        waiting = Await(f"waiting {self.project.files.directory} {name}")
        return [replace(self._run(frozenset({7}), name, "wait"), signal=(signal, waiting))]

    def kill_task(self, name: str) -> list[Action]:
        require(self.project.wanted(name))
        return [self._command(self.project.crash([name]), "kill", name)]

    def kill_node(self, node: str) -> list[Action]:
        project = self.project
        require(project.running)
        project.crash(name for name in project.services if project.wanted(name))
        return [self._command(OK, "kill", node), self._command(OK, "start", node)]

    def power_cut(self) -> list[Action]:
        require(self.project.running and not self.project.files.containers)  # Containers would outlive the kill.
        self.project.power_cut()
        return [PowerCut(self.project.files.directory)]

    def power_cut_during(self, verb: str, delay_s: float) -> list[Action]:
        """Cut the power during `up`, `down` or `restart`. One `up` must bring the project back."""
        project = self.project
        require(not project.has_stopped_services())  # The command may or may not have ended their stop.
        [command] = getattr(self, verb)()
        require(command.codes == OK)
        return self._cut_and_up(command, delay_s)

    def power_cut_during_change(self, verb: str, argument: str | int, delay_s: float) -> list[Action]:
        """Cut the power during `stop`, `scale` or `update`. Its write may be lost, so it is repeated after `up`."""
        project = self.project
        require(project.is_settled())
        [command] = getattr(User(deepcopy(project)), verb)(argument)
        require(command.codes == OK)
        return [*self._cut_and_up(command, delay_s), *getattr(self, verb)(argument)]

    def _cut_and_up(self, command: Command, delay_s: float) -> list[Action]:
        project = self.project
        require(not any(service.broken for service in project.services.values()))
        project.power_cut()
        require(project.up() == OK)
        project.repeat()
        return [PowerCut(command.directory, command.words, delay_s), self._command(OK, "up", "-d")]

    def backup(self, value: str, with_secrets: bool = False) -> list[Action]:
        project = self.project
        require(project.is_settled())
        project.key = value
        project.saved = deepcopy(replace(project, saved=None, promise=Promise()))
        options = ["--with-secrets"] if with_secrets else []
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
        actions: list[Action] = self.down(volumes=True)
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

    def _run(self, codes: Codes, name: str, *arguments: str, production: bool = False) -> Command:
        require(production or not self.project.refuses_plain_run())
        files = _selection(production=production)
        self.project.run(name, production=production)
        return self._command(codes, *files, "run", "--rm", "-T", name, *self.project.files.program, *arguments)

    def _command(self, codes: Codes, *words: str) -> Command:
        return Command(self.project.files.directory, words, codes)

    def _path(self, name: str) -> str:
        return f"{self.project.files.directory}/{name}"

    def _write_main_file(self) -> list[Action]:
        return [write(self._path(self.project.files.main_file), self.project.files.main_text())]


def _selection(*, production: bool = False, profile: bool = False) -> list[str]:
    """Return the options that stand before a command."""
    words: list[str] = []
    if production:
        words += WITH_PRODUCTION
    if profile:
        words += ["--profile", PROFILE]
    return words
