"""A few random sequences, and tests of the test itself. `python -m tests.system.sequences` runs new seeds."""

import subprocess
import sys

import pytest

from tests.support.real_engine.container_engine import OwnEngine, why_unavailable
from tests.support.tiers import linux_only
from tests.system.compose.runner import why_no_compose
from tests.system.sequences.differences import DIFFERENCES, Difference
from tests.system.sequences.generator import generate
from tests.system.sequences.projects import Variant
from tests.system.sequences.runner import ROOT, run_seed
from tests.system.sequences.sequence import script
from tests.system.sequences.steps import User

# Chosen for the variety of their steps.
SEEDS = {Variant.PROCESSES: (57,), Variant.CONTAINERS: (41,), Variant.COMPARED: (56,)}

pytestmark = linux_only("/proc and /dev/shm")


def passes(seed: int, variant: Variant, engine: OwnEngine | None) -> None:
    outcome = run_seed(seed, variant, engine)
    if outcome.finding:
        pytest.fail(outcome.report_with_command(), pytrace=False)


@pytest.mark.release
@pytest.mark.slow
@pytest.mark.cluster
@pytest.mark.parametrize("seed", SEEDS[Variant.PROCESSES])
def test_processes_follow_the_manual(seed: int) -> None:
    passes(seed, Variant.PROCESSES, None)


@pytest.mark.release
@pytest.mark.cluster
@pytest.mark.skipif(bool(why_unavailable()), reason=why_unavailable())
@pytest.mark.parametrize("seed", SEEDS[Variant.CONTAINERS])
def test_containers_follow_the_manual(seed: int, engine: OwnEngine) -> None:
    passes(seed, Variant.CONTAINERS, engine)


@pytest.mark.release
@pytest.mark.cluster
@pytest.mark.skipif(bool(why_no_compose()), reason=why_no_compose())
@pytest.mark.parametrize("seed", SEEDS[Variant.COMPARED])
def test_docker_compose_passes_the_same_sequences(seed: int, engine: OwnEngine) -> None:
    passes(seed, Variant.COMPARED, engine)


def test_a_command_that_does_nothing_is_detected_and_reported_with_a_script() -> None:
    outcome = run_seed(1, Variant.PROCESSES, None, ["true"])
    assert outcome.finding == "exit code 0 came before web was in its new state; it runs []"
    assert outcome.report().startswith("seed 1 (processes), step 2")
    assert outcome.report().endswith("exec swarmtui up -d)  # exit code 0\n")


@pytest.mark.parametrize("difference", DIFFERENCES, ids=lambda difference: difference.rewrite.__name__)
def test_the_manual_lists_each_difference_from_compose(difference: Difference) -> None:
    page = (ROOT / difference.page).read_text()
    assert difference.quote in " ".join(page.split())


@pytest.mark.slow
@pytest.mark.any_user
def test_the_model_imports_no_product_code() -> None:
    program = "import sys, tests.system.sequences.__main__; print([name for name in sys.modules if 'swarmtui' in name])"
    assert subprocess.check_output([sys.executable, "-c", program], cwd=ROOT, text=True) == "[]\n"


@pytest.mark.slow
@pytest.mark.any_user
@pytest.mark.parametrize("variant", Variant)
def test_a_seed_gives_the_same_valid_script_in_every_interpreter(variant: Variant) -> None:
    words = ["-m", "tests.system.sequences", "--print", "--first-seed", "7", "--variant", variant.value]
    printed = subprocess.check_output([sys.executable, *words], cwd=ROOT, text=True)
    assert printed == script(generate(7, variant)) + "\n"
    subprocess.run(["bash", "-n"], input=printed, text=True, check=True)


@pytest.mark.slow
def test_every_kind_of_step_is_generated() -> None:
    kinds = {step.kind for seed in range(30) for variant in Variant for step in generate(seed, variant)}
    assert kinds >= {name for name in vars(User) if not name.startswith("_")}
