"""Seeded histories of a project's directory, played with both swarmtui and Docker Compose on one engine.

Each history fills every kind of volume, changes the directory or the file, writes again and ends with `down -v`.
swarmtui must keep all data that Compose keeps, and must not reach data that Compose keeps apart.
"""

import random
import subprocess
from dataclasses import dataclass
from pathlib import Path

import pytest

from tests.support.deleting import delete_while_in_use
from tests.support.forked import forks
from tests.support.real_engine.container_engine import IMAGE, OwnEngine
from tests.system.cluster.real_cluster import RealCluster, ended
from tests.system.compose.runner import COMMAND_LIMIT_S, Project, why_no_compose

pytestmark = [pytest.mark.cluster, pytest.mark.skipif(bool(why_no_compose()), reason=why_no_compose())]

HISTORIES = (
    *("same", "renamed", "moved to another disk", "copied", "copied, original renamed", "copied, original moved"),
    *("linked directory", "linked file", "nested", "included", "cleaned", "cloned again", "second checkout"),
)
SLOW_SEEDS = len(HISTORIES)  # the other seeds are in the soak tier
NAMINGS = ("directory", "option", "variable", "file")
EDITS = ("none", "none", "external", "external in an override", "service removed")
MOUNTS = {"db": ("data", "fixed", "bind"), "search": ("index",)}


@dataclass(frozen=True)
class Case:
    history: str
    first_naming: str
    second_naming: str
    second_name: str
    edit: str
    has_profile: bool
    has_file_option: bool
    is_filled_by_compose: bool

    @classmethod
    def of(cls, seed: int) -> Case:
        draw = random.Random(seed)
        return cls(
            history=HISTORIES[seed % len(HISTORIES)],
            first_naming=(naming := draw.choice(NAMINGS)),
            second_naming=draw.choice((naming, naming, *NAMINGS)),
            second_name=draw.choice(("first", "first", "second")),
            edit=draw.choice(EDITS),
            has_profile=draw.random() < 0.3,
            has_file_option=draw.random() < 0.3,
            is_filled_by_compose=draw.random() < 0.2,
        )


