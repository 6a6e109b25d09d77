"""Turns a seed into three projects and a sequence of steps. It runs nothing, so a seed always gives the same sequence.

Each seed uses only some kinds of step, so that these meet each other often. Steps that continue what the last ones
began are preferred: `up` after an edit, `start` after `stop`, a restore after a backup.
"""

from collections.abc import Callable
from contextlib import suppress
from dataclasses import replace
from random import Random

from tests.system.sequences.actions import Kill
from tests.system.sequences.choices import Chooser
from tests.system.sequences.model import Project, Unspecified
from tests.system.sequences.projects import SHARED_VOLUME, Condition, Definition, Files, Need, Role, Variant
from tests.system.sequences.sequence import MAIN, NESTED, Move, Step, first_step, move, next_step
from tests.system.sequences.state import Power
from tests.system.sequences.steps import User

Kind = Callable[[Chooser], Move]

STEPS = 18
VIRTUAL_STEPS = 40
ALWAYS: dict[Kind, float] = {
    Chooser.up: 1,
    Chooser.edit: 3,
    Chooser.edit_source: 3,
    Chooser.down: 1.5,
    Chooser.start: 0.5,
    Chooser.up_with_default_files: 1,
}
SOMETIMES: dict[Kind, float] = {
    Chooser.edit_workers: 3,
    Chooser.build: 1,
    Chooser.stop: 4,
    Chooser.restart: 2,
    Chooser.scale: 2,
    Chooser.run: 2,
    Chooser.interrupted_run: 1.5,
    Chooser.kill_task: 2,
}
NOT_IN_COMPOSE: dict[Kind, float] = {
    Chooser.update: 3,
    Chooser.interrupted_update: 3,
    Chooser.interrupted_up: 2,
    Chooser.failing_restart: 2,
    Chooser.rollback: 10,
    Chooser.kill_node: 1.5,
    Chooser.power_cut: 1.5,
    Chooser.power_cut_during: 4,
    Chooser.backup: 6,
    Chooser.rename: 2,
}
STARTS_AND_STOPS: dict[Kind, float] = {
    Chooser.up: 3,
    Chooser.down: 1,
    Chooser.stop: 6,
    Chooser.start: 2,
    Chooser.restart: 2,
    Chooser.edit: 2,
    Chooser.edit_workers: 1,
    Chooser.rename: 1.5,
    Chooser.run: 1,
    Chooser.kill_task: 1,
    Chooser.kill_node: 0.5,
    Chooser.power_cut: 1,
    Chooser.power_cut_during: 4,
}
IN_OTHER_PROJECT: list[Kind] = [Chooser.up, Chooser.down, Chooser.down, Chooser.stop, Chooser.restart, Chooser.run]
EDITS = (Chooser.edit, Chooser.edit_source, Chooser.edit_workers, Chooser.rename, Chooser.build)
REPEATABLE = (Chooser.up, Chooser.down, Chooser.stop, Chooser.start, Chooser.restart, Chooser.scale, Chooser.update)


def generate(seed: int, variant: Variant) -> list[Step]:
    random = Random(f"{variant.value} {seed}")
    all_files = _draw_projects(random, variant)
    sibling = all_files[-1].directory
    weights = _draw_weights(random, variant)
    bad_share = random.choice((0.0, 0.0, 0.3, 0.5))
    other_project_share = random.choice((0.0, 0.1, 0.2))
    length = STEPS
    kill_share = 0.0
    if variant is Variant.VIRTUAL:
        length = VIRTUAL_STEPS
        other_project_share = random.choice((0.0, 0.0, 0.0, 0.15))  # An idle cluster costs CPU time too.
        kill_share = random.choice((0.0, 0.3, 0.6))
    steps = [first_step(all_files)]

    def attempt(kind: Kind, directory: str) -> bool:
        own_bad_share = bad_share if directory == MAIN else 0.0
        chooser = Chooser(steps[-1].projects[directory], variant, random, len(steps), own_bad_share)
        with suppress(Unspecified):
            chosen = replace(kind(chooser), directory=directory)
            if kind in REPEATABLE and random.random() < kill_share:
                chosen = replace(chosen, kill=_draw_kill(random))
            steps.append(next_step(steps[-1], chosen))
            return True
        return False

    if other_project_share or variant is not Variant.VIRTUAL:
        attempt(_plain_up, sibling)
    last: Kind = Chooser.edit
    while len(steps) < length:
        if steps[-1].projects[MAIN].exists and random.random() < other_project_share:
            attempt(random.choice(IN_OTHER_PROJECT), random.choice((NESTED, NESTED, sibling)))
            continue
        biased = _biased(weights, steps[-1].projects[MAIN], last)
        [kind] = random.choices(list(biased), list(biased.values()))
        if attempt(kind, MAIN):
            last = kind
    if not steps[-1].projects[MAIN].running or last in EDITS:
        attempt(_plain_up, MAIN)  # Only a program that starts shows whether its data is still there.
    return steps


