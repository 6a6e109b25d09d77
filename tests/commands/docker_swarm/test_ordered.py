"""The stages of `stack deploy`, what it refuses, and when it may send the next stage.

`tests/docker_swarm/advice/test_ordered.py` runs such deploys on a real swarm.
"""

import pytest

from swarmtui.commands.docker_swarm.deploy.gate import Gate
from swarmtui.health.swarm_deploy import STUCK_S, DeployedService
from swarmtui.objects.migrations import MIGRATION_LABEL
from swarmtui.objects.specs import Dependency
from swarmtui.objects.states import DependencyCondition
from tests.commands.docker_swarm.shell import writes
from tests.commands.docker_swarm.stack_files import (
    DRY_RUN,
    WEB,
    accept_network,
    require_docker,
    templates,
    updates,
    write,
)
from tests.commands.docker_swarm.stack_files import shell as shell
from tests.docker_swarm.listed_objects import ON_FAILURE, service_json, task, verdict

DEPLOY = "--write stack deploy --resolve-image never"
COMPLETED = {"condition": "service_completed_successfully"}
HEALTHY = {"condition": "service_healthy"}
ROLLS_BACK = {"update_config": {"failure_action": "rollback"}}


def box(**keys):
    return {"image": "box:1"} | keys


def make_migration(swarm, condition):
    """Give shop_web the settings that a deploy gives a migration."""
    swarm.find("services", "shop_web")["Spec"]["Labels"][MIGRATION_LABEL] = "true"
    for template in templates(swarm):
        template["RestartPolicy"] = {"Condition": condition, "MaxAttempts": 0}
        template["ContainerSpec"]["Healthcheck"] = {"Test": ["NONE"]}


SHOP = {
    "web": box(depends_on={"migrate": COMPLETED, "db": HEALTHY}),
    "migrate": box(depends_on=["db"]),
    "db": box(),
    "worker": box(),
}


@pytest.mark.slow
def test_the_preview_shows_the_stages_and_the_same_specs(shell):
    write(SHOP)
    at_once = shell(f"{DRY_RUN} --no-ordered")
    ordered = shell(DRY_RUN)
    assert shell(f"{DRY_RUN} --ordered") == ordered
    assert [line for line in ordered.out.splitlines() if line not in at_once.out.splitlines()] == [
        "  stage 1: shop_db, shop_worker",
        "  stage 2: shop_migrate; waits for shop_db to start",
        "  stage 3: shop_web; waits for shop_migrate to complete and shop_db to be healthy",
    ]
    assert "depends_on" not in ordered.err
    (report,) = shell(f"{DRY_RUN} --format json").json
    assert report["Stages"] == [["shop_db", "shop_worker"], ["shop_migrate"], ["shop_web"]]


@pytest.mark.slow
def test_the_question_shows_the_stages_and_a_no_changes_nothing(shell, fake_swarm):
    write(SHOP)
    shell.on_terminal(lambda: False)
    shell(DEPLOY, expect=1)
    (question,) = shell.questions
    assert "stage 3: shop_web" in question
    assert not writes(fake_swarm)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("change", "text"),
    [
        ({}, "shop_web does not run again, so its last run decides"),
        ({"image": "box:2"}, "waits for shop_web to complete"),
        ({"deploy": {"replicas": 4}}, "waits for shop_web to complete"),
    ],
)
def test_the_preview_says_whether_a_migration_runs_and_has_no_note_on_its_restart(shell, fake_swarm, change, text):
    make_migration(fake_swarm, "none")
    write({"web": WEB | {"restart": "no"} | change, "api": box(restart="no", depends_on={"web": COMPLETED})})
    preview = shell(DRY_RUN).out
    assert f"  stage 2: shop_api; {text}" in preview.splitlines()
    of_api, _, of_migration = preview.partition("service shop_web")
    assert "must not restart" in of_api
    assert "must not restart" not in of_migration


@pytest.mark.slow
@pytest.mark.parametrize(("state", "is_under_way"), [("preparing", True), ("starting", True), ("complete", False)])
def test_a_job_that_is_under_way_is_not_run_again(shell, fake_swarm, state, is_under_way):
    require_docker(23, "job modes")
    mode = {"ReplicatedJob": {"MaxConcurrent": 3, "TotalCompletions": 3}}
    fake_swarm.find("services", "shop_web")["Spec"]["Mode"] = mode
    make_migration(fake_swarm, "on-failure")
    for job_task in fake_swarm.tasks_of("shop_web"):
        fake_swarm.set_task(job_task, state)
        job_task["DesiredState"] = "complete"
    job = WEB | {"deploy": {"mode": "replicated-job", "replicas": 3}}
    write({"web": job, "api": box(depends_on={"web": COMPLETED})})
    assert ("wait for the run of shop_web" in shell(DRY_RUN).out) is is_under_way


