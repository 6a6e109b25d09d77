"""`stack deploy` on three nodes: no task of web ever runs on an older schema, and the advice finishes it."""

import json
import signal

import pytest

from swarmtui.objects.local_volumes import SHARED_LABEL
from tests.docker_swarm import projects
from tests.docker_swarm.advice.following import Operator, eventually
from tests.docker_swarm.projects import PASSWORD, REGISTRY, private_registry
from tests.docker_swarm.real_swarm import real_swarm
from tests.support.real_engine.container_engine import IMAGE, busybox_archive, why_unavailable

pytestmark = pytest.mark.release

ORDERED = ("--resolve-image=never",)
# It records that it has begun, pauses while the file `slow` exists, and fails while `locked` does.
MIGRATE = (
    "echo $$RELEASE >> /db/runs; while [ -e /db/slow ]; do sleep 0.2; done; "
    "if [ -e /db/locked ]; then echo the table is locked; exit 1; fi; echo $$RELEASE > /db/schema"
)
SERVE = "echo $$RELEASE on $$(cat /db/schema) >> /db/served; exec sleep 1000"
NOT_RETRIED = {"restart_policy": {"condition": "none"}}
RETRIED = {"restart_policy": {"condition": "on-failure", "delay": "1s"}}
RETRIED_LATER = {"restart_policy": {"condition": "on-failure", "delay": "60s"}}  # a second deploy sees no exit
JOB = RETRIED | {"mode": "replicated-job"}
COMPLETED = {"condition": "service_completed_successfully"}
HEALTHY = {"condition": "service_healthy"}


def box(command="exec sleep 1000", deploy=None, **keys):
    """All nodes run on this machine, so they share the directory of the database."""
    return projects.box(command, {"labels": {SHARED_LABEL: "/db"}} | (deploy or {}), **keys)


def check(command):
    return {"test": ["CMD-SHELL", command], "interval": "500ms", "retries": 2}


class Shop(Operator):
    """A database, its migration, a web server that needs both, and a worker that depends on nothing."""

    def __init__(self, directory, swarm):
        super().__init__(directory, swarm)
        self.database = directory / "db"
        self.database.mkdir()

    def release(self, number, migration=NOT_RETRIED, **changes):
        shared = {"environment": [f"RELEASE={number}"], "volumes": [f"{self.database}:/db"]}
        web_deploy = {"replicas": 3, "update_config": {"parallelism": 3, "monitor": "1s"}}
        services = {
            "db": box(healthcheck=check("true")),
            "migrate": box(MIGRATE, migration, depends_on={"db": HEALTHY}, **shared),
            "web": box(
                SERVE, web_deploy, depends_on={"db": HEALTHY, "migrate": COMPLETED}, secrets=["token"], **shared
            ),
            "worker": box(**shared),
        }
        services = {name: services.get(name, {}) | changes.get(name, {}) for name in services | changes}
        self.write(services, secrets={"token": {"content": f"token-{number}"}})

    def result(self, *words, expect=0):
        """Deploy in stages, and return the JSON result and the standard error."""
        done = self.run(*self.options, "stack", "deploy", "--format=json", *ORDERED, *words, expect=expect)
        return json.loads(done.stdout.splitlines()[-1]), done.stderr

    def state_of(self, name):
        service = self.swarm.get(f"/services/{name}")
        return service["Spec"], service.get("PreviousSpec"), self.swarm.running_tasks(name)

    def lines(self, name):
        path = self.database / name
        return path.read_text().splitlines() if path.exists() else []


@pytest.fixture(scope="module")
def swarm():
    if reason := why_unavailable():
        pytest.skip(reason)
    with real_swarm(workers=2) as swarm:
        yield swarm


@pytest.fixture
def shop(swarm, tmp_path):
    shop = Shop(tmp_path, swarm)
    yield shop
    swarm.clear()
    assert all(line.split()[0] == line.split()[-1] for line in shop.lines("served"))


@pytest.mark.parametrize("migration", [NOT_RETRIED, RETRIED_LATER, JOB], ids=["not-retried", "retried", "job"])
def test_a_failed_migration_holds_web_back_until_its_correction(shop, migration):
    shop.release(1, migration)
    result, _ = shop.result()
    assert (result["Healthy"], len(result["Updated"]), result["NotUpdated"]) == (True, 4, [])
    assert shop.lines("runs") == ["1"]
    web = shop.state_of("app_web")

    (shop.database / "locked").touch()
    shop.release(2, migration)
    for _ in range(2):
        result, errors = shop.result(expect=1)
        assert [problem["subject"] for problem in result["Problems"]] == ["app_migrate"]
        assert (result["Updated"], result["NotUpdated"]) == (["app_db", "app_worker"], ["app_web"])
        assert "| the table is locked" in errors, errors
        assert "deploy again to update app_web" in errors
        assert shop.state_of("app_web") == web

    shop.release(3, migration, migrate={"command": ["sh", "-c", MIGRATE.replace("locked ]", "nothing ]")]})
    shop.result()
    assert shop.lines("runs").count("3") == 1
    assert shop.lines("served") == ["1 on 1"] * 3 + ["3 on 3"] * 3
    assert shop.state_of("app_web")[1] == web[0]
    specs = [shop.state_of(name)[0] for name in shop.names("service")]
    shop.deploy("--resolve-image=never", "--detach")
    assert [shop.state_of(name)[0] for name in shop.names("service")] == specs


