"""The `service` commands, against the fake cluster."""

import errno

import attrs
import pytest
import trio

from swarmtui.client.errors import NoQuorum, Refused
from swarmtui.commands.framework.errors import CommandFailed, FailedWith, SomeFailed, TryLater, WrongUsage
from swarmtui.commands.framework.output import Failure, Inspection, Line, Listing, Note, WaitProgress
from swarmtui.objects.image_label import image_label
from swarmtui.objects.operations import Update
from swarmtui.objects.records import Cluster, Service
from swarmtui.objects.specs import GlobalMode, HealthConfig, PortConfig, ReplicatedMode
from swarmtui.objects.states import PublishMode, RestartCondition, TaskState
from swarmtui.wire.host_calls import PublishedPort
from tests.commands.fakes import FakeCluster


async def test_create_builds_the_spec_that_its_options_name(run_command, cluster):
    out = await run_command(
        "service create -d --name web --replicas 3 -e A=1 -e A=2 -l tier=front --container-label x=y "
        "--constraint 'node.labels.zone != c' --placement-pref spread=node.labels.zone -p 8080:auto "
        "--restart-condition on-failure --restart-delay 2s --restart-max-attempts 4 --restart-window 1m "
        "--reserve-memory 64MB --limit-cpu 0.5 --replicas-max-per-node 2 --stop-signal INT --stop-grace-period 3s "
        "-w /tmp -- python app.py --port {{.Task.Port}}"
    )
    service = cluster.service("web")
    spec = service.spec
    template = spec.task_template
    assert out.items == [Line(service.id, "ID")]
    assert spec.mode == ReplicatedMode(3)
    assert spec.labels == {"tier": "front"}
    assert template.container_spec.args == ("python", "app.py", "--port", "{{.Task.Port}}")
    assert template.container_spec.env == ("A=2",)
    assert template.container_spec.labels == {"x": "y"}
    assert template.container_spec.dir == "/tmp"
    assert template.container_spec.stop_signal == "SIGINT"
    assert template.container_spec.stop_grace_period_ns == 3_000_000_000
    assert template.container_spec.image.startswith("python:")
    assert template.placement.constraints == ("node.labels.zone != c",)
    assert template.placement.preferences == ("node.labels.zone",)
    assert template.placement.max_replicas == 2
    assert template.restart_policy.condition is RestartCondition.ON_FAILURE
    assert template.restart_policy.delay_ns == 2_000_000_000
    assert template.restart_policy.max_attempts == 4
    assert template.resources.reservations.memory_bytes == 64 * 1024**2
    assert template.resources.limits.nano_cpus == 500_000_000
    assert spec.endpoint_spec.ports == (PortConfig(8080, 0),)


async def test_a_command_whose_first_word_is_empty_is_refused(run_command, cluster):
    await run_command("service create -d --name web -- sleep 100")
    for words in ("create -d --name other -- ''", "create -d --name other -- '' x", "update -d web -- ''"):
        with pytest.raises(WrongUsage, match=r"^the command must name a program; its first argument is empty$"):
            await run_command(f"service {words}")
    assert cluster.service("web").spec.task_template.container_spec.args == ("sleep", "100")


async def test_create_shows_progress_until_the_service_converges(run_command, cluster, autojump_clock):
    cluster.play = FakeCluster.run_services
    out = await run_command("service create --name web --replicas 2 -- sleep 100")
    progress = [item for item in out.items if isinstance(item, WaitProgress)]
    assert progress[-1].done
    assert (progress[-1].running, progress[-1].wanted) == (2, 2)
    assert [slot.name for slot in progress[-1].slots] == ["1", "2"]


async def test_create_with_quiet_prints_only_the_id(run_command, cluster, autojump_clock):
    cluster.play = FakeCluster.run_services
    out = await run_command("service create -q --name web -- sleep 100")
    assert [type(item) for item in out.items] == [Line]