@pytest.mark.slow
@pytest.mark.parametrize(
    ("changes", "reason"),
    [
        ({"migrate": box(deploy=ROLLS_BACK)}, "failure_action to continue"),
        ({"db": box(depends_on=["web"])}, "has the cycle web -> "),
        ({"migrate": box(profiles=["tools"])}, "needs migrate to complete, which is left out"),
        ({"worker": box(depends_on={"seed": COMPLETED})}, "needs seed to complete, which is not in the file"),
        ({"worker": box(depends_on={"db": {"condition": "service_helthy"}})}, "depends_on.db.condition"),
    ],
)
def test_what_cannot_be_ordered_is_refused_with_the_way_around(shell, fake_swarm, changes, reason):
    write(SHOP | changes)
    said = shell(DEPLOY, expect=1).err
    assert reason in said
    assert ("--no-ordered" in said) is ("failure_action" not in reason)
    assert not writes(fake_swarm)
    shell(f"{DRY_RUN} --no-ordered")


@pytest.mark.slow
@pytest.mark.parametrize(
    ("migrate", "dependency", "options", "stage_count"),
    [
        (box(deploy=ROLLS_BACK), COMPLETED | {"required": False}, "", 2),
        (box(deploy=ROLLS_BACK | {"replicas": 0}), COMPLETED, "", 1),
        (box(deploy=ROLLS_BACK), HEALTHY, "", 2),
        (box(profiles=["tools"]), COMPLETED, "--profile tools", 2),
        (box(profiles=["tools"]), COMPLETED | {"required": False}, "", 1),
        (box(profiles=["tools"]), HEALTHY, "", 1),
        ({"provider": {"type": "cloud"}}, HEALTHY, "", 1),
    ],
)
def test_a_harmless_dependency_is_accepted(shell, migrate, dependency, options, stage_count):
    write({"migrate": migrate, "web": box(depends_on={"migrate": dependency})})
    (report,) = shell(f"{DRY_RUN} --format json {options}").json
    assert len(report["Stages"]) == stage_count


@pytest.mark.slow
@pytest.mark.parametrize(
    ("owner", "taker", "error"),
    [
        ("old", "db", "which is pruned only at the last stage"),
        ("old", "web", ""),
        ("web", "db", "which is in a later stage"),
        ("db", "web", ""),
    ],
)
def test_a_port_must_be_free_by_the_stage_that_takes_it(shell, fake_swarm, owner, taker, error):
    service = fake_swarm.find("services", "shop_web") if owner == "web" else None
    service = service or fake_swarm.add_service(f"shop_{owner}", stack="shop")
    service["Endpoint"] = {"Ports": [{"PublishedPort": 80, "Protocol": "tcp", "PublishMode": "ingress"}]}
    write(SHOP | {taker: SHOP[taker] | {"ports": [{"published": 80, "target": 80}]}})
    errors = shell(f"{DRY_RUN} --prune", expect=1 if error else 0).err
    assert error in errors
    assert ("takes a port" in errors) is ("--no-ordered" in errors) is bool(error)


@pytest.fixture
def two_stages(shell, fake_swarm):
    """shop_web waits for shop_db to start. Both are deployed, so the deploy only updates them."""
    fake_swarm.add_service("shop_db", stack="shop")
    deploy = {"replicas": 1, "update_config": {"monitor": "1s"}}
    write({"db": box(deploy=deploy), "web": box(deploy=deploy, depends_on=["db"])})


@pytest.mark.slow
def test_a_tag_that_moves_between_two_stages_stops_the_deploy(shell, fake_swarm, two_stages):
    def intercept(request):
        if request.path.startswith("/distribution/"):
            digit = "2" if updates(fake_swarm) else "1"
            return 200, {"Descriptor": {"digest": f"sha256:{digit * 64}"}, "Platforms": []}
        return accept_network(request)

    fake_swarm.intercept = intercept
    result = shell("--write stack deploy --format json", expect=1)
    assert "shop_web would now get the image box:1@sha256:2" in result.err
    assert (result.json[-1]["Updated"], result.json[-1]["NotUpdated"]) == (["shop_db"], ["shop_web"])
    assert updates(fake_swarm) == ["shop_db"]


