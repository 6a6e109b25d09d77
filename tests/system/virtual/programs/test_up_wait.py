"""`up --wait` applies the files, and ends with the verdict of `status --wait`, which notices what is not applied."""

import json

import pytest
import trio

from swarmtui.client.verdict.fresh_checks import CHECKS_AT_ONCE_MAX
from swarmtui.client.verdict.wait import NEW_SERVER_DELAY_S, RELOADER_DELAY_S
from tests.system.virtual.programs.edits import CHECKED, OFTEN_CHECKED, Edits
from tests.system.virtual.projects import compose, running
from tests.system.virtual.world import World, simulated

pytestmark = pytest.mark.slow

PLAIN = "command: sleep infinity"


async def time_of(world: World, line: str, code: int = 0) -> float:
    began_at = trio.current_time()
    result = await world.run(line)
    assert result.code == code, result.error
    return trio.current_time() - began_at


@simulated
async def test_it_waits_for_reloaders_only_if_it_has_left_a_task_running(world):
    edits = Edits(world)
    await edits.start(web=CHECKED)
    await world.must("down")
    without_wait_s = await time_of(world, "up -d")
    await world.must("down")
    edits.check_counts.clear()
    assert await time_of(world, "up --wait") < without_wait_s + 0.05
    assert edits.check_counts["web"] == 1
    assert await time_of(world, "up --wait") >= RELOADER_DELAY_S


@simulated
async def test_a_broken_edit_fails_it_at_the_timeout_but_not_a_plain_up(world):
    edits = Edits(world)
    await edits.start(web=CHECKED, db=CHECKED)
    edits.broken.add("web")
    await world.must("up -d")
    assert await time_of(world, "up --wait --wait-timeout 5s", code=1) >= 5
    result = await world.run("up --wait --wait-timeout 1s --format json")
    last = json.loads(result.out.splitlines()[-1])
    assert (last["Healthy"], last["Headline"]) == (False, "web UNHEALTHY")
    assert last["Failures"] == ["not working after 1 s: web is unhealthy: HTTP 500; see: swarmtui logs web"]
    await world.must("up --wait db")


@simulated
async def test_a_repair_that_the_reloader_has_yet_to_load_passes(world):
    edits = Edits(world)
    await edits.start(web=OFTEN_CHECKED)
    await edits.make_unhealthy("web")
    command = world.start("up --wait")
    await trio.sleep(RELOADER_DELAY_S - 0.5)
    edits.broken.clear()
    result = await command.wait()
    assert result.code == 0
    assert "unhealthy" not in result.out + result.error


@simulated
async def test_having_no_service_to_judge_is_a_success(world):
    compose(world, web={})
    await world.must("up --wait --scale web=0")
    await world.must_fail("status --wait")


@pytest.mark.parametrize(
    ("file", "old", "new", "said"),
    [
        ("compose.yaml", "LEVEL: a", "LEVEL: b", "web has changed in the files"),
        ("compose.yaml", "services:", f"services:\n  api: {{{PLAIN}}}", "api is new in the files"),
        ("compose.yaml", "  db:", "  # db:", "db is gone from the files"),
        ("web.env", "=a", "=b", "web has changed in the files"),
        (".env", "=a", "=b", "db is outdated, because its variables have changed (NAME)"),
        ("token.txt", "a", "b", "secret token has changed"),
    ],
)
@simulated
async def test_status_fails_until_an_edit_is_applied(world, file, old, new, said):
    web = f"{PLAIN}, environment: {{LEVEL: a}}, env_file: web.env, secrets: [token]"
    world.write(
        "compose.yaml", f"secrets: {{token: {{file: token.txt}}}}\nservices:\n  web: {{{web}}}\n  db: {{{PLAIN}}}"
    )
    world.write("web.env", "MODE=a")
    world.write(".env", "NAME=a")
    world.write("token.txt", "a")
    await world.must("up -d")
    world.write(file, (world.project / file).read_text().replace(old, new))
    assert said in await world.must_fail("status --wait")
    await world.must("up --wait")
    await world.must("status --wait")


@pytest.mark.parametrize("options", ["", "--project-directory ."])
@simulated
async def test_status_fails_until_a_new_or_deleted_override_file_is_applied(world, options):
    compose(world, web={})
    await world.must(f"{options} up -d")
    compose(world, "compose.override.yaml", web={"environment": ["MODE=dev"]})
    for _ in ("new", "deleted"):
        said = await world.must_fail("status --wait")
        assert "web has changed in the files; apply that with: swarmtui up --wait\n" in said + "\n"
        await world.must(f"{options} up --wait")
        await world.must("status --wait")
        (world.project / "compose.override.yaml").unlink(missing_ok=True)