async def test_create_says_that_its_published_port_is_taken(run_command, cluster, autojump_clock):
    cluster.play = FakeCluster.run_services
    taken = "Address already in use; tried again every second"
    cluster.host.published = (PublishedPort(8080, "web", trouble=taken), PublishedPort(8081, "other", trouble=taken))
    out = await run_command("service create -q --name web -p 8080:auto -- sleep 100")
    assert [item.text for item in out.items if isinstance(item, Note)] == [
        "port 8080 of web is not listening: Address already in use; tried again every second; "
        "free it; or publish another port, and change every address that has the old one",
        "done, but not healthy (web UNREACHABLE)",
    ]


async def test_create_fails_with_the_reason_if_a_task_fails_for_good(run_command, cluster, autojump_clock):
    cluster.play = lambda cluster: cluster.run_services_once(TaskState.FAILED, "task: non-zero exit (3): no such table")
    with trio.fail_after(20), pytest.raises(CommandFailed) as failed:
        await run_command("service create --name once --restart-condition none -- migrate")
    assert str(failed.value) == (
        "once: 1 of 1 tasks failed and will not be restarted: task: non-zero exit (3): no such table; "
        "see: swarmtui service ps once"
    )


async def test_create_succeeds_when_its_task_completes(run_command, cluster, autojump_clock):
    cluster.play = lambda cluster: cluster.run_services_once(TaskState.COMPLETE)
    with trio.fail_after(20):
        out = await run_command("service create --name once --restart-condition on-failure -- migrate")
    progress = [item for item in out.items if isinstance(item, WaitProgress)]
    assert progress[-1].done
    assert (progress[-1].running, progress[-1].wanted, progress[-1].word, progress[-1].text) == (1, 1, "completed", "")


async def test_variables_come_from_env_files_and_the_callers_environment(run_command, cluster, tmp_path):
    (tmp_path / "some.env").write_text("# theirs\nCOLOR=green\nexport SIZE='2 m'\n")
    run_command.environment["FOO"] = "from the shell"
    await run_command("service create -d --name web --env-file some.env -e FOO -e ABSENT -e COLOR=blue -- sleep 100")
    env = cluster.service("web").spec.task_template.container_spec.env
    assert env == ("COLOR=blue", "SIZE=2 m", "FOO=from the shell")
    run_command.environment["FOO"] = "later"
    await run_command("service update -d --env-add FOO --env-add ABSENT web")
    assert cluster.service("web").spec.task_template.container_spec.env[-1] == "FOO=later"
    run_command.environment["FOO"] = "a{{b"
    await run_command("service update -d --env-add FOO web")
    assert cluster.service("web").spec.task_template.container_spec.env[-1] == 'FOO=a{{"{{"}}b'
    run_command.environment["FOO"] = "caf\udce9"
    with pytest.raises(WrongUsage, match="the variable FOO is not valid UTF-8"):
        await run_command("service update -d --env-add FOO web")
    (tmp_path / "half.env").write_text("PASS=pa$word\n")
    out = await run_command("service create -d --name half --env-file half.env -- sleep 100")
    assert "--env-file half.env: line 1: PASS refers to a variable that is not set" in out.items[0].text
    with pytest.raises(CommandFailed, match=r"^cannot read --env-file none.env: No such file or directory$"):
        await run_command("service create -d --name b --env-file none.env -- sleep 100")
    (tmp_path / "some.env").write_text("A={{name}}")  # the program's own template syntax
    await run_command("service create -d --name b --env-file some.env -- sleep 100")
    assert cluster.service("b").spec.task_template.container_spec.env == ('A={{"{{"}}name}}',)


async def test_a_program_that_listens_on_its_published_port_itself_is_not_scaled(run_command):
    """The new tasks could never start, so `scale` would wait forever."""
    await run_command("service create -d --name own -p 8000:8000 -- serve")
    for line in ("service scale own=2", "service update --replicas 2 own"):
        with pytest.raises(
            CommandFailed, match=r"^own: its program listens on port 8000 itself, so only one task can run"
        ):
            await run_command(line)
    await run_command("service update -d --replicas 2 --publish-rm 8000 own")


async def test_create_without_a_command_says_where_it_goes(run_command):
    with pytest.raises(WrongUsage, match="put it after --"):
        await run_command("service create --name web")