def test_the_advised_retry_and_another_deploy_finish_the_release(shop):
    (shop.database / "locked").touch()
    shop.release(1)
    _, errors = shop.result(expect=1)
    assert "app_web" not in shop.names("service")
    (shop.database / "locked").unlink()
    shop.follow(errors, "try again with:")
    shop.result()
    assert shop.lines("runs") == ["1", "1"]


def test_an_earlier_run_of_the_same_release_does_not_count(shop):
    for number in (1, 2, 1):
        shop.release(number)
        shop.result()
    assert shop.lines("runs") == ["1", "2", "1"]


@pytest.mark.parametrize("migration", [NOT_RETRIED, JOB], ids=["service", "job"])
def test_after_ctrl_c_or_a_timeout_the_next_deploy_waits_for_the_same_run(shop, migration):
    shop.release(1, migration, old=box())
    shop.result()
    web = shop.state_of("app_web")
    (shop.database / "slow").touch()
    shop.release(2, migration)
    with shop.deploying(*ORDERED, "--prune") as process:
        assert any(line.startswith("app_migrate:") for line in process.stdout)
        eventually(lambda: shop.lines("runs") == ["1", "2"], "the migration to begin")
        process.send_signal(signal.SIGINT)
        last_line = process.stdout.read().splitlines()[-1]
    # The migration still runs and may yet fail, so it is not called updated.
    assert "interrupted; sent to Docker: " in last_line
    assert "app_migrate; not updated: app_web; deploy again to finish; --no-ordered would send app_web" in last_line

    result, _ = shop.result("--prune", "--timeout=12s", expect=1)
    assert (result["Headline"], result["NotUpdated"]) == ("app_migrate UNFINISHED", ["app_web"])
    assert shop.state_of("app_web") == web
    assert "app_old" in shop.names("service")

    with shop.deploying(*ORDERED, "--prune") as process:
        assert any(line.startswith("app_migrate:") for line in process.stdout)
        (shop.database / "slow").unlink()
        assert "stack app is healthy" in process.stdout.read()
    assert shop.lines("runs") == ["1", "2"]
    assert "app_old" not in shop.names("service")


def test_two_deploys_of_one_release_keep_the_spec_to_roll_back_to(shop):
    shop.release(1, JOB)
    shop.result()
    first_spec = shop.state_of("app_web")[0]
    (shop.database / "slow").touch()
    shop.release(2, JOB)
    with shop.deploying(*ORDERED) as first:
        assert any(line.startswith("app_migrate:") for line in first.stdout)
        eventually(lambda: shop.lines("runs") == ["1", "2"], "the migration to begin")
        with shop.deploying(*ORDERED) as second:
            assert any(line.startswith("app_migrate:") for line in second.stdout)
            (shop.database / "slow").unlink()
            assert "stack app is healthy" in first.stdout.read()
            assert "stack app is healthy" in second.stdout.read()
    assert shop.state_of("app_web")[1] == first_spec


@pytest.mark.parametrize("action", ["pause", "rollback"])
def test_an_unhealthy_database_holds_back_the_migration(shop, action):
    shop.release(1)
    shop.result()
    deploy = {"update_config": {"failure_action": action, "monitor": "5s"}, "restart_policy": {"delay": "100ms"}}
    shop.release(2, db={"healthcheck": check("false"), "deploy": deploy})
    result, errors = shop.result(expect=1)
    assert (result["Updated"], result["NotUpdated"]) == (["app_worker"], ["app_migrate", "app_web"])
    assert "its health check" in errors
    assert ("app_worker kept the new release" in errors) is (action == "rollback")
    assert shop.lines("runs") == ["1"]
    shop.release(2)
    shop.result()
    assert shop.lines("served")[-1] == "2 on 2"


def test_a_dependency_that_exits_instead_of_being_healthy_fails_the_deploy(shop):
    shop.write({"db": box("true", RETRIED), "web": box(depends_on={"db": HEALTHY})})
    result, errors = shop.result(expect=1)
    assert (result["Headline"], result["NotUpdated"]) == ("app_db EXITED", ["app_web"])
    assert "it has exited, so it cannot be healthy" in errors


def test_service_started_waits_for_a_start_but_not_for_health(shop):
    def write(image):
        cache = box(healthcheck=check("test -e /db/up") | {"start_period": "5m"}, volumes=[f"{shop.database}:/db"])
        web = box("touch /db/up; exec sleep 1000", volumes=[f"{shop.database}:/db"], depends_on=["cache"])
        shop.write({"cache": cache | image, "web": web})

    write({"command": ["no-such-program"], "healthcheck": {"disable": True}})
    result, _ = shop.result(expect=1)
    assert result["NotUpdated"] == ["app_web"]
    write({})
    shop.result()


