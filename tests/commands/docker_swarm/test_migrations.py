"""No rollback is advised for a migration, and a deploy says when Docker makes one.

`tests/docker_swarm/advice/` follows this advice on a real swarm.
"""

import pytest

from swarmtui.commands.docker_swarm.deploy.migrations import with_new_release
from swarmtui.health.swarm_deploy import STUCK_S, SUCCESS_ROLLED_BACK, DeployedService
from swarmtui.health.troubles import Trouble, TroubleKind
from swarmtui.health.verdict import find_troubles
from swarmtui.objects.migrations import MIGRATION_LABEL
from tests.commands.docker_swarm.stack_files import DRY_RUN, WEB, write
from tests.commands.docker_swarm.stack_files import shell as shell
from tests.docker_swarm.listed_objects import JUST_STARTED, ON_FAILURE, PORTS, service_json, task, verdict

NEVER = {"Condition": "none"}
OLD_RUN = task("old", "complete", "shutdown", is_current=False)
FAILED_RUN = task("new", "failed", "shutdown", error="task: non-zero exit (1)")
ROLLBACK = "roll back with: swarmtui service rollback web"


def updated(state, **template):
    service = service_json(**template)
    previous = service_json(ContainerSpec={"Image": "old"})
    return service | {"PreviousSpec": previous["Spec"], "UpdateStatus": {"State": state}}


def labelled(service):
    service["Spec"]["Labels"] = {MIGRATION_LABEL: "true"}
    return service


def status_advice(service, tasks):
    (trouble,) = find_troubles([verdict(service, tasks)], None, 0, migration_names=(), is_swarm=True)
    return trouble.see


def deploy_trouble(service, tasks, *, is_migration=True):
    health = DeployedService("web", {"old"}, is_migration=is_migration)
    for now in (0, STUCK_S):
        health.observe(verdict(service, tasks), now)
    return health.trouble


@pytest.mark.parametrize("policy", [ON_FAILURE, NEVER])
def test_a_failed_migration_gets_its_logs_and_no_rollback(policy):
    service = labelled(updated("paused", RestartPolicy=policy))
    for advice in (status_advice(service, [OLD_RUN, FAILED_RUN]), deploy_trouble(service, [FAILED_RUN]).see):
        assert advice.startswith("see: swarmtui logs web")
        assert "rollback" not in advice
        assert ("--force --detach web" in advice) is (policy == NEVER)


@pytest.mark.parametrize(
    ("service", "other_tasks"),
    [
        (updated("paused"), []),
        (updated("paused", RestartPolicy=ON_FAILURE), []),  # a worker, which only resembles a migration
        (updated("paused", RestartPolicy=ON_FAILURE, ports=PORTS), []),
        (updated("paused", RestartPolicy=ON_FAILURE), [task("serving", slot=2, is_current=False) | JUST_STARTED]),
    ],
)
def test_a_server_is_still_rolled_back(service, other_tasks):
    assert status_advice(service, [FAILED_RUN, *other_tasks]).startswith(ROLLBACK)


@pytest.mark.parametrize(
    ("previous", "is_offered"),
    [
        ({"PreviousSpec": service_json(ContainerSpec={"Image": "old"})["Spec"]}, True),
        ({"PreviousSpec": service_json()["Spec"]}, False),  # the same file was deployed twice
        ({}, False),  # the first deploy
    ],
)
def test_a_service_with_the_new_release_gets_a_rollback_if_docker_has_an_older_version(previous, is_offered):
    trouble = Trouble("migrate", TroubleKind.FAILED, "it has failed", "see: swarmtui logs migrate")
    advice = with_new_release(trouble, {"web"}, [verdict(service_json() | previous, [task("new")])], {"migrate"}).see
    assert advice.startswith("web already has the new release; see: swarmtui logs migrate")
    assert advice.endswith("swarmtui service rollback web") is is_offered


@pytest.mark.parametrize(
    ("state", "migrations", "is_named", "is_offered"),
    [
        ("rollback_completed", (), True, True),
        ("rollback_paused", (), True, True),
        ("rollback_completed", ("web",), True, False),  # that would run the previous migration
        ("paused", (), False, False),
    ],
)
def test_after_a_rollback_the_services_that_kept_the_release_are_named(state, migrations, is_named, is_offered):
    api = updated(state)
    api["Spec"]["Name"] = "api"
    web = service_json() | {"PreviousSpec": service_json(ContainerSpec={"Image": "old"})["Spec"]}
    verdicts = [verdict(api, [task("old")]), verdict(web, [task("new")])]
    trouble = Trouble("api", TroubleKind.ROLLED_BACK, "it has failed", "see: swarmtui service ps api")
    advice = with_new_release(trouble, {"api", "web"}, verdicts, migrations).see
    assert advice.startswith("web kept the new release; see:") is is_named
    assert advice.endswith("swarmtui service rollback web") is is_offered