class World:
    """One tool's copy of the history. Everything that it creates in the engine starts with `prefix`."""

    def __init__(self, root: Path, prefix: str, engine: OwnEngine, case: Case, *, is_compose: bool) -> None:
        self.root, self.prefix, self.engine, self.case, self.is_compose = (
            root / prefix,
            prefix,
            engine,
            case,
            is_compose,
        )
        self.project = Project(root, engine)
        self.home = self.root / f"{prefix}shop"
        self.first_name = self.home.name if case.first_naming == "directory" else f"{prefix}first"

    def write_file(self, directory: Path, *, data: str = "{}", has_search: bool = True, more: str = "") -> None:
        box = f"image: '{IMAGE}', network_mode: none"
        search = f"search: {{{box}, profiles: [search], volumes: [index:/index]}}" if has_search else ""
        directory.mkdir(parents=True, exist_ok=True)
        (directory / "compose.yaml").write_text(
            f"{more}\n"
            f"services: {{db: {{{box}, volumes: [data:/data, fixed:/fixed, ./bind:/bind]}}, {search}}}\n"
            f"volumes: {{data: {data}, index: {{}}, fixed: {{name: {self.prefix}fixed}}}}\n"
        )

    def run(self, directory: Path, naming: str, name: str, *words: str, with_compose: bool = False) -> tuple[int, str]:
        file = directory / "compose.yaml"
        lines = [line for line in file.read_text().splitlines() if not line.startswith("name:")]
        file.write_text("\n".join([*lines, *["name: ${NAME}"] * (naming == "file")]))
        variable = {"variable": "COMPOSE_PROJECT_NAME", "file": "NAME"}.get(naming, "UNUSED")
        environment = {**self.project.environment, variable: name, "PWD": str(directory)}
        words = (*(("-p", name) if naming == "option" else ()), *words)
        if self.is_compose or with_compose:
            done = subprocess.run(
                ["docker-compose", *words],
                cwd=directory,
                env=environment,
                stdin=subprocess.DEVNULL,
                capture_output=True,
                text=True,
                timeout=COMMAND_LIMIT_S,
                check=False,
            )
            assert done.returncode == 0 or "external volume" in done.stderr, done.stderr
        else:
            done = forks().run(words, directory, environment, COMMAND_LIMIT_S)
        assert "internal error" not in done.stderr, done.stderr
        return done.returncode, done.stdout

    def fill(self) -> None:
        self.write_file(self.home)
        if self.case.history == "included":
            (mail := self.home / f"{self.prefix}mail").mkdir()
            (mail / "compose.yaml").write_text(f"services: {{mail: {{image: '{IMAGE}'}}}}")
            self.write_file(self.home, more=f"include: [{mail.name}/compose.yaml]")
        for service, mounts in MOUNTS.items():
            words = ("run", "--rm", service, "touch", *(f"/{mount}/first-{mount}" for mount in mounts))
            by_compose = self.case.is_filled_by_compose
            assert self.run(self.home, self.case.first_naming, self.first_name, *words, with_compose=by_compose)[0] == 0

    def edit(self) -> None:
        external = f"{{external: true, name: {self.first_name}_data}}"
        if self.case.edit == "external in an override":
            (self.home / "compose.override.yaml").write_text(f"volumes: {{data: {external}}}")
        elif self.case.edit != "none" and self.case.history != "included":
            is_external = self.case.edit == "external"
            self.write_file(self.home, data=external if is_external else "{}", has_search=is_external)

    def live_history(self) -> Path:
        """Change the directories, and return the one in which the next commands run."""
        home, other = self.home, self.root / f"{self.prefix}other"
        match self.case.history:
            case "renamed":
                return home.rename(other)
            case "moved to another disk" | "copied" | "copied, original renamed" | "copied, original moved":
                subprocess.run(["cp", "-a", home, other], check=True)
                (archive := self.root / "archive").mkdir()
                if self.case.history == "moved to another disk":
                    delete_while_in_use(home)
                elif self.case.history != "copied":
                    home.rename((archive if "moved" in self.case.history else self.root) / f"{self.prefix}old")
                return other
            case "linked directory":
                other.symlink_to(home)
                return other
            case "linked file":
                other.mkdir()
                (other / "compose.yaml").symlink_to(home / "compose.yaml")
                return other
            case "included":
                return home / f"{self.prefix}mail"
            case "cleaned":
                delete_while_in_use(home / ".swarmtui")
            case "nested" | "second checkout" | "cloned again":
                places = {"nested": home / other.name, "second checkout": self.root / "b" / home.name}
                if self.case.history == "cloned again":
                    (home / "bind").rename(self.root / "saved")
                    delete_while_in_use(home)
                self.write_file(directory := places.get(self.case.history, home))
                return directory
        return home

    def play(self) -> tuple[set[str], set[str]]:
        """Return the first data that the second `run` saw, and that which is left after `down -v`."""
        case = self.case
        self.fill()
        self.edit()
        directory = self.live_history()
        naming, name = case.second_naming, self.first_name if case.second_name == "first" else f"{self.prefix}second"
        # The one intended difference: without a name, swarmtui means the directory's cluster, whatever it is called.
        has_same_cluster = case.history in ("same", "renamed", "moved to another disk", "linked directory")
        follows = has_same_cluster or (case.history == "cleaned" and case.first_naming == "directory")
        if self.is_compose and naming == "directory" and follows and not case.is_filled_by_compose:
            naming, name = "variable", self.first_name
        options = ("--profile", "search") * case.has_profile + ("-f", "compose.yaml") * case.has_file_option
        seen = ""
        if case.history != "included":  # there, `run` acts on the parent's project, as the manual says
            _, seen = self.run(directory, naming, name, *options, "run", "--rm", "db", "ls", "/data", "/fixed", "/bind")
        self.run(directory, naming, name, *options, "down", "-v")
        volumes = (self.engine.directory / "data/volumes").glob(f"{self.prefix}*")
        left = {path.name for place in (self.root, *volumes) for path in place.rglob("first-*")}
        return {word for word in seen.split() if word.startswith("first-")}, left


def compare(tmp_path: Path, engine: OwnEngine, case: Case, name: str) -> tuple[set[str], set[str]]:
    """Check the two promises, and return the data that swarmtui and Compose left."""
    compose_saw, compose_left = World(tmp_path, f"c{name}x", engine, case, is_compose=True).play()
    try:
        saw, left = World(tmp_path, f"s{name}x", engine, case, is_compose=False).play()
    finally:
        for cluster in tmp_path.rglob(".swarmtui/host.json"):
            ended(RealCluster(cluster.parents[1]))
    assert left >= compose_left, case
    assert saw <= compose_saw, case
    return left, compose_left


@pytest.mark.slow
@pytest.mark.parametrize("history", ["same", "cleaned"])
def test_swarmtui_and_compose_both_delete_an_ordinary_project_volume(
    tmp_path: Path, engine: OwnEngine, history: str
) -> None:
    case = Case(history, "directory", "directory", "first", "none", False, False, False)
    left, compose_left = compare(tmp_path, engine, case, history)
    assert compose_left == {"first-index", "first-bind"}
    assert left == {"first-index", "first-bind", "first-fixed"}


@pytest.mark.parametrize(
    "seed",
    [pytest.param(seed, marks=pytest.mark.slow if seed < SLOW_SEEDS else pytest.mark.soak) for seed in range(130)],
)
def test_swarmtui_keeps_what_compose_keeps_and_separates_what_it_separates(
    tmp_path: Path, engine: OwnEngine, seed: int
) -> None:
    compare(tmp_path, engine, Case.of(seed), str(seed))
