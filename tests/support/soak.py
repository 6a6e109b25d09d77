"""A pytest plugin that decides what the soak tier runs, and for how long.

The soak tier has only more seeds and cases of what `.ci/run` checks, so a run may leave any of them out. Its tests are
marked `soak` and listed in `GENERATORS`. A marked test that is not listed belongs to the release tier, which always
runs completely. So no test is left out by mistake.

With `--soak-minutes`, the files share that time. Each runs its cases in a new random order until its share has ended,
and always runs at least one. A case that has begun is finished.
"""

import random
import secrets
import time
from collections import Counter
from pathlib import Path
from typing import Any

import pytest

TESTS = Path(__file__).parents[1]
OUT_OF_TIME = "its file's share of the time has ended"

# Files with long cases come first, so that the others make up for their delay.
GENERATORS = {
    "docker_swarm/test_state_sequences.py": ("test_our_state_agrees_with_docker_after_a_long_random_sequence",),
    "system/connections/test_conversations.py": (
        "test_a_process_is_called_as_without_swarmtui",
        "test_a_container_is_called_as_with_docker_run",
    ),
    "system/cluster/teaching/test_agreement.py": ("test_console_status_and_replay_agree",),
    "sim/test_updates.py": ("test_every_kind_of_update_verdict_occurs_and_is_correct",),
    "sim/test_jobs.py": ("test_job_runs_complete_despite_faults",),
    "system/compose/test_data.py": ("test_swarmtui_keeps_what_compose_keeps_and_separates_what_it_separates",),
    "system/virtual/test_leader_change.py": ("test_work_finishes_whichever_entry_is_the_leaders_last",),
    "sim/test_seeds.py": ("test_no_fixed_seed_violates_an_invariant", "test_fresh_seeds"),
    "system/sequences/test_virtual.py": ("test_a_project_follows_the_manual_with_a_new_seed",),
    "console/test_arrangement.py": ("test_a_cluster_of_up_to_100_nodes_is_drawn_at_any_size",),
    "console/keys/test_input_bursts.py": ("test_the_console_still_responds_after_bursts_of_random_input",),
    "console/model/test_simulated_history.py": ("test_the_history_of_thousands_of_simulated_runs_is_true",),
    "console/raft_screen/test_live_frames.py": ("test_the_frames_of_many_runs_are_true",),
    "console/raft_screen/test_truth.py": ("test_the_steps_of_many_runs_are_true",),
    "console/stories/test_truth.py": (
        "test_the_keys_play_no_older_story_in_many_runs",
        "test_the_stories_of_many_runs_are_true",
        "test_the_stories_of_a_fault_beside_a_write_are_true",
        "test_the_stories_of_overwritten_writes_failed_updates_and_lost_quorums_are_true",
    ),
    "system/virtual/faults/test_progress.py": (
        "test_workers_keep_their_tasks_when_a_minority_with_the_leader_is_cut_off",
        "test_workers_keep_their_tasks_when_a_minority_with_the_leader_is_paused",
        "test_workers_keep_their_tasks_when_a_minority_with_the_leader_is_killed",
        "test_a_worker_finds_the_only_manager_that_it_reaches",
        "test_a_worker_avoids_managers_that_respond_but_are_cut_off_from_the_leader",
        "test_tasks_outlast_a_paused_majority_and_its_return",
        "test_tasks_outlast_a_partition_without_a_majority_and_its_end",
        "test_the_cluster_survives_every_pair_of_faults",
        "test_the_cluster_survives_random_faults",
    ),
    "system/virtual/coordination/test_seeds.py": ("test_the_promises_hold_with_new_seeds",),
    "system/virtual/taken_ports/test_histories.py": ("test_no_history_of_many_reaches_the_other_server",),
    "system/virtual/test_clients.py": ("test_clients_work_beside_a_failing_minority",),
    "system/fuzz/test_targets.py": ("test_a_target_handles_random_and_mutated_input",),
    "console/panes/nodes/test_cards_of_failing_programs.py": ("test_no_card_shows_a_dead_process_as_running",),
    "system/virtual/test_scenarios.py": ("test_a_scenario_has_exactly_the_expected_effects",),
    "system/virtual/programs/test_endings.py": ("test_no_last_line_of_a_random_run_contradicts_the_next_status",),
    "system/virtual/programs/test_cases.py": ("test_a_random_case_passes",),
}
FILES = {TESTS / name: tests for name, tests in GENERATORS.items()}