@pytest.mark.parametrize(
    ("line", "dot_env", "shell"),
    [
        ("-f compose.yaml up -d", "", {}),
        ("up -d -f compose.yaml", "", {}),
        ("up -d", "COMPOSE_FILE=compose.yaml", {}),
        ("up -d", "", {"COMPOSE_FILE": "compose.yaml"}),
    ],
)
@simulated
async def test_an_override_file_is_no_edit_of_files_that_were_named(world, line, dot_env, shell):
    compose(world, web={})
    world.write(".env", dot_env)
    await world.must(line, environment=shell)
    compose(world, "compose.override.yaml", web={"environment": ["MODE=dev"]})
    await world.must("status --wait", environment=shell)


@simulated
async def test_status_advises_the_files_that_dot_env_names_now(world):
    compose(world, web={})
    await world.must("up -d")
    compose(world, "compose.override.yaml", web={"environment": ["MODE=dev"]})
    for dot_env, mode in (("COMPOSE_FILE=compose.yaml", None), ("", "dev")):
        world.write(".env", dot_env)
        assert "apply that with: swarmtui up --wait\n" in await world.must_fail("status --wait")
        await world.must("up --wait")
        await world.must("status --wait")
        assert [task.environment.get("MODE") for task in world.running()] == [mode]


@simulated
async def test_a_compose_file_variable_that_uses_the_shell_is_no_edit(world):
    compose(world, web={})
    compose(world, "dev.yaml", db={})
    world.write(".env", "COMPOSE_FILE=compose.yaml:${STAGE}.yaml")
    await world.must("up -d", environment={"STAGE": "dev"})
    await world.must("status --wait", environment={"STAGE": "dev"})


@simulated
async def test_status_advises_no_other_stage_after_an_up_from_another_shell(world):
    for file in ("compose.yaml", "dev.yaml", "prod.yaml"):
        compose(world, file, web={"environment": [f"FILE={file}"]}, db={})
    world.write(".env", "COMPOSE_FILE=compose.yaml:${STAGE:-dev}.yaml")
    await world.must("up -d", environment={"STAGE": "prod"})
    await world.must("-f compose.yaml -f prod.yaml up -d db")
    assert "-f compose.yaml -f prod.yaml up" in await world.must_fail("status --wait")


@pytest.mark.parametrize("listed", ["compose.yaml", "compose.yaml:prod.yaml"])
@simulated
async def test_the_advice_after_a_change_of_compose_file_works_as_printed(world, listed):
    compose(world, web={})
    compose(world, "compose.override.yaml", web={"environment": ["MODE=dev"]})
    compose(world, "prod.yaml", web={})
    await world.must("up -d")
    world.write(".env", f"COMPOSE_FILE={listed}")
    said = await world.must_fail("status --wait")
    await world.must(said.partition("apply that with: swarmtui ")[2].strip())
    await world.must("status --wait")
    await world.must("up --wait")
    assert [task.environment.get("MODE") for task in world.running()] == [None]


@simulated
async def test_a_stale_compose_file_variable_does_not_fail_the_up_of_a_procfile(world):
    world.write("Procfile", "worker: sleep infinity")
    await world.must("up -d")
    world.write(".env", "COMPOSE_FILE=gone.yaml")
    await world.must("up --wait")


@simulated
async def test_a_comment_another_shell_and_changes_by_hand_are_no_edits(world):
    compose(world, web={"environment": ["V=${V:?}"]}, db={}, tool={"profiles": ["tools"]})
    compose(world, "dev.yaml", web={"environment": ["MODE=dev"]})
    for line in ("up -d tool", "up -d db", "-f compose.yaml -f dev.yaml up -d --scale web=2 web"):
        await world.must(line, environment={"V": "1"})
    world.write("compose.yaml", (world.project / "compose.yaml").read_text() + "\n# a comment")
    for line in ("restart db", "service update --env-add A=1 db", "scale tool=2"):
        await world.must(line)
    await world.must("status --wait", environment={"V": "2", "OTHER": "1"})


@simulated
async def test_status_fails_for_an_invalid_file_and_judges_only_the_named_services(world):
    compose(world, web={}, db={})
    await world.must("up -d")
    compose(world, web={"environment": ["A=1"]}, db={}, api={})
    await world.must("status --wait db")
    world.write("compose.yaml", "services: [")
    assert "files are not applied: compose.yaml" in await world.must_fail("status --wait")


@simulated
async def test_status_fails_after_the_version_in_the_file_was_rolled_back(world):
    deploy = {"update_config": {"failure_action": "rollback"}}
    compose(world, web={"deploy": deploy})
    await world.must("up -d")
    compose(world, web={"deploy": deploy, "command": "false"})
    await world.run("up -d")
    await trio.sleep(30)
    assert "rolled back from the version in the files" in await world.must_fail("status --wait")


@pytest.mark.parametrize(
    ("line", "said"),
    [
        ("stop db", "web requires db, which is stopped"),
        ("service rm db", "web requires db, which is gone"),
        ("scale db=0", ""),
    ],
)
@simulated
async def test_status_fails_without_a_required_service(world, line, said):
    compose(world, db={}, web={"depends_on": ["db"]})
    await world.must("up -d")
    await world.must(line)
    result = await world.run("status --wait")
    assert (result.code, said in result.error) == (1 if said else 0, True)
    await world.must("up --wait")