async def test_create_refuses_an_unknown_template(run_command):
    with pytest.raises(WrongUsage, match=r"did you mean \{\{.Task.Slot\}\}"):
        await run_command("service create --name web -- echo {{.Task.Slto}}")


async def test_create_of_a_name_that_exists_is_refused(run_command):
    await run_command("service create -d --name web -- sleep 1")
    with pytest.raises(Refused, match="WEB already exists"):
        await run_command("service create -d --name WEB -- sleep 1")


async def test_create_makes_a_global_service_and_refuses_replicas_for_it(run_command, cluster):
    await run_command("service create -d --name agent --mode global -- sleep 1")
    assert cluster.service("agent").spec.mode == GlobalMode()
    with pytest.raises(WrongUsage, match="--replicas requires replicated mode"):
        await run_command("service create -d --name b --mode global --replicas 2 -- sleep 1")


async def test_create_of_a_nameless_service_gives_it_a_name(run_command, cluster):
    await run_command("service create -d -- sleep 1")
    assert cluster.store.all(Service)[0].name.startswith("service-")


async def test_ls_shows_dockers_columns(run_command, cluster):
    cluster.play = FakeCluster.run_services
    await run_command(
        "service create -d --name web --replicas 3 -p 8080:auto --replicas-max-per-node 2 -- python app.py"
    )
    (listing,) = (await run_command("service ls")).items
    assert isinstance(listing, Listing)
    service = cluster.service("web")
    assert [column.heading for column in listing.columns] == ["ID", "NAME", "MODE", "REPLICAS", "IMAGE", "PORTS"]
    assert listing.rows[0].values == {
        "ID": service.id[:12],
        "Name": "web",
        "Mode": "replicated",
        "Replicas": "3/3 (max 2 per node)",
        "Image": service.spec.task_template.container_spec.image,
        "Ports": "127.0.0.1:8080->auto/tcp",
        "ListeningPorts": [],
    }


async def test_ls_filters_and_refuses_unknown_ones(run_command):
    await run_command("service create -d --name web -l tier=front -- sleep 1")
    await run_command("service create -d --name api --mode global -- sleep 1")
    for words, names in (
        ("name=we", ["web"]),
        ("label=tier", ["web"]),
        ("label=tier=back", []),
        ("label=tier --filter label=tier=back", []),
        ("label=tier --filter label=tier=front", ["web"]),
        ("mode=global", ["api"]),
        ("name=web --filter name=api", ["api", "web"]),
    ):
        (listing,) = (await run_command(f"service ls --filter {words}")).items
        assert [row.values["Name"] for row in listing.rows] == names, words
    with pytest.raises(WrongUsage, match="invalid filter 'nme'; did you mean name"):
        await run_command("service ls --filter nme=x")


async def test_listings_without_a_quorum_are_marked_stale(run_command, cluster):
    await run_command("service create -d --name web -- sleep 1")
    cluster.stale, cluster.leader = True, None
    cluster.states = {"n1": "down", "n2": "down"}
    out = await run_command("service ls")
    note, listing = out.items
    assert note == Note(
        f"stale: no quorum, 1 of 3 managers reachable, 2 needed; state as of index {cluster.store.index}"
    )
    assert listing.rows[0].values["Stale"] is True
    with pytest.raises(NoQuorum):
        await run_command("service ls --consistent")


async def test_ps_indents_older_tasks_of_a_slot(run_command, cluster):
    cluster.play = FakeCluster.run_services
    await run_command("service create -d --name web --replicas 2 -- sleep 1")
    first = cluster.store.tasks(slot=1, service_id=cluster.service("web").id)[0]
    failed = attrs.evolve(first.status, state=first.status.state.FAILED, pid=0, error="task: non-zero exit (1): boom")
    cluster.add_task(
        attrs.evolve(first, id="old".ljust(25, "z"), status=failed, desired_state=first.desired_state.SHUTDOWN)
    )
    (listing,) = (await run_command("service ps web")).items
    assert [row.cell("Name") for row in listing.rows] == ["web.1", " \\_ web.1", "web.2"]
    values = {row.values["ID"]: row.values for row in listing.rows}
    assert values[first.id[:12]]["PID"] == first.status.pid
    assert values[first.id[:12]]["CurrentState"] == "Running 3 minutes ago"
    assert values[first.id[:12]]["NodeID"] == first.node_id
    old = values["oldzzzzzzzzz"]
    assert (old["PID"], old["Error"], old["DesiredState"]) == (None, '"task: non-zero exit (1): boom"', "Shutdown")