def _plain_up(_: Chooser) -> Move:
    return move(User.up)


def _draw_weights(random: Random, variant: Variant) -> dict[Kind, float]:
    if variant is Variant.VIRTUAL and random.random() < 0.5:
        return STARTS_AND_STOPS
    optional = dict(SOMETIMES)
    if variant is not Variant.COMPARED:
        optional |= NOT_IN_COMPOSE
    if variant is Variant.VIRTUAL:
        del optional[Chooser.interrupted_run]  # Its subject is how real signals are passed on.
    return ALWAYS | {kind: weight for kind, weight in optional.items() if random.random() < 0.6}


def _draw_kill(random: Random) -> Kill:
    """Most commands write only once or twice, so small numbers are likelier."""
    writes = 1 + int(random.expovariate(0.5))
    return Kill(writes, pause_s=random.choice((0.0, 0.0, 0.3, 3.0)))


def _biased(weights: dict[Kind, float], project: Project, last: Kind) -> dict[Kind, float]:
    weights = dict(weights)
    if not project.running:
        weights = {kind: weight if kind in (*EDITS, Chooser.run) else weight / 8 for kind, weight in weights.items()}
        weights[Chooser.up] = 8
        if Chooser.power_cut_during in weights:
            weights[Chooser.power_cut_during] = 8
    elif last in EDITS:
        weights[Chooser.up] = 16
        weights[Chooser.down] *= 4 if project.orphans() else 1
    if last in EDITS and Chooser.interrupted_up in weights:
        weights[Chooser.interrupted_up] = 16
    if project.running and any(service.power is Power.STOPPED for service in project.services.values()):
        weights[Chooser.start] = 5
        weights[Chooser.up] += 3
    if project.running and any(service.replicas == 0 for service in project.services.values()):
        weights[Chooser.scale] = 8
    if project.saved:
        weights |= {Chooser.restore: 1.5, Chooser.read_key: 1.5, Chooser.backup: 0.5}
    return weights


def _draw_projects(random: Random, variant: Variant) -> list[Files]:
    def chance(share: float) -> bool:
        return random.random() < share

    compared = variant is Variant.COMPARED
    containers = compared or variant is Variant.CONTAINERS
    compose = compared or chance(0.7)
    main = Files(MAIN, containers, compose, managers=3 if chance(0.12) else 1, has_overrides=compose and chance(0.3))
    services = main.services
    services["db"] = Definition("db0", volume="data", start_s=0.5)
    if chance(0.5):
        services["migrate"] = Definition("migrate0", Role.MIGRATION, needs=(Need("db"),), secret=chance(0.5))
    needs = _needs(services, required=True)
    if chance(0.3):
        needs = needs[1:]  # It then depends on the database only through the migration, if at all.
    if not compared:
        optional = _draw_optional_services(random)
        services |= optional
        needs += _needs(optional, required=False)
    services["web"] = Definition(
        "web0",
        replicas=random.choice((1, 1, 2)),
        needs=needs,
        built=containers and compose and chance(0.5),
        rolls_back=not compared and chance(0.65),
        starts_first=not compared and chance(0.3),
        grace_s=int(chance(0.2)),
    )
    if not compared and chance(0.4):
        services["proxy"] = Definition("proxy0", needs=(Need("web", Condition.STARTED),))
    if not compared and chance(0.25):
        services["debug"] = Definition("debug0", needs=(Need("db"),), in_profile=True)
    if not compared and chance(0.4):
        services["report"] = Definition("report0", Role.JOB, secret=chance(0.5), in_profile=chance(0.3))
    if chance(0.4):
        services["worker"] = Definition("worker0", volume=SHARED_VOLUME)
    if not compared and chance(0.5):  # Compose's default is no restart policy.
        for name in services.keys() - {"web"}:
            services[name] = replace(services[name], restarts=False)
    # A second checkout has the same project name, which for Compose would make it the same project.
    sibling = "checkout/shop" if not compared and chance(0.4) else "blog"
    others = [
        Files(directory, containers, compared or chance(0.7), {"web": Definition("web0", volume="data")})
        for directory in (NESTED, sibling)
    ]
    return [main, *others]


def _draw_optional_services(random: Random) -> dict[str, Definition]:
    """Return the services on which `web` depends with `required: false`."""
    services = {}
    if random.random() < 0.4:
        services["seed"] = Definition("seed0", Role.MIGRATION, needs=(Need("db"),), in_profile=random.random() < 0.8)
    if random.random() < 0.3:
        services["cache"] = Definition("cache0", start_s=0.5, in_profile=random.random() < 0.6)
    return services


def _needs(services: dict[str, Definition], *, required: bool) -> tuple[Need, ...]:
    conditions = {Role.SERVER: Condition.HEALTHY, Role.MIGRATION: Condition.COMPLETED}
    return tuple(Need(name, conditions[service.role], required) for name, service in services.items())