@simulated
async def test_a_dependency_that_was_left_out_with_no_deps_is_not_required(world):
    compose(world, db={}, web={"depends_on": ["db"]})
    await world.must("up --wait --no-deps web")
    await world.must("status --wait")
    compose(world, db={}, web={"depends_on": ["db"], "environment": {"EDITED": "yes"}})
    advice = (await world.run("status --wait")).error.strip().partition("apply that with: swarmtui ")[2]
    assert advice == "up --wait --no-deps web"
    await world.must(advice)
    assert running(world) == ["web"]


@simulated
async def test_costly_checks_run_a_few_at_a_time_and_once_and_their_turns_use_up_no_time(world):
    edits = Edits(world)
    await edits.start(web=f"{CHECKED}, deploy: {{replicas: 16}}")
    edits.check_s["web"] = 1.0
    edits.check_counts.clear()
    assert await time_of(world, "status --wait --wait-timeout 3s") >= 16 / CHECKS_AT_ONCE_MAX
    assert edits.check_counts["web"] == 16


@simulated
async def test_a_pass_expires_when_the_next_check_hangs(world):
    edits = Edits(world)
    await edits.start(web=CHECKED, api=CHECKED)
    edits.broken.add("api")
    command = world.start("status --wait --wait-timeout 18s")
    await trio.sleep(3)
    edits.check_s["web"] = 100
    await trio.sleep(12)
    edits.broken.clear()
    result = await command.wait()
    assert (result.code, "web is unhealthy: its health check gets no answer" in result.error) == (1, True)


@simulated
async def test_a_service_that_was_not_judged_is_not_called_broken(world):
    await Edits(world).start(db=CHECKED, worker=PLAIN)
    await world.must("kill worker")
    await trio.sleep(1)
    verdict = json.loads((await world.run("status --wait --format json")).out)["wait"]
    assert {service["name"]: service["works"] for service in verdict["services"]} == {"db": None, "worker": False}


@simulated
async def test_a_new_server_that_listens_before_it_fails_to_load_its_code_fails_it(world):
    async def serve(task):
        async with world.network.bind(f"127.0.0.1:{task.environment['PORT']}", None, None):
            await trio.sleep(1 if task.environment["MODE"] == "broken" else float("inf"))
        task.last_line = "Worker failed to boot"
        return 3

    world.programs["server.sh"] = serve
    world.write("Procfile", "web: sh server.sh\n")
    world.write(".env", "MODE=good\n")
    assert await time_of(world, "up --wait") < NEW_SERVER_DELAY_S
    world.write(".env", "MODE=broken\n")
    assert (await world.must_fail("up --wait --wait-timeout 5s")).count("Worker failed to boot") == 1


@pytest.mark.parametrize("restart", ["always", "no"])
@simulated
async def test_each_failed_wait_prints_the_programs_error_once(world, restart):
    async def crash(task):
        task.last_line = "KeyError: 'DATABASE'"
        return 1

    world.programs["crash.sh"] = crash
    compose(world, web={"command": "sh crash.sh", "restart": restart})
    for line in ("up -d", "up --wait --wait-timeout 1s", "status --wait --wait-timeout 1s"):
        result = await world.run(line)
        assert result.code == 1
        assert (result.out + result.error).count("KeyError") == 1, line


@pytest.mark.parametrize(
    ("lines", "edited", "advice"),
    [
        (["up -d"], ".env", "swarmtui up --wait"),
        (["--env-file test.env up -d"], "test.env", "swarmtui --env-file test.env up --wait"),
        (["--profile tools up -d"], ".env", "swarmtui --profile tools up --wait"),
        (["-f compose.yaml -f dev.yaml up -d"], ".env", "swarmtui -f compose.yaml -f dev.yaml up --wait"),
        (["up -d", "up -d tool"], ".env", "swarmtui up --wait && swarmtui up --wait tool"),
        (
            ["up -d", "service create --name own -- sleep infinity"],
            ".env",
            "swarmtui up --wait && swarmtui restart own",
        ),
    ],
)
@simulated
async def test_the_advice_applies_an_edit_as_the_service_was_started(world, lines, edited, advice):
    compose(world, web={}, tool={"profiles": ["tools"]})
    compose(world, "dev.yaml", web={"environment": ["MODE=dev"]})
    for name in (".env", "test.env"):
        world.write(name, "DB=old")
    for line in lines:
        await world.must(line)
    world.write(edited, "DB=new")
    assert (await world.must_fail("status --wait")).endswith(f"apply that with: {advice}\n")
    for command in advice.split(" && "):
        await world.must(command.removeprefix("swarmtui "))
    await world.must("status --wait")
    assert world.running("web")[0].environment["DB"] == "new"