async def test_ps_of_a_missing_service_shows_the_others_and_fails(run_command):
    await run_command("service create -d --name web -- sleep 1")
    with pytest.raises(SomeFailed):
        await run_command("service ps web missing")


async def test_ps_filters_by_node_and_desired_state(run_command, cluster):
    cluster.play = FakeCluster.run_services
    await run_command("service create -d --name web --replicas 4 -- sleep 1")
    (listing,) = (await run_command("service ps --filter node=n2 web")).items
    assert [row.values["Name"] for row in listing.rows] == ["web.2"]
    (listing,) = (await run_command("service ps --filter desired-state=shutdown web")).items
    assert listing.rows == []
    with pytest.raises(WrongUsage, match="did you mean running"):
        await run_command("service ps --filter desired-state=runnin web")


async def test_service_inspect_prints_the_engine_apis_json(run_command, cluster):
    await run_command("service create -d --name web -- sleep 1")
    (inspection,) = (await run_command("service inspect web")).items
    assert isinstance(inspection, Inspection)
    assert inspection.objects[0]["Spec"]["Name"] == "web"
    assert inspection.objects[0]["Version"]["Index"] == cluster.service("web").version
    (pretty,) = (await run_command("service inspect --pretty web")).items
    assert "Service Mode:" in pretty.pretty


async def test_inspect_shows_the_clusters_restart_delay_where_a_service_sets_none(run_command, cluster):
    """Docker's CLI requests insertDefaults=true."""
    settings = cluster.store.all(Cluster)[0]
    cluster.write(Update(attrs.evolve(settings, restart_delay_s=5.0), version=settings.version))
    await run_command("service create -d --name web -- sleep 1")
    await run_command("service create -d --name own --restart-delay 2s -- sleep 1")
    await run_command("service update -d --replicas 2 web")
    (inspection,) = (await run_command("service inspect web own")).items
    delays = [shown["Spec"]["TaskTemplate"]["RestartPolicy"]["Delay"] for shown in inspection.objects]
    assert delays == [5_000_000_000, 2_000_000_000]
    assert inspection.objects[0]["PreviousSpec"]["TaskTemplate"]["RestartPolicy"]["Delay"] == 5_000_000_000
    assert cluster.service("web").spec.task_template.restart_policy.delay_ns is None
    (pretty,) = (await run_command("service inspect --pretty web")).items
    assert " Delay: 5s" in " ".join(pretty.pretty.split())


async def test_update_changes_only_the_given_options(run_command, cluster):
    await run_command("service create -d --name web -e A=1 -e B=2 -l x=1 --constraint node.role==worker -- sleep 1")
    before = cluster.service("web")
    out = await run_command("service update -d --env-add C=3 --env-rm A --replicas 4 web")
    after = cluster.service("web")
    assert out.items == [Line("web")]
    assert after.spec.task_template.container_spec.env == ("B=2", "C=3")
    assert after.spec.mode == ReplicatedMode(4)
    assert after.spec.task_template.placement == before.spec.task_template.placement
    assert after.spec.task_template.container_spec.args == before.spec.task_template.container_spec.args
    assert after.previous_spec == before.spec
    assert after.spec.task_template.container_spec.image != before.spec.task_template.container_spec.image


async def test_update_sets_the_command_with_args_or_after_dashes(run_command, cluster):
    await run_command("service create -d --name web -- sleep 1")
    await run_command("service update -d --args 'sleep 2' web")
    assert cluster.service("web").spec.task_template.container_spec.args == ("sleep", "2")
    await run_command("service update -d web -- sleep 3")
    assert cluster.service("web").spec.task_template.container_spec.args == ("sleep", "3")


async def test_an_explicit_image_is_kept_when_the_command_changes(run_command, cluster):
    await run_command("service create -d --name web app:2 -- sleep 1")
    await run_command("service update -d --args 'sleep 2' web")
    assert cluster.service("web").spec.task_template.container_spec.image == "app:2"


