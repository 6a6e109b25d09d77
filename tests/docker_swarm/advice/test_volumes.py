"""A database keeps its data if the operator follows each refusal, and the runbook moves it to another node."""

import re
from pathlib import Path

import pytest

from tests.docker_swarm.advice.following import Operator, eventually
from tests.docker_swarm.projects import box
from tests.docker_swarm.real_swarm import real_swarm
from tests.support.real_engine.container_engine import why_unavailable

pytestmark = [pytest.mark.release, pytest.mark.skipif(bool(why_unavailable()), reason=why_unavailable())]

RUNBOOKS = Path(__file__).parents[3] / "docs/guides/swarm-runbooks.md"
DATA = "/var/lib/postgresql/data"
ROWS = f"{DATA}/rows"


@pytest.fixture(scope="module")
def swarm():
    with real_swarm(workers=2) as swarm:
        yield swarm


@pytest.fixture
def operator(swarm, tmp_path):
    yield Operator(tmp_path, swarm, "n1,n2,n3")
    swarm.clear()


def deploy(operator, constraints=(), expect=0, stack="app", **keys):
    db = box(deploy={"placement": {"constraints": list(constraints)}}, volumes=[f"db:{DATA}"], **keys)
    operator.write({"db": db}, volumes={"db": {}})
    return operator.deploy("--resolve-image=never", stack, expect=expect)


def advised_constraint(refusal):
    return re.search(r'the placement constraint "(.*?)"', refusal)[1]


def test_the_advised_constraints_keep_a_database_with_its_data(operator):
    assert advised_constraint(deploy(operator, expect=1)) == "node.hostname == n1"
    deploy(operator, constraints=["node.hostname == n2"])
    operator.type(f"--write exec app_db sh -c 'echo order-1 > {ROWS}'")
    deploy(operator)  # without the constraint, which replaces no task
    assert advised_constraint(deploy(operator, user="0", expect=1)) == "node.hostname == n2"
    operator.type("--write restart app_db", expect=1)
    operator.follow(operator.type("--write drain n2", expect=1), "or with:")
    operator.type("--write drain --detach=false n2")
    operator.type("--write activate n2")
    eventually(lambda: operator.swarm.running_tasks("app_db"), "the task to return")
    operator.type("--write restart app_db")
    assert operator.type(f"--write exec app_db cat {ROWS}") == "order-1\n"


def test_the_advised_label_and_limit_keep_each_replica_on_its_node(operator, swarm):
    swarm.create_service("pair", "--replicas=2", "--mount=source=pair,target=/data", "--update-monitor=1s")
    eventually(lambda: len(swarm.running_tasks("pair")) == 2, "its tasks")
    listing = ("service", "ps", "--filter=desired-state=running", "--format={{.Node}}", "pair")
    homes = sorted(swarm.docker(*listing).split())
    refusal = operator.type("--write restart pair", expect=1)
    for node in homes:
        operator.follow(refusal, "label each of them with:", NODE=node)
    operator.follow(refusal, "in its file or with:")
    operator.type("--write restart pair")
    assert sorted(swarm.docker(*listing).split()) == homes


def test_the_runbook_restores_a_backup_on_another_node(operator):
    section = RUNBOOKS.read_text().partition("## Back up and restore a volume")[2].partition("\n## ")[0]
    backup, restore = re.findall(r"```sh\n(.*?)```", section, re.DOTALL)[-2:]

    def run(script):
        names = {"m1,m2,m3": "n1,n2,n3", "m2": "n2", "m3": "n3", "postgres:17-alpine": box()["image"]}
        for name, replacement in names.items():
            script = script.replace(name, replacement)
        operator.paste(f"set -e; exec </dev/null\n{script}")

    writes_as_it_stops = f"trap 'sleep 3; echo order-1 > {ROWS}; exit' TERM; sleep 1000 & wait"
    deploy(operator, ["node.hostname == n3"], stack="shop", command=writes_as_it_stops, stop_grace_period="30s")
    run(backup)
    run(restore)
    deploy(operator, constraints=["node.hostname == n2"], stack="shop")
    assert operator.type(f"--write exec shop_db cat {ROWS}") == "order-1\n"
    assert operator.swarm.docker("service", "ps", "--format={{.Node}}", "shop_db").split() == ["n2"]
