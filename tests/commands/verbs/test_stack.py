"""`stack deploy`, `ls`, `ps`, `services` and `rm` against the real store."""

import pytest

from swarmtui.client.secrets import Values
from swarmtui.commands.framework.errors import CommandFailed, SomeFailed
from swarmtui.commands.framework.output import Failure, Line, Note, WaitProgress
from swarmtui.interpreter.grammar import parse
from swarmtui.objects.records import Config, Secret, Service
from swarmtui.objects.states import RestartCondition
from tests.commands.fakes import FakeCluster

DB = "services:\n  db: {image: postgres, volumes: ['data:/data', './seed:/seed']}\n"
BOTH = DB + "  web: {command: serve, depends_on: [db], ports: ['8000:auto']}\n"


@pytest.fixture
def deploy(run_command, cluster, tmp_path):
    cluster.play = FakeCluster.run_services
    cluster.connections = cluster  # `Values` reads the secrets key from here
    cluster.secrets, cluster.configs = Values(cluster, Secret), Values(cluster, Config)
    (tmp_path / "app").mkdir()

    async def give(text: str, words: str = "shop"):
        (tmp_path / "app" / "stack.yaml").write_text(text)
        return (await run_command(f"stack deploy -c app/stack.yaml -d {words}")).items

    return give


async def column(run_command, line: str, field: str = "Name") -> list[str]:
    return [row.cell(field) for row in (await run_command(line)).items[0].rows]


async def test_deploy_prefixes_names_and_resolves_paths_against_the_file(deploy, run_command, cluster, tmp_path):
    assert await deploy(BOTH) == [Line("created shop_db"), Line("created shop_web")]
    assert await deploy(BOTH) == []
    await deploy(DB, "blog")
    db, web = (cluster.store.by_name(Service, name).spec for name in ("shop_db", "shop_web"))
    assert [mount.source for mount in db.task_template.container_spec.mounts] == ["shop_data", "./app/seed"]
    assert (web.depends_on[0].service, web.task_template.container_spec.dir) == ("shop_db", "./app")
    assert web.task_template.restart_policy.condition is RestartCondition.ANY
    assert (await column(run_command, "stack ls"), await column(run_command, "stack ls", "Services")) == (
        ["blog", "shop"],
        ["1", "2"],
    )
    assert await column(run_command, "stack services shop") == ["shop_db", "shop_web"]
    assert await column(run_command, "stack ps blog") == ["blog_db.1"]


async def test_deploy_overrides_manual_changes_and_reports_them(deploy, run_command):
    await deploy(DB)
    await run_command("service scale -d shop_db=3")
    assert await deploy(DB.replace("postgres", "postgres:17")) == [
        Line("updated shop_db"),
        Note("shop_db: the file overrides manual changes to: replicas"),
    ]


async def test_prune_frees_ports_first_and_like_rm_touches_nothing_else(deploy, run_command):
    await deploy(BOTH)
    await deploy(DB, "shop_two")
    await run_command("service create -d --name shop_mine -- sleep 1")
    assert await deploy(DB, "--prune") == [Line("created db")]
    assert "shop_web is no longer in the file" in (await deploy(DB))[0].text
    assert await deploy(BOTH.replace("web", "api"), "--prune shop") == [
        Line("removed shop_web"),
        Line("created shop_api"),
    ]
    await run_command("stack rm -d shop")
    assert await column(run_command, "service ls") == ["db", "shop_mine", "shop_two_db"]


async def test_a_service_of_the_same_name_is_not_taken_over(deploy, run_command):
    await run_command("service create -d --name shop_db -- sleep 1")
    with pytest.raises(SomeFailed):
        await deploy(DB)
    assert run_command.out.items == [
        Failure("shop_db: a service with that name already exists and belongs to no stack")
    ]


@pytest.mark.parametrize(("owner", "other"), [("prod", "staging"), ("", "staging"), ("prod", "")])
async def test_a_config_of_another_owner_is_shared_but_never_changed(deploy, run_command, cluster, owner, other):
    text = "services: {web: {command: serve, configs: [a]}}\nconfigs: {a: {content: one, name: shared}}"
    await deploy(text, owner)
    before = await cluster.configs.list()
    assert [type(item) for item in await deploy(text, other)] == [Line]
    with pytest.raises(SomeFailed):
        await deploy(text.replace("one", "two"), other)
    assert f"shared belongs to {'stack prod' if owner else 'no stack'}" in run_command.out.items[0].text
    assert await cluster.configs.list() == before
    assert Line("updated config shared") in await deploy(text.replace("one", "two"), owner)


async def test_a_file_does_not_change_a_config_that_only_services_made_by_hand_use(deploy, run_command, cluster):
    text = "services: {web: {command: serve, configs: [a]}}\nconfigs: {a: {content: two}}"
    await cluster.configs.create("a", "one")
    await run_command("service create -d --name mine --config a -- sleep 1")
    with pytest.raises(SomeFailed):
        await deploy(text, "")
    assert "config a belongs to no stack and has another value" in run_command.out.items[0].text
    assert (await cluster.configs.inspect("a")).data == b"one"
    assert await deploy(text.replace("two", "one"), "") == [Line("created web")]
    assert Line("updated mine") in await deploy(text, "")


@pytest.mark.parametrize(
    ("text", "words", "sentence"),
    [
        ("", "shop", "it has no services"),
        ("services: {a: {imag: x}}", "shop", "line 1"),
        (DB, "s" * 62, "shorter name"),
    ],
)
async def test_a_refused_file_prunes_nothing(deploy, run_command, text, words, sentence):
    await deploy(DB)
    with pytest.raises(CommandFailed, match=sentence):
        await deploy(text, f"--prune {words}")
    assert await column(run_command, "service ls") == ["shop_db"]


@pytest.mark.parametrize("verb", ["ps", "services", "rm"])
async def test_a_missing_stack_is_an_error(deploy, run_command, verb):
    with pytest.raises(CommandFailed, match="nothing found in stack: shop"):
        await run_command(f"stack {verb} shop")


async def test_deploy_reads_standard_input_and_waits_with_detach_false(deploy, run_command, autojump_clock):
    last = (await run_command("stack deploy -c - --detach=false shop", read_input=DB.encode())).items[-1]
    assert isinstance(last, WaitProgress)
    assert last.text == "Service shop_db converged"


def test_an_option_value_that_looks_like_a_boolean_flag_stays_a_value():
    arguments = parse(["service", "create", "-d=true", "-e", "-q=true", "--", "run", "-d=false"]).arguments
    assert (arguments.get_flag("detach"), arguments.get_flag("quiet")) == (True, False)
    assert (arguments.get_texts("env"), arguments.get_texts("command")) == (("-q=true",), ("run", "-d=false"))