async def test_update_that_changes_nothing_writes_nothing(run_command, cluster):
    await run_command("service create -d --name web -- sleep 1")
    written = len(cluster.transactions)
    await run_command("service update -d --args 'sleep 1' web")
    assert len(cluster.transactions) == written


async def test_force_increments_force_update_and_keeps_the_image(run_command, cluster):
    await run_command("service create -d --name web -- sleep 1")
    image = cluster.service("web").spec.task_template.container_spec.image
    await run_command("service update -d --force web")
    assert cluster.service("web").spec.task_template.force_update == 1
    assert cluster.service("web").spec.task_template.container_spec.image == image


async def test_removing_a_missing_constraint_label_or_preference_is_refused(run_command):
    await run_command("service create -d --name web -- sleep 1")
    for words in ("--constraint-rm node.role==worker", "--label-rm x", "--placement-pref-rm spread=node.labels.z"):
        with pytest.raises(CommandFailed, match="to remove"):
            await run_command(f"service update -d {words} web")


async def test_ports_are_added_replaced_and_removed(run_command, cluster):
    await run_command("service create -d --name web -p 8080:auto -- sleep 1")
    await run_command("service update -d --publish-add 8081:80 web")
    assert cluster.service("web").spec.endpoint_spec.ports == (PortConfig(8080, 0), PortConfig(8081, 80))
    await run_command("service update -d --publish-rm 80 --publish-rm 8080 web")
    assert cluster.service("web").spec.endpoint_spec.ports == ()
    with pytest.raises(Exception, match="invalid port 'web': expected a number from 1 to 65535"):
        await run_command("service update -d --publish-rm web web")


@pytest.mark.parametrize("port", ["8080:8080", "8080:80", "53:53/udp", "published=8080,target=80", "127.0.0.1:81:80"])
async def test_publish_add_parses_a_containers_port_as_create_does(run_command, cluster, port):
    await run_command(f"service create -d --name first -p {port} nginx")
    expected = cluster.service("first").spec.endpoint_spec.ports
    await run_command("service rm first")
    await run_command("service create -d --name web nginx")
    await run_command(f"service update -d --publish-add {port} web")
    assert cluster.service("web").spec.endpoint_spec.ports == expected


@pytest.mark.parametrize(
    ("error", "options", "mode", "warnings"),
    [
        (0, "", PublishMode.INGRESS, 0),
        (errno.EADDRINUSE, "", PublishMode.INGRESS, 0),
        (errno.EACCES, "", PublishMode.HOST, 0),
        (errno.EACCES, "--force", PublishMode.HOST, 0),
        (errno.EACCES, "--force --replicas 2", PublishMode.INGRESS, 1),
    ],
)
async def test_the_engine_publishes_an_added_port_that_we_may_not_bind(
    run_command, cluster, monkeypatch, error, options, mode, warnings
):
    monkeypatch.setattr("swarmtui.commands.cluster.services.port_ranges.bind_error", lambda *_: error)
    await run_command("service create -d --name web nginx")
    for _ in range(2):  # adding the port again must not take it from the engine
        out = await run_command(f"service update -d {options} --publish-add 127.0.0.1:81:80 web")
        (port,) = cluster.service("web").spec.endpoint_spec.ports
        assert port.publish_mode is mode
        notes = [item.text for item in out.items if isinstance(item, Note)]
        assert sum("only the container engine may listen on port 81" in note for note in notes) == warnings


@pytest.mark.parametrize("port", ["8080:auto", "0:80", "8000-8009:80"])
async def test_an_added_port_of_a_container_needs_both_numbers(run_command, port):
    await run_command("service create -d --name web nginx")
    with pytest.raises(WrongUsage):
        await run_command(f"service update -d --publish-add {port} web")


def run_after_next_read(cluster, run_command, line: str) -> None:
    """Run `line` right after the next read, to simulate a concurrent change."""
    plain = cluster.records

    async def late(*tables, **how):
        found = await plain(*tables, **how)
        await run_other()
        return found

    async def run_other():
        cluster.records = plain
        await run_command(line)

    cluster.records = late


