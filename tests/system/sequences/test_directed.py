"""Chosen sequences on the virtual cluster. As for the random ones, the model says what each step must do."""

from dataclasses import replace

import pytest

from tests.system.sequences.outcome import Outcome
from tests.system.sequences.projects import Condition, Definition, Files, Need, Role
from tests.system.sequences.sequence import MAIN, Move, Step, move, steps_of
from tests.system.sequences.steps import User
from tests.system.sequences.virtual_runner import kill_after_each_write, run_virtually

pytestmark = pytest.mark.slow

SEED = 1
NEEDS_OF_WEB = (Need("db"), Need("migrate", Condition.COMPLETED), Need("seed", Condition.COMPLETED, required=False))
SERVICES = {
    "db": Definition("db0", volume="data", start_s=0.5),
    "migrate": Definition("migrate0", Role.MIGRATION, needs=(Need("db"),)),
    "seed": Definition("seed0", Role.MIGRATION, needs=(Need("db"),), in_profile=True),
    "web": Definition("web0", needs=NEEDS_OF_WEB),
    "proxy": Definition("proxy0", needs=(Need("web", Condition.STARTED),)),
}
UP = move(User.up)
UP_WITH_SEED = move(User.up, profile=True)
STOP = move(User.stop)
DOWN = move(User.down)
EDITS = (move(User.edit, "db", "v1"), move(User.edit, "web", "v2"))

KILLED_IN_CI = {
    "up after stop": (UP, STOP, UP),
    "start": (UP, STOP, move(User.start)),
}
KILLED_IN_RELEASE = KILLED_IN_CI | {
    "first up": (UP,),
    "up after edits": (UP, *EDITS, UP),
    "up after down": (UP_WITH_SEED, DOWN, *EDITS, UP),
    "up of one service": (UP, STOP, move(User.up, "web")),
    "up --no-deps": (UP, STOP, move(User.up, "web", no_deps=True)),
    "up --force-recreate": (UP, move(User.up, force_recreate=True)),
    "up after a rename": (UP, move(User.rename, "db", "store"), move(User.up, remove_orphans=True)),
    "stop": (UP, STOP),
    "start of one service": (UP_WITH_SEED, STOP, move(User.start, "proxy")),
    "restart": (UP_WITH_SEED, move(User.restart)),
    "restart after stop": (UP_WITH_SEED, STOP, move(User.restart)),
    "scale": (UP, move(User.scale, 3)),
    "service update": (UP, move(User.update, "v1")),
    "down": (UP, DOWN),
    "down -v": (UP, move(User.down, volumes=True)),
}


def in_shop(*moves: Move) -> list[Step]:
    return steps_of([Files(MAIN, containers=False, compose=True, services=SERVICES)], moves)


def assert_passed(outcome: Outcome) -> None:
    if outcome.finding:
        pytest.fail(outcome.report(), pytrace=False)


def check(*moves: Move) -> None:
    assert_passed(run_virtually(in_shop(*moves), SEED))


def check_each_kill(moves: tuple[Move, ...], pause_s: float) -> None:
    outcomes = list(kill_after_each_write(in_shop(*moves), SEED, pause_s))
    assert_passed(outcomes[-1])
    assert len(outcomes) > 1, "the command was never killed"


def test_stop_accepts_a_service_that_only_run_has_used() -> None:
    check(move(User.run, "web"), move(User.stop, "web"))


def test_a_migration_waits_for_the_recreated_database() -> None:
    check(UP, move(User.up, force_recreate=True))


def test_up_starts_a_stopped_project_that_has_a_new_service() -> None:
    check(UP, STOP, move(User.add_worker, "worker", "v1", needs_data=True), UP)


@pytest.mark.parametrize("delay_s", [0.6, 2.0], ids=["during the migration", "afterwards"])
def test_restart_repeats_the_old_migration_and_up_after_a_power_cut_runs_the_edited_one(delay_s: float) -> None:
    check(UP, move(User.edit, "migrate", "v1"), move(User.power_cut_during, "restart", delay_s))


def test_an_earlier_crash_does_not_count_as_a_start() -> None:
    check(UP, move(User.kill_task, "web"), DOWN, UP)


def test_start_does_not_repeat_a_finished_optional_dependency() -> None:
    check(UP_WITH_SEED, STOP, move(User.start))


def test_up_starts_a_stopped_service_that_was_changed_just_before_down() -> None:
    check(UP, move(User.stop, "web"), move(User.update, "v1"), move(User.update, "v2"), DOWN, UP)