def test_a_service_with_a_local_volume_is_named_but_gets_no_rollback():
    mount = {"Type": "volume", "Source": "data", "Target": "/data"}
    database = updated("completed", ContainerSpec={"Mounts": [mount]})
    trouble = Trouble("migrate", TroubleKind.FAILED, "it has failed", "see: swarmtui logs migrate")
    advice = with_new_release(trouble, {"web"}, [verdict(database, [task("new")])], {"migrate"}).see
    assert advice == "web already has the new release; see: swarmtui logs migrate"


def test_a_migration_that_fits_on_no_node_gets_no_rollback():
    service = labelled(updated("updating", RestartPolicy=ON_FAILURE))
    tasks = [OLD_RUN, task("new", "pending", node="", error="no suitable node")]
    for advice in (status_advice(service, tasks), deploy_trouble(service, tasks).see):
        assert advice == "see: swarmtui service ps --no-trunc web"


@pytest.mark.parametrize("state", ["rollback_paused", "rollback_completed"])
@pytest.mark.parametrize(("end", "is_migration"), [("complete", True), ("failed", True), ("complete", False)])
def test_a_rollback_is_blamed_on_a_quick_success_only_if_a_migration_succeeded(state, end, is_migration):
    tasks = [OLD_RUN, task("new", end, "shutdown", is_current=False), task("again", "complete", "shutdown")]
    trouble = deploy_trouble(updated(state, RestartPolicy=ON_FAILURE), tasks, is_migration=is_migration)
    assert (SUCCESS_ROLLED_BACK in trouble.detail) is (end == "complete" and is_migration)
    if is_migration:
        assert "swarmtui service" not in trouble.see  # its spec is the previous release's, which must not run again


@pytest.mark.slow
@pytest.mark.parametrize(
    ("config", "dependency", "warns"),
    [
        ({"failure_action": "rollback"}, {"condition": "service_completed_successfully"}, True),
        ({"failure_action": "rollback"}, {"condition": "service_completed_successfully", "required": False}, True),
        ({"failure_action": "rollback"}, {"condition": "service_started"}, False),
        (
            {"failure_action": "rollback", "max_failure_ratio": 1},
            {"condition": "service_completed_successfully"},
            False,
        ),
        ({"failure_action": "continue"}, {"condition": "service_completed_successfully"}, False),
    ],
)
def test_the_preview_warns_of_a_migration_that_docker_would_roll_back(shell, config, dependency, warns):
    deploy = {"update_config": config}
    web = WEB | {"deploy": deploy, "depends_on": {"migrate": dependency}}
    write({"web": web, "migrate": {"image": "box:1", "deploy": deploy}})
    result = shell(f"{DRY_RUN} --no-ordered")
    warned = [line.partition(":")[0] for line in result.err.splitlines() if "failure_action to continue" in line]
    assert warned == (["shop_migrate"] if warns else [])
    assert f"UpdateConfig.FailureAction: {config['failure_action']}" in result.out


@pytest.mark.slow
@pytest.mark.parametrize(
    ("check", "test"),
    [(None, ["NONE"]), ({"interval": "1s"}, ["NONE"]), ({"test": ["CMD", "true"]}, ["CMD", "true"])],
)
def test_a_migration_is_labelled_and_gets_no_health_check_from_its_image(shell, check, test):
    migrate = {"image": "box:1", "healthcheck": check, "deploy": {"labels": ["team=shop"]}}
    write(
        {"migrate": migrate, "api": WEB | {"depends_on": {"migrate": {"condition": "service_completed_successfully"}}}}
    )
    services = shell(f"{DRY_RUN} --format json").json[0]["Services"]
    of_api, of_migration = ({field["Field"]: field["New"] for field in service["Fields"]} for service in services)
    assert of_migration["Healthcheck.Test"] == test
    assert (of_migration[f"Labels.{MIGRATION_LABEL}"], of_migration["Labels.team"]) == ("true", "shop")
    assert of_api.keys().isdisjoint({"Healthcheck.Test", f"Labels.{MIGRATION_LABEL}"})


@pytest.mark.parametrize(("mark", "kinds"), [(labelled, []), (dict, [TroubleKind.EXITED])])
def test_status_expects_a_labelled_migration_with_a_port_to_exit(mark, kinds):
    completed = verdict(mark(service_json(RestartPolicy=NEVER, ports=PORTS)), [task("new", "complete", "shutdown")])
    troubles = find_troubles([completed], None, 0, migration_names=(), is_swarm=True)
    assert [trouble.kind for trouble in troubles] == kinds