async def test_a_concurrent_change_to_the_same_field_is_a_conflict(run_command, cluster):
    await run_command("service create -d --name web -- sleep 1")
    run_after_next_read(cluster, run_command, "service scale -d web=9")
    with pytest.raises(CommandFailed, match="out of sequence"):
        await run_command("service scale -d web=3")
    assert cluster.service("web").spec.mode == ReplicatedMode(9)


async def test_concurrent_changes_to_other_fields_are_kept(run_command, cluster):
    await run_command("service create -d --name web -e A=1 -- sleep 1")
    run_after_next_read(cluster, run_command, "service update -d --env-add B=2 --label-add x=1 web")
    await run_command("service update -d --env-add C=3 --env-rm A --replicas 2 web")
    spec = cluster.service("web").spec
    assert (spec.task_template.container_spec.env, spec.labels, spec.mode) == (
        ("B=2", "C=3"),
        {"x": "1"},
        ReplicatedMode(2),
    )
    assert spec.task_template.container_spec.image == image_label(spec.task_template)


async def test_scale_continues_with_other_services_after_a_failure(run_command, cluster):
    await run_command("service create -d --name web -- sleep 1")
    await run_command("service create -d --name agent --mode global -- sleep 1")
    with pytest.raises(SomeFailed) as failed:
        await run_command("service scale -d agent=2 web=5 missing=1")
    assert failed.value.exit_code == 1
    assert cluster.service("web").spec.mode == ReplicatedMode(5)


async def test_scale_without_a_quorum_has_the_clients_exit_code(run_command, cluster):
    await run_command("service create -d --name web -- sleep 1")
    cluster.fails = NoQuorum(2, 3, 5)
    with pytest.raises(CommandFailed, match="2 of 5 managers reachable, 3 needed") as failed:
        await run_command("service scale web=5")
    assert failed.value.exit_code == 4


async def test_scaling_down_waits_for_the_surplus_tasks(run_command, cluster, autojump_clock):
    cluster.play = FakeCluster.run_services
    await run_command("service create -d --name web --replicas 3 -- sleep 1")
    out = await run_command("service scale web=1")
    assert out.items[0] == Line("web scaled to 1")
    assert out.items[-1].done


async def test_rm_removes_and_names_what_is_missing(run_command, cluster):
    await run_command("service create -d --name web -- sleep 1")
    assert (await run_command("service rm web")).items == [Line("web")]
    assert cluster.store.count(Service) == 0
    with pytest.raises(CommandFailed, match="no such service: web"):
        await run_command("service rm web")


async def test_rm_of_several_services_fails_if_one_is_missing(run_command):
    await run_command("service create -d --name web -- sleep 1")
    recorder = None
    try:
        await run_command("service rm missing web")
    except SomeFailed as error:
        recorder = error
    assert recorder is not None
    assert recorder.exit_code == 1


def test_a_failure_does_not_equal_a_note_with_the_same_text():
    assert Failure("x") != Note("x")


@pytest.mark.slow
async def test_a_no_op_update_is_also_refused_without_a_quorum(run_command, cluster):
    """Otherwise the command would wait forever, because stale state never counts as converged."""
    await run_command("service create -d --name web --replicas 2 -- sleep 1")
    cluster.stale = True
    for line in ("service scale web=2", "service update --replicas 2 web", "activate n1"):
        with pytest.raises((NoQuorum, TryLater, FailedWith)) as refused:
            await run_command(line)
        assert refused.value.exit_code == 4


async def test_progress_reports_a_lost_quorum(run_command, cluster, virtual_time):
    cluster.play = FakeCluster.run_services
    await run_command("service create -d --name web --replicas 2 -- sleep 1")
    cluster.stale = True
    with trio.move_on_after(0.5):
        await run_command("service create --name other --replicas 1 -- sleep 1")
    assert any("no quorum" in item.text for item in run_command.out.items if isinstance(item, WaitProgress))