def test_a_stopped_dependency_stays_stopped_until_up_selects_it() -> None:
    check(UP, move(User.stop, "db"), *EDITS, move(User.up, "web", no_deps=True), UP)


def test_a_renamed_database_starts_only_once_the_old_one_is_removed() -> None:
    check(UP, move(User.rename, "db", "store"), UP, move(User.up, remove_orphans=True))


def test_a_refused_up_leaves_a_stopped_service_as_it_was() -> None:
    check(UP, move(User.stop, "web"), move(User.rename, "db", "store"), move(User.up, "web"), move(User.start))


@pytest.mark.parametrize("between", [(), (DOWN,), (STOP,), (STOP, DOWN)], ids=["running", "down", "stop", "both"])
def test_a_start_first_update_that_was_rolled_back_is_rolled_back_again(between: tuple[Move, ...]) -> None:
    services = {
        "db": SERVICES["db"],
        "web": Definition("web0", needs=(Need("db"),), starts_first=True, rolls_back=True),
    }
    files = Files(MAIN, containers=False, compose=True, services=services)
    assert_passed(run_virtually(steps_of([files], (UP, move(User.edit, "web", "bad1"), UP, *between, UP)), SEED))


def test_a_manual_change_that_the_file_took_over_follows_the_file_after_a_rollback() -> None:
    services = {"web": Definition("web0", rolls_back=True)}
    files = Files(MAIN, containers=False, compose=True, services=services, has_overrides=True)
    up_in_production = move(User.up, production=True)
    manual_change = (up_in_production, move(User.up_with_default_files), move(User.rollback))
    failed_update = (move(User.edit, "web", "bad1"), up_in_production)
    moves = (*manual_change, *failed_update, move(User.edit, "web", "v2"), UP)
    assert_passed(run_virtually(steps_of([files], moves), SEED))


POWER_CUTS = {
    "idle": (UP, move(User.power_cut), UP),
    "stopped": (UP, STOP, move(User.power_cut), UP),
    "stopped and left out": (UP, DOWN, move(User.up, "db"), move(User.stop, "db"), move(User.power_cut), UP),
    "before run": (UP, move(User.power_cut), move(User.run, "web"), UP),
    "first up": (move(User.power_cut_during, "up", 0.4),),
    "twice": (UP, move(User.power_cut), move(User.power_cut_during, "up", 0.9)),
    "down": (UP, move(User.power_cut_during, "down", 0.02)),
    "update": (UP, move(User.power_cut_during_change, "update", "v1", 0.1)),
}


@pytest.mark.parametrize("name", POWER_CUTS)
def test_services_without_a_restart_policy_come_back_after_a_power_cut(name: str) -> None:
    services = {name: replace(service, restarts=False) for name, service in SERVICES.items()}
    files = Files(MAIN, containers=False, compose=True, services=services)
    assert_passed(run_virtually(steps_of([files], POWER_CUTS[name]), SEED))


@pytest.mark.parametrize("command", [User.start, User.restart])
@pytest.mark.parametrize("between", [(), (move(User.stop, "debug"),), (STOP,)], ids=["lost", "stop it", "stop all"])
def test_a_server_of_a_profile_that_a_power_cut_has_ended_is_not_finished(between: tuple[Move, ...], command) -> None:
    services = {"web": Definition("web0"), "debug": Definition("debug0", restarts=False, in_profile=True)}
    files = Files(MAIN, containers=False, compose=True, services=services)
    moves = (move(User.up, profile=True), move(User.power_cut), UP, *between, move(command))
    assert_passed(run_virtually(steps_of([files], moves), SEED))


@pytest.mark.parametrize("command", [User.start, User.restart])
def test_the_order_holds_across_a_service_that_up_left_out(command) -> None:
    check(UP, move(User.stop, "proxy"), move(User.power_cut), move(User.up, "migrate"), move(command))


@pytest.mark.release
@pytest.mark.parametrize("name", KILLED_IN_CI)
def test_a_command_that_is_killed_after_any_write_can_be_repeated_at_once(name: str) -> None:
    check_each_kill(KILLED_IN_CI[name], pause_s=0.0)


@pytest.mark.release
@pytest.mark.parametrize("pause_s", [0.0, 0.3, 3.0])
@pytest.mark.parametrize("name", KILLED_IN_RELEASE)
def test_every_command_that_is_killed_after_any_write_can_be_repeated(name: str, pause_s: float) -> None:
    check_each_kill(KILLED_IN_RELEASE[name], pause_s)