def test_a_dependency_without_tasks_or_an_optional_one_that_fails_holds_nothing_back(shop):
    optional = {"required": False}
    depends_on = {"off": HEALTHY, "seed": COMPLETED | optional, "debug": HEALTHY | optional}
    services = {"off": box(deploy={"replicas": 0}), "seed": box("exit 1", RETRIED), "debug": box(profiles=["debug"])}
    shop.write(services | {"web": box(depends_on=depends_on)})
    result, _ = shop.result(expect=1)  # because seed keeps failing
    assert (result["Updated"], result["NotUpdated"]) == (["app_off", "app_web"], [])


def test_every_stage_gets_the_login_for_a_private_image(shop, swarm):
    image = f"{REGISTRY}/shop"
    with private_registry(swarm):
        swarm.docker("login", "--username=tester", "--password-stdin", REGISTRY, stdin=PASSWORD.encode())
        swarm.docker("import", "--change=ENV PRIVATE=1", "-", image, stdin=busybox_archive())
        swarm.docker("push", image)
        shop.release(1, web={"image": image})
        shop.result()
        swarm.docker("logout", REGISTRY)
    assert set(swarm.docker("service", "ps", "--format={{.Node}}", "app_web").split()) == {"n1", "n2", "n3"}


def image_with_check(swarm, name, options):
    """Give each node an image whose check passes once /db/up exists."""
    for node in swarm.nodes:
        container = node.docker("create", IMAGE, "true")
        node.docker("commit", f"--change=HEALTHCHECK --interval=1s {options} CMD test -e /db/up", container, name)
    return name


@pytest.mark.parametrize("migration", [NOT_RETRIED, JOB], ids=["service", "job"])
def test_a_migration_that_its_own_check_stops_holds_web_back_and_its_images_check_is_off(shop, swarm, migration):
    shop.options = ("--docker", "n1,n2,n3", "--write")
    migrate = {
        "image": image_with_check(swarm, "checked:1", "--retries=2"),
        "command": ["sh", "-c", f"trap 'exit 0' TERM; {MIGRATE}"],
        "stop_grace_period": "1m",
    }
    (shop.database / "slow").touch()
    shop.release(1, migration, migrate=migrate | {"healthcheck": check("false")})
    for _ in range(2):
        result, errors = shop.result(expect=1)
        assert (result["Headline"], result["NotUpdated"]) == ("app_migrate UNHEALTHY", ["app_web"])
        assert "healthcheck: {disable: true}" in errors
    (shop.database / "slow").unlink()
    shop.release(1, migration, migrate=migrate | {"command": ["sh", "-c", f"sleep 5; {MIGRATE}"]})
    shop.result()
    assert shop.lines("served") == ["1 on 1"] * 3


@pytest.mark.parametrize("node", ["n1", "n2"], ids=["with-a-context", "without-one"])
def test_service_started_does_not_wait_for_the_images_check(shop, swarm, node):
    volumes = [f"{shop.database}:/db"]
    image = image_with_check(swarm, "patient:1", "--start-period=1h")
    cache = box(deploy={"placement": {"constraints": [f"node.hostname=={node}"]}}, image=image, volumes=volumes)
    shop.write({"cache": cache, "web": box("touch /db/up; exec sleep 1000", volumes=volumes, depends_on=["cache"])})
    result, _ = shop.result()
    assert result["Healthy"]


def test_the_advice_for_a_job_on_a_dead_node_ends_the_wait(tmp_path):
    if reason := why_unavailable():
        pytest.skip(reason)
    with real_swarm(workers=1) as swarm:
        shop = Shop(tmp_path, swarm)
        (shop.database / "slow").touch()
        migrate = box(MIGRATE, JOB | NOT_RETRIED, environment=["RELEASE=1"], volumes=[f"{shop.database}:/db"])
        shop.write({"migrate": migrate, "web": box(depends_on={"migrate": COMPLETED})})
        swarm.docker("node", "update", "--availability=pause", "n1")
        with shop.deploying(*ORDERED) as process:
            eventually(lambda: shop.lines("runs"), "the migration to begin")
            swarm.docker("node", "update", "--availability=active", "n1")
            swarm.nodes[1].kill()
            assert any("app_migrate: its run is on n2, which is down" in line for line in process.stdout)
        (shop.database / "slow").unlink()
        result, _ = shop.result("--timeout=20s", expect=1)
        assert result["NotUpdated"] == ["app_web"]
        assert any("run it again with:" in problem["next_step"] for problem in result["Problems"])
        assert shop.lines("runs") == ["1"]
        with shop.deploying(*ORDERED) as process:
            shop.follow(next(line for line in process.stdout if "which is down" in line), "run it again with:")
            output = process.stdout.read()
            assert process.wait() == 0, output
        assert shop.lines("runs") == ["1", "1"]