async def test_health_options_set_update_and_remove_the_health_check(run_command, cluster):
    def health():
        return cluster.service("web").spec.task_template.container_spec.healthcheck

    await run_command("service create -d --name web --health-cmd 'curl -f localhost' --health-retries 5 -- ./app")
    assert health() == HealthConfig(("CMD-SHELL", "curl -f localhost"), retries=5)
    await run_command("service update -d --health-interval 5s web")
    assert health() == HealthConfig(("CMD-SHELL", "curl -f localhost"), 5_000_000_000, retries=5)
    with pytest.raises(WrongUsage, match="cannot be used with --health-"):
        await run_command("service update -d --no-healthcheck --health-retries 1 web")
    await run_command("service update -d --no-healthcheck web")
    assert health() is None
    with pytest.raises(WrongUsage, match="set one with --health-cmd"):
        await run_command("service update -d --health-retries 1 web")


async def test_a_variable_that_is_removed_and_added_has_the_new_value(run_command, cluster):
    await run_command("service create -d --name web -e A=1 -- sleep 1")
    await run_command("service update -d --env-rm A --env-add A=2 web")
    assert cluster.service("web").spec.task_template.container_spec.env == ("A=2",)


@pytest.mark.parametrize(
    ("words", "is_container", "args"),
    [
        ("alpine", True, ""),
        ("alpine rm notes.txt", True, "rm notes.txt"),
        ("-t -e A=1 alpine df -h", True, "df -h"),
        ("redis --name other", True, "--name other"),
        ("node npm test -- -u", True, "npm test -- -u"),
        ("-- sleep 1 -- 2", False, "sleep 1 -- 2"),
        ("web:1 -- serve -h", False, "serve -h"),
        ("web:1 --replicas 2 -- serve", False, "serve"),
    ],
)
async def test_create_runs_a_container_unless_the_command_follows_two_dashes(
    run_command, cluster, words, is_container, args
):
    await run_command(f"service create -d --name web {words}")
    task = cluster.service("web").spec.task_template
    assert (task.is_container, task.container_spec.args) == (is_container, tuple(args.split()))


async def test_create_says_that_a_process_does_not_run_the_image_that_is_named(run_command):
    out = await run_command("service create -d --name web alpine -- rm notes.txt")
    assert out.items[0].text.startswith("web runs as a process on this machine, and alpine is only its label")


async def test_a_container_has_the_stop_signal_and_health_check_of_its_image(run_command, cluster):
    await run_command("service create -d --name web --health-interval 1s nginx")
    container = cluster.service("web").spec.task_template.container_spec
    assert (container.stop_signal, container.healthcheck.test, container.healthcheck.interval_ns) == ("", (), 10**9)
    await run_command("service update -d --no-healthcheck web")
    assert cluster.service("web").spec.task_template.container_spec.healthcheck.test == ("NONE",)


@pytest.mark.parametrize(
    ("words", "message"),
    [
        ("./app.py", "invalid image './app.py'; to run a program on this machine, put it after --"),
        ("-p 8080:auto nginx", "invalid port '8080:auto'"),
        ("-p 5353:53/udp -- serve", "only tcp can be published"),
    ],
)
async def test_create_refuses_what_only_the_other_kind_of_task_can_have(run_command, words, message):
    with pytest.raises(WrongUsage, match=message):
        await run_command(f"service create -d {words}")


async def test_publish_rm_prefers_the_target_port_as_docker_does(run_command, cluster):
    await run_command("service create -d --name web -p 8081:8080 -p 8080:9000 -- sleep 1")
    await run_command("service update -d --publish-rm 8080 web")
    assert cluster.service("web").spec.endpoint_spec.ports == (PortConfig(8080, 9000),)


async def test_a_constraint_is_stored_as_typed_and_matched_whatever_its_spaces(run_command, cluster):
    """The docker command removes a constraint only by its exact text."""
    await run_command("service create -d --name web --constraint node.role==manager -- sleep 1")
    await run_command("service update -d --constraint-add 'node.role == manager' web")
    assert cluster.service("web").spec.task_template.placement.constraints == ("node.role==manager",)
    await run_command("service update -d --constraint-rm 'node.role ==manager' web")
    assert cluster.service("web").spec.task_template.placement.constraints == ()