def share_s(left_s: float, files_left: int, workers: int) -> float:
    """Return the time for the next file. `files_left` includes it."""
    return left_s * min(1.0, workers / files_left)


class TimeLimit:
    """The hooks of a run with `--soak-minutes`. All workers have the same seed and deadline."""

    def __init__(self, seed: int, deadline: float, workers: int) -> None:
        self._seed = seed
        self._deadline = deadline
        self._workers = workers
        self._files: list[Path] = []
        self._ends: dict[Path, float] = {}
        self._ran: Counter[str] = Counter()
        self._left_out: Counter[str] = Counter()

    @pytest.hookimpl(optionalhook=True)
    def pytest_configure_node(self, node: Any) -> None:
        node.workerinput["soak"] = (self._seed, self._deadline)

    @pytest.hookimpl(trylast=True)
    def pytest_collection_modifyitems(self, items: list[pytest.Item]) -> None:
        places = {file: place for place, file in enumerate(FILES)}
        random.Random(self._seed).shuffle(items)
        items.sort(key=lambda item: (places.get(item.path, len(places)), item.path))
        self._files = list(dict.fromkeys(item.path for item in items))

    @pytest.hookimpl(tryfirst=True)
    def pytest_runtest_setup(self, item: pytest.Item) -> None:
        now = time.time()
        if item.path not in self._ends:
            files_left = len(self._files) - self._files.index(item.path)
            self._ends[item.path] = now + share_s(self._deadline - now, files_left, self._workers)
        elif now > self._ends[item.path]:
            pytest.skip(OUT_OF_TIME)

    @pytest.hookimpl(tryfirst=True)
    def pytest_report_teststatus(self, report: pytest.TestReport) -> tuple[str, str, str] | None:
        """Print nothing for the thousands of cases that are left out."""
        return ("", "", "") if _is_left_out(report) else None

    def pytest_runtest_logreport(self, report: pytest.TestReport) -> None:
        if report.when == "setup":
            counter = self._ran if report.passed else self._left_out
            counter[report.fspath] += 1

    def pytest_terminal_summary(self, terminalreporter: pytest.TerminalReporter) -> None:
        terminalreporter.section("cases that ran")
        for file, total in sorted((self._ran + self._left_out).items()):
            terminalreporter.line(f"{self._ran[file]:4} of {total:4}  {file}")


def _is_left_out(report: pytest.TestReport) -> bool:
    return report.skipped and OUT_OF_TIME in str(report.longrepr)


def pytest_addoption(parser: pytest.Parser) -> None:
    parser.addoption("--soak-minutes", type=float, help="share this time among the files, and run random cases of each")


def pytest_configure(config: pytest.Config) -> None:
    minutes = config.getoption("--soak-minutes")
    if minutes is None:
        return
    if worker := getattr(config, "workerinput", None):
        limit = TimeLimit(*worker["soak"], workers=worker["workercount"])
    else:
        limit = TimeLimit(secrets.randbits(32), time.time() + 60 * minutes, workers=1)
    config.pluginmanager.register(limit)


def pytest_ignore_collect(collection_path: Path, config: pytest.Config) -> bool | None:
    """Save the time of importing the files that have no generator."""
    if config.getoption("markexpr") == "soak" and collection_path.match("test_*.py") and collection_path not in FILES:
        return True
    return None  # False would overrule --ignore


def pytest_itemcollected(item: pytest.Item) -> None:
    is_generator = getattr(item, "originalname", "") in FILES.get(item.path, ())
    if item.get_closest_marker("soak") and not is_generator:
        item.add_marker(pytest.mark.release)
