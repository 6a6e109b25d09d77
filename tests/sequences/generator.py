"""Turns a seed into three projects and a sequence of steps. It runs nothing, so a seed always gives the same sequence.

Each seed uses only some kinds of step, so that these meet each other often. Steps that continue what the last ones
began are preferred: `up` after an edit, `start` after `stop`, a restore after a backup.
"""

from __future__ import annotations

from collections.abc import Callable
from copy import deepcopy
from dataclasses import dataclass, replace
from random import Random

from tests.sequences.actions import Action, Command, Shell, write
from tests.sequences.model import NO_CLUSTER, Project, Promise, Unspecified
from tests.sequences.projects import Definition, Files, Role, Variant
from tests.sequences.steps import User

Kind = Callable[[User], list[Action]]

MAIN, NESTED = "shop", "shop/e2e"
STEPS = 18
ALWAYS: dict[Kind, float] = {
    User.up: 1,
    User.edit: 3,
    User.edit_source: 3,
    User.down: 1.5,
    User.start: 0.5,
    User.up_with_default_files: 1,
}
SOMETIMES: dict[Kind, float] = {
    User.edit_services: 3,
    User.build: 1,
    User.stop: 2,
    User.restart: 2,
    User.scale: 2,
    User.run: 2,
    User.interrupted_run: 1.5,
    User.kill_task: 2,
}
NOT_IN_COMPOSE: dict[Kind, float] = {
    User.update: 3,
    User.interrupted_update: 3,
    User.interrupted_up: 2,
    User.failing_restart: 2,
    User.rollback: 10,
    User.kill_node: 1.5,
    User.backup: 6,
}
IN_OTHER_PROJECT: list[Kind] = [User.up, User.down, User.down, User.stop, User.restart, User.run]
EDITS = (User.edit, User.edit_source, User.edit_services, User.build)


@dataclass(frozen=True)
class Step:
    """One step of a sequence. `projects` is the model after the step, by directory."""

    kind: str
    directory: str
    actions: list[Action]
    projects: dict[str, Project]

    def __str__(self) -> str:
        return "\n".join(map(str, self.actions))


def generate(seed: int, variant: Variant, length: int = STEPS) -> list[Step]:
    random = Random(f"{variant.value} {seed}")
    all_files = _draw_projects(random, variant)
    sibling = all_files[-1].directory
    optional = SOMETIMES | ({} if variant is Variant.COMPARED else NOT_IN_COMPOSE)
    weights = ALWAYS | {kind: weight for kind, weight in optional.items() if random.random() < 0.5}
    bad_share, other_project_share = random.choice((0.0, 0.3, 0.5, 0.5)), random.choice((0.0, 0.1, 0.2))
    steps = [_write_files(all_files)]

    def attempt(kind: Kind, directory: str) -> bool:
        projects = {name: deepcopy(replace(project, promise=Promise())) for name, project in steps[-1].projects.items()}
        had_cluster = projects[directory].exists
        try:
            actions = kind(User(projects[directory], random, len(steps), bad_share if directory == MAIN else 0.0))
        except Unspecified:
            return False
        if directory == NESTED and not had_cluster and kind not in (User.up, User.run):
            actions = [_may_be_refused(action) for action in actions]
        steps.append(Step(kind.__name__, directory, actions, projects))
        return True

    attempt(User.plain_up, sibling)
    last: Kind = User.edit
    while len(steps) < length:
        if steps[-1].projects[MAIN].exists and random.random() < other_project_share:
            attempt(random.choice(IN_OTHER_PROJECT), random.choice((NESTED, NESTED, sibling)))
            continue
        biased = _biased(weights, steps[-1].projects[MAIN], last)
        [kind] = random.choices(list(biased), list(biased.values()))
        if attempt(kind, MAIN):
            last = kind
    if not steps[-1].projects[MAIN].running or last in EDITS:
        attempt(User.plain_up, MAIN)  # Only a program that starts shows whether its data is still there.
    return steps


def _biased(weights: dict[Kind, float], project: Project, last: Kind) -> dict[Kind, float]:
    weights = dict(weights)
    if not project.running:
        weights = {kind: weight if kind in (*EDITS, User.run) else weight / 8 for kind, weight in weights.items()}
        weights[User.up] = 8
    elif last in EDITS:
        weights[User.up] = 16
        weights[User.down] *= 4 if project.orphans() else 1
    if last in EDITS and User.interrupted_up in weights:
        weights[User.interrupted_up] = 16
    if project.running and any(service.stopped for service in project.services.values()):
        weights[User.start] = 8
    if project.running and any(service.replicas == 0 for service in project.services.values()):
        weights[User.scale] = 8
    if project.saved:
        weights |= {User.restore: 4, User.read_key: 0.5, User.backup: 0.5}
    return weights


def _may_be_refused(action: Action) -> Action:
    """Also allow "no cluster": in a nested project, a destructive command may refuse to act on the parent's cluster."""
    return replace(action, codes=action.codes | NO_CLUSTER) if isinstance(action, Command) else action


def _draw_projects(random: Random, variant: Variant) -> list[Files]:
    def chance(share: float) -> bool:
        return random.random() < share

    containers, compared = variant is not Variant.PROCESSES, variant is Variant.COMPARED
    compose = compared or chance(0.7 if containers else 0.5)
    main = Files(MAIN, containers, compose, managers=3 if chance(0.12) else 1, has_overrides=compose and chance(0.3))
    services = main.services
    services["db"] = Definition("db0", volume="data")
    if chance(0.5):
        services["migrate"] = Definition("migrate0", Role.MIGRATION, needs=("db",), secret=chance(0.5))
    services["web"] = Definition(
        "web0",
        replicas=random.choice((1, 1, 2)),
        needs=tuple(services) if "migrate" in services or chance(0.5) else (),
        built=containers and compose and chance(0.5),
        rolls_back=not compared and chance(0.65),
        starts_first=not compared and chance(0.3),
        grace_s=int(chance(0.2)),
    )
    if not compared and chance(0.4):
        services["report"] = Definition("report0", Role.JOB, secret=chance(0.5))
    if chance(0.4):
        services["worker"] = Definition("worker0", volume="files")
    # A second checkout has the same project name, which for Compose would make it the same project.
    sibling = "checkout/shop" if not compared and chance(0.4) else "blog"
    others = [
        Files(directory, containers, compared or chance(0.7), {"web": Definition("web0", volume="data")})
        for directory in (NESTED, sibling)
    ]
    return [main, *others]


def _write_files(all_files: list[Files]) -> Step:
    actions: list[Action] = [Shell(f"mkdir -p {' '.join(files.directory for files in all_files)}")]
    actions += [write(f"{files.directory}/{name}", text) for files in all_files for name, text in files.texts().items()]
    return Step("write_files", MAIN, actions, {files.directory: Project(deepcopy(files)) for files in all_files})