@pytest.mark.slow
def test_a_stage_that_docker_rejects_holds_the_later_ones_back(shell, fake_swarm, two_stages):
    refusal = (400, {"message": "no, thanks"})
    fake_swarm.intercept = lambda request: refusal if request.path.endswith("/update") else accept_network(request)
    result = shell(f"{DEPLOY} --format json", expect=1)
    assert "shop_db may be updated; not updated: shop_web; deploy again to finish" in result.err
    assert (result.json[-1]["Updated"], result.json[-1]["NotUpdated"]) == ([], ["shop_web"])
    assert result.json[-1]["Problems"][0]["next_step"] == "deploy again to finish"


@pytest.mark.slow
def test_each_service_is_sent_once_and_a_template_can_read_the_result(shell, fake_swarm, two_stages):
    fake_swarm.intercept = accept_network
    assert shell(f"{DEPLOY} --format '{{{{json .Updated}}}}'").json == [["shop_db", "shop_web"]]
    assert updates(fake_swarm) == ["shop_db", "shop_web"]


@pytest.mark.slow
def test_detach_skips_only_the_last_wait(shell, fake_swarm, two_stages):
    fake_swarm.intercept = accept_network
    output = shell(f"{DEPLOY} --detach").out
    assert ("shop_db: 1/1 running" in output, "shop_web: " in output) == (True, False)
    assert updates(fake_swarm) == ["shop_db", "shop_web"]


@pytest.mark.slow
def test_a_failed_dependency_holds_its_dependent_back_even_with_detach(shell, fake_swarm, two_stages):
    def pause_update(request):
        if updates(fake_swarm):
            fake_swarm.find("services", "shop_db")["UpdateStatus"] = {"State": "paused"}
        return accept_network(request)

    fake_swarm.intercept = pause_update
    assert shell(f"{DEPLOY} --detach", expect=1).err.endswith("--no-ordered would send shop_web without waiting\n")
    assert updates(fake_swarm) == ["shop_db"]


@pytest.mark.slow
def test_a_deploy_that_loses_its_manager_after_sending_exits_with_3(shell, fake_swarm, two_stages, monkeypatch):
    def lose_leader_during_wait(request):
        if updates(fake_swarm) and request.path == "/nodes":
            fake_swarm.lose_leader()
        return accept_network(request)

    monkeypatch.setattr("swarmtui.commands.docker_swarm.deploy.wait.OUTAGE_MAX_S", 0.1)
    fake_swarm.intercept = lose_leader_during_wait
    assert "its state is unknown" in shell(DEPLOY, expect=3).err
    shell(DEPLOY, expect=4)


OLD_RUN = task("old", "complete", "shutdown", is_current=False)
FAILED = task("new", "failed", "shutdown", error="task: non-zero exit (1)")
RETRY = task("retry", "ready", "ready")
ROLLED_BACK = {"UpdateStatus": {"State": "rollback_started"}}


@pytest.mark.parametrize(
    ("tasks", "status", "met"),
    [
        ([OLD_RUN], {}, set()),
        ([task("new", is_current=False)], {}, set()),
        ([task("new", "preparing")], {}, set()),
        ([task("new")], {}, {"STARTED", "HEALTHY"}),
        ([task("earlier")], {}, {"STARTED", "HEALTHY"}),
        ([task("new")], {"UpdateStatus": {"State": "updating"}}, {"STARTED"}),
        ([task("earlier")], ROLLED_BACK, set()),
        ([OLD_RUN, task("new", "complete", "shutdown")], {}, {"STARTED", "COMPLETED"}),
        ([FAILED, RETRY], {}, set()),
        # The release of the first task is deployed again, and Docker has not created its new task yet.
        ([task("old", "complete", "shutdown"), OLD_RUN | {"ID": "old2"}], {}, set()),
    ],
)
def test_a_condition_is_met_only_by_the_tasks_of_this_release(tasks, status, met):
    conditions = (
        condition for condition in DependencyCondition if is_open(Dependency("web", condition), tasks, status)
    )
    assert {condition.name for condition in conditions} == met


@pytest.mark.parametrize("condition", DependencyCondition)
def test_an_optional_dependency_is_awaited_until_it_fails(condition):
    dependency = Dependency("web", condition, required=False)
    assert not is_open(dependency, [task("new", "preparing")], {})
    assert is_open(dependency, [FAILED, RETRY], {})


def is_open(dependency, tasks, status):
    """Whether the gate opens once the dependency has had these tasks for a while."""
    gate = Gate((dependency,), held=("proxy",))
    polled = verdict(service_json(RestartPolicy=ON_FAILURE) | status, tasks)
    is_migration = dependency.required and dependency.condition is DependencyCondition.COMPLETED
    service = DeployedService("web", {"old", "old2"}, {"earlier"}, is_migration=is_migration)
    service.observe(polled, 0)
    state = gate.review(service.observe(polled, STUCK_S), polled)
    return gate.is_open([state], [polled], {"old", "old2"})
