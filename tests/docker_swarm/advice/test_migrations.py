"""The advice for a migration that fails, or that Docker rolls back, ends with the new code on the new schema."""

import json

import pytest

from tests.docker_swarm.advice.following import eventually
from tests.docker_swarm.projects import box

# It refuses to run while the file `locked` exists, and otherwise records its release.
MIGRATE = "if [ -e /db/locked ]; then echo the table is locked; exit 1; fi; echo $$RELEASE >> /db/schemas"
RETRIED = {"restart_policy": {"condition": "on-failure", "delay": "1s"}}
NOT_RETRIED = {"restart_policy": {"condition": "none"}}
WARNING = "with failure_action rollback"


def on_failure(action):
    return {"update_config": {"failure_action": action}}


class Shop:
    """A stack whose web needs a migration, but is sent at once. Its cache is the same in all releases."""

    def __init__(self, operator):
        self.operator = operator
        self.database = operator.directory / "db"
        self.database.mkdir()
        self.lock = self.database / "locked"

    def deploy(self, release, settings, *words, expect=0):
        environment = [f"RELEASE={release}"]
        web = box(environment=environment, depends_on={"migrate": {"condition": "service_completed_successfully"}})
        migrate = box(MIGRATE, settings, environment=environment, volumes=[f"{self.database}:/db"])
        self.operator.write({"web": web, "worker": box(environment=environment), "cache": box(), "migrate": migrate})
        return self.operator.deploy("--resolve-image=never", "--no-ordered", *words, expect=expect)

    def fail_second_release(self, settings):
        self.deploy(1, settings)
        self.lock.touch()
        return self.deploy(2, settings, expect=1)

    @property
    def schemas(self):
        return (self.database / "schemas").read_text().split()


@pytest.fixture
def shop(operator):
    return Shop(operator)


@pytest.mark.slow
def test_a_migration_that_is_not_retried_is_read_and_run_again(shop, operator):
    said = shop.fail_second_release(NOT_RETRIED)
    assert "app_web, app_worker already have the new release" in said
    status = operator.type("status")
    assert "service rollback app_migrate" not in said + status
    assert "the table is locked" in operator.follow(said, "new release; see:")
    shop.lock.unlink()
    operator.follow(status, "try again with:")
    operator.wait_for_status("n1: HEALTHY")
    eventually(lambda: shop.schemas == ["1", "2"], "the new schema")


@pytest.mark.release
def test_a_migration_that_is_retried_needs_only_its_cause_fixed(shop, operator):
    said = shop.fail_second_release(RETRIED)
    assert "Docker keeps retrying it" in said
    assert "service rollback app_migrate" not in said
    assert "the table is locked" in operator.follow(said, "new release; see:")
    shop.lock.unlink()
    operator.wait_for_status("n1: HEALTHY")
    eventually(lambda: shop.schemas == ["1", "2"], "the new schema")


@pytest.mark.release
def test_web_is_rolled_back_while_the_migration_stays_failed(shop, operator):
    operator.follow(shop.fail_second_release(NOT_RETRIED), "meanwhile, for example:")
    assert operator.swarm.inspect("service", "app_web")["Spec"]["TaskTemplate"]["ContainerSpec"]["Env"] == ["RELEASE=1"]
    assert [problem["subject"] for problem in operator.status()["problems"]] == ["app_migrate"]
    assert shop.schemas == ["1"]


@pytest.mark.release
def test_a_second_attempt_still_names_web_and_a_corrected_release_repairs_the_stack(shop):
    shop.fail_second_release(NOT_RETRIED)
    said = shop.deploy(2, NOT_RETRIED, "--format=json", expect=1)
    result = json.loads(next(line for line in said.splitlines() if '"Problems"' in line))
    assert result["Problems"][0]["next_step"].startswith("app_web already has the new release; see: ")
    assert "service rollback app_web" in said  # web was not sent again, so it has kept the previous release's spec
    shop.lock.unlink()
    assert "stack app is healthy" in shop.deploy(3, NOT_RETRIED)
    assert shop.schemas == ["1", "3"]


@pytest.mark.release
def test_the_named_setting_keeps_docker_from_rolling_back_a_success(shop):
    assert WARNING in shop.deploy(1, RETRIED | on_failure("rollback"))
    said = shop.deploy(2, RETRIED | on_failure("rollback"), expect=1)
    assert "the migration succeeded, but Docker took its quick exit for a failure" in said
    assert "failure_action to continue, and deploy again" in said
    eventually(lambda: shop.schemas == ["1", "2", "1"], "the previous migration to run again")
    assert WARNING not in shop.deploy(2, RETRIED | on_failure("continue"))
    assert shop.schemas == ["1", "2", "1", "2"]
    shop.lock.touch()
    assert "the table is locked" in shop.deploy(3, RETRIED | on_failure("continue"), expect=1)


@pytest.mark.release
def test_a_failure_that_docker_rolls_back_is_deployed_again(shop, operator):
    settings = NOT_RETRIED | on_failure("rollback")
    said = shop.fail_second_release(settings)
    assert "the migration succeeded" not in said
    assert "once the cause is fixed, deploy again" in said
    assert "the table is locked" in operator.follow(said, "new release; see:")
    shop.lock.unlink()
    shop.deploy(2, NOT_RETRIED | on_failure("continue"))
    assert shop.schemas == ["1", "2"]
