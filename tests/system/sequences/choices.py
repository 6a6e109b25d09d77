"""Draws the arguments of each kind of step."""

from dataclasses import dataclass
from random import Random
from signal import SIGINT, SIGTERM

from tests.system.sequences.model import Project, require
from tests.system.sequences.projects import Role, Variant
from tests.system.sequences.sequence import Move, move
from tests.system.sequences.state import Power
from tests.system.sequences.steps import User

WORKERS = ("worker", "mailer", "indexer")
FALLIBLE = ("web", "migrate")  # the services that get bad versions
NEW_NAMES = {"db": "store", "store": "db", "seed": "fill", "fill": "seed", "report": "digest", "digest": "report"}
SIGNALS = (SIGINT, SIGTERM)
CUT_WITHIN_S = (0.05, 0.3, 2.0)  # a command writes early, and then waits


@dataclass
class Chooser:
    """Each public method returns a random move in one project, or raises Unspecified."""

    project: Project
    variant: Variant
    random: Random
    number: int  # the step's number, which makes new versions unique
    bad_share: float

    def edit(self) -> Move:
        services = self.project.files.services
        name = self._pick([*services, *(name for name in FALLIBLE * 2 if name in services)])
        return move(User.edit, name, self._version(name))

    def edit_source(self) -> Move:
        return move(User.edit_source, self._version("web", "b"))

    def edit_workers(self) -> Move:
        name, other = self.random.sample(WORKERS, 2)
        if name not in self.project.files.services:
            return move(User.add_worker, name, self._version(name), needs_data=self._unless_compared(0.5))
        if self._chance(0.5):
            return move(User.rename, name, other)
        return move(User.drop, name)

    def rename(self) -> Move:
        name = self._pick([name for name in self.project.files.services if name in NEW_NAMES])
        return move(User.rename, name, NEW_NAMES[name])

    def up(self) -> Move:
        project = self.project
        names = self._some(0.4)
        return move(
            User.up,
            *names,
            production=self._production(0.25 if project.exists else 0.6, is_required=bool(project.production)),
            profile=self._profile(),
            build=project.files.services["web"].built and self._chance(0.7),
            force_recreate=self._chance(0.12),
            remove_orphans=bool(project.orphans()) and self._chance(0.4),
            no_deps=bool(names) and self._unless_compared(0.4),
        )

    def up_with_default_files(self) -> Move:
        return move(User.up_with_default_files)

    def interrupted_up(self) -> Move:
        return move(User.interrupted_up, self.random.choice(SIGNALS))

    def build(self) -> Move:
        return move(User.build)

    def down(self) -> Move:
        return move(User.down, volumes=self._chance(0.25))

    def stop(self) -> Move:
        return move(User.stop, *self._some(0.6))

    def start(self) -> Move:
        stopped = [name for name, service in self.project.services.items() if service.stopped]
        if self.variant is Variant.COMPARED:  # Compose's `down` removes a service, so that `start` cannot find it.
            require(all(service.power is not Power.LEFT_OUT for service in self.project.services.values()))
        if stopped and self._chance(0.5):
            return move(User.start, self._pick(stopped))
        return move(User.start, *self._some(0.3), profile=self._profile())

    def restart(self) -> Move:
        if self.variant is Variant.COMPARED:  # Compose's `restart` starts no dependencies.
            require(not any(service.stopped for service in self.project.services.values()))
        return move(User.restart, *self._some(0.7), profile=self._profile())

    def failing_restart(self) -> Move:
        return move(User.failing_restart)

    def scale(self) -> Move:
        return move(User.scale, self.random.choice((0, 1, 1, 2, 3)))

    def update(self) -> Move:
        return move(User.update, self._version("web"))

    def interrupted_update(self) -> Move:
        return move(User.interrupted_update, self._version("web"), self._pick(["stop", "scale", "down", self._node()]))

    def rollback(self) -> Move:
        return move(User.rollback)

    def run(self) -> Move:
        production = self._production(0.3, is_required=self.project.refuses_plain_run())
        return move(User.run, self._server(), self.random.choice((0, 0, 3)), production=production)

    def interrupted_run(self) -> Move:
        return move(User.interrupted_run, self._server(), self.random.choice(SIGNALS))

    def kill_task(self) -> Move:
        return move(User.kill_task, self._pick(["web", *self.project.servers()]))

    def kill_node(self) -> Move:
        return move(User.kill_node, self._node())

    def power_cut(self) -> Move:
        return move(User.power_cut)

    def power_cut_during(self) -> Move:
        delay_s = round(self.random.uniform(0, self.random.choice(CUT_WITHIN_S)), 4)
        changes = {"stop": "web", "scale": self.random.randint(1, 3), "update": self._version("web")}
        verb = self._pick(["up", "up", "down", "restart", *changes])
        if verb in changes:
            return move(User.power_cut_during_change, verb, changes[verb], delay_s)
        return move(User.power_cut_during, verb, delay_s)

    def backup(self) -> Move:
        return move(User.backup, f"value{self.number}", with_secrets=self._chance(0.25))

    def restore(self) -> Move:
        return move(User.restore)

    def read_key(self) -> Move:
        return move(User.read_key)

    def _version(self, name: str, prefix: str = "v") -> str:
        bad = name in FALLIBLE and self._chance(self.bad_share)
        return f"{'bad' if bad else prefix}{self.number}"

    def _node(self) -> str:
        return f"n{self.random.randint(1, self.project.files.managers)}"

    def _production(self, share: float, *, is_required: bool) -> bool:
        """Whether to name the production file. Where it is required, Compose would read other files without it."""
        if is_required:
            return not self._unless_compared(0.2)
        return self.project.files.has_overrides and self._chance(share)

    def _profile(self) -> bool:
        return any(service.in_profile for service in self.project.files.services.values()) and self._chance(0.35)

    def _server(self) -> str:
        services = self.project.files.services
        return self._pick(["web", *(name for name in services if services[name].role is Role.SERVER)])

    def _some(self, share: float) -> tuple[str, ...]:
        """Return one service with probability `share`, and otherwise no name, which means all services."""
        if not self._chance(share):
            return ()
        if self._unless_compared(0.4):
            return (self._pick(list(self.project.files.services)),)
        return (self._server(),)

    def _pick(self, names: list[str]) -> str:
        require(names)
        return self.random.choice(names)

    def _unless_compared(self, share: float) -> bool:
        return self.variant is not Variant.COMPARED and self._chance(share)

    def _chance(self, share: float) -> bool:
        return self.random.random() < share
