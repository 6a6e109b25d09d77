"""Parsing of `[services.NAME]`: valid keys, and the error message for each invalid one."""

import pytest

from swarmtui.objects.specs import (
    GlobalMode,
    Placement,
    PortConfig,
    ReplicatedMode,
    Resources,
    RestartPolicy,
    ServiceSpec,
    UpdateConfig,
)
from swarmtui.objects.states import FailureAction, RestartCondition, UpdateOrder
from swarmtui.project.cluster_file import InvalidClusterFile, parse_cluster_file

FILES = {"a.env": "# comment\nA=1\nexport B='two words'\nPORT=99\nC=\"x\\ny\" \nD=4 # note\n", "bad.env": "A B\n"}


def read_file(name: str) -> str:
    if name not in FILES:
        raise FileNotFoundError(2, "No such file or directory")
    return FILES[name]


def service(body: str, **environment: str) -> ServiceSpec:
    text = f"[services.web]\n{body}\n"
    return parse_cluster_file(text, environment=environment, name="x", read_file=read_file).services["web"]


def refusal(body: str) -> str:
    with pytest.raises(InvalidClusterFile) as refused:
        service(body)
    return str(refused.value)


def test_a_typical_service_is_parsed_into_its_spec():
    spec = service(
        """
        command = ["python", "app.py", "--port", "{{.Task.Port}}"]
        environment = { GREETING = "hello from {{.Node.Hostname}} slot {{.Task.Slot}}" }
        ports = ["8080:auto"]
        [services.web.deploy]
        replicas = 3
        restart_policy = { condition = "any", delay = "1s" }
        placement = { constraints = ["node.labels.zone != c"], preferences = [{ spread = "node.labels.zone" }] }
        update_config = { parallelism = 1, order = "start-first", failure_action = "rollback" }
        """
    )
    template = spec.task_template
    assert template.container_spec.args == ("python", "app.py", "--port", "{{.Task.Port}}")
    assert template.container_spec.env == ("GREETING=hello from {{.Node.Hostname}} slot {{.Task.Slot}}",)
    assert template.restart_policy == RestartPolicy(RestartCondition.ANY, 1_000_000_000)
    assert template.placement == Placement(("node.labels.zone != c",), ("node.labels.zone",))
    assert spec.mode == ReplicatedMode(3)
    assert spec.endpoint_spec.ports == (PortConfig(8080, 0),)
    assert spec.update_config == UpdateConfig(order=UpdateOrder.START_FIRST, failure_action=FailureAction.ROLLBACK)


def test_the_remaining_keys_are_parsed_into_their_fields():
    spec = service(
        """
        image = "app:2"
        entrypoint = "env -i"
        command = "run 'two words'"
        working_dir = "sub"
        stop_signal = "int"
        stop_grace_period = "1m30s"
        labels = ["tier=front", "x"]
        scale = 0
        [services.web.deploy]
        labels = { owner = "me", n = 3, on = true }
        restart_policy = { condition = "on-failure", max_attempts = 3, window = "2m" }
        placement = { max_replicas_per_node = 2 }
        resources = { limits = { cpus = "0.5", memory = "64M" }, reservations = { cpus = 2, memory = 8388608 } }
        rollback_config = { parallelism = 0, delay = "1s", monitor = "3s", max_failure_ratio = 0.25 }
        """
    )
    container = spec.task_template.container_spec
    assert container.image == "app:2"
    assert container.args == ("env", "-i", "run", "two words")
    assert (container.dir, container.stop_signal, container.stop_grace_period_ns) == ("sub", "SIGINT", 90_000_000_000)
    assert container.labels == {"tier": "front", "x": ""}
    assert spec.labels == {"owner": "me", "n": "3", "on": "true"}
    assert spec.mode == ReplicatedMode(0)
    assert spec.task_template.restart_policy == RestartPolicy(RestartCondition.ON_FAILURE, None, 3, 120_000_000_000)
    assert spec.task_template.placement.max_replicas == 2
    assert spec.task_template.resources.limits == Resources(500_000_000, 64 * 1024**2)
    assert spec.task_template.resources.reservations == Resources(2_000_000_000, 8 * 1024**2)
    assert spec.rollback_config == UpdateConfig(0, 1_000_000_000, FailureAction.PAUSE, 3_000_000_000, 0.25)


@pytest.mark.parametrize(
    ("written", "policy"),
    [
        ("restart = 'no'", RestartPolicy(RestartCondition.NONE)),
        ("restart = false", RestartPolicy(RestartCondition.NONE)),
        ("restart = 'always'", RestartPolicy(RestartCondition.ANY)),
        ("restart = 'unless-stopped'", RestartPolicy(RestartCondition.ANY)),
        ("restart = 'on-failure:3'", RestartPolicy(RestartCondition.ON_FAILURE, max_attempts=3)),
        ("restart = 'no'\ndeploy = { restart_policy = { max_attempts = 2 } }", RestartPolicy(max_attempts=2)),
    ],
)
def test_the_short_restart_key_sets_the_restart_policy(written, policy):
    assert service(f"command = 'x'\n{written}").task_template.restart_policy == policy


def test_keys_without_effect_on_a_process_are_reported_with_their_consequence():
    body = (
        "command = 'x'\nvolumes = ['./a:/b']\nprivileged = true\nx-mine = 3\n"
        "deploy = { resources = { reservations = { pids = 5 } } }"
    )
    text = f"[services.a]\n{body}\n[services.b]\n{body}\n[volumes.a]\n"
    file = parse_cluster_file(text, environment={}, name="x")
    assert file.notes == tuple(
        f"{name}: ignored {text}"
        for name in "ab"
        for text in (
            "deploy.resources.reservations.pids: process IDs can only be limited",
            "privileged, volumes: the service runs as a process, without container settings",
        )
    )


def test_limits_can_be_given_by_long_or_short_keys():
    long = "deploy.resources.limits = { cpus = 0.5, memory = '64m', pids = 9 }"
    short = "cpus = 0.5\nmem_limit = '64m'\npids_limit = 9"
    for written in (long, short, f"{long}\n{short}", f"{long}\npids_limit = -1"):
        assert service(f"command = 'x'\n{written}").task_template.resources.limits == Resources(500_000_000, 2**26, 9)


def test_defaults_are_dockers():
    spec = service("command = 'x'")
    assert spec.mode == ReplicatedMode(1)
    assert spec.task_template.restart_policy == RestartPolicy(RestartCondition.ANY, None, 0, 0)
    assert spec.task_template.container_spec.stop_grace_period_ns == 10_000_000_000
    assert spec.update_config == spec.rollback_config == UpdateConfig()


def test_mode_global_gives_a_global_service():
    assert service("command = 'x'\ndeploy = { mode = 'global' }").mode == GlobalMode()


def test_a_bare_name_in_environment_takes_its_value_from_the_shell():
    spec = service("command = 'x'\nenvironment = ['A=1', 'HOME', 'NOPE', 'A=2']", HOME="/root")
    assert spec.task_template.container_spec.env == ("A=2", "HOME=/root")


def test_environment_and_swarmtuis_variables_override_env_files():
    spec = service("command = 'x'\nenv_file = 'a.env'\nenvironment = { A = 9 }")
    assert spec.task_template.container_spec.env == ("A=9", "B=two words", "C=x\ny", "D=4")


@pytest.mark.parametrize(
    ("written", "port"),
    [
        ("8080", PortConfig(8080, 0)),
        ("'8080'", PortConfig(8080, 0)),
        ("'8080:auto'", PortConfig(8080, 0)),
        ("'8080:80'", PortConfig(8080, 80)),
        ("'127.0.0.1:8080:80/tcp'", PortConfig(8080, 80)),
        ("{ published = 8080, target = 80 }", PortConfig(8080, 80)),
        ("{ published = '8080', target = 'auto', protocol = 'tcp' }", PortConfig(8080, 0)),
    ],
)
def test_every_port_notation_of_a_process_is_parsed(written, port):
    assert service(f"command = 'x'\nports = [{written}]").endpoint_spec.ports == (port,)


def test_the_default_image_label_changes_only_with_the_task_template():
    def image(body: str) -> str:
        return service(body).task_template.container_spec.image

    assert image("command = '/usr/bin/python app.py'").startswith("python:")
    assert len(image("command = 'sleep 1'")) == len("sleep:1234567")
    assert image("command = 'sleep 1'") == image("command = ['sleep', '1']\nscale = 5")
    assert image("command = 'sleep 1'") != image("command = 'sleep 2'")
    assert image("command = 'sleep 1'") != image("command = 'sleep 1'\nenvironment = { A = '1' }")


@pytest.mark.parametrize(
    ("body", "sentence"),
    [
        ("", "services.web.command: is missing"),
        (
            "command = 'x'\nreplicas = 2",
            "services.web.replicas: is not supported here; use deploy.replicas, or scale",
        ),
        ("command = 'x'\nplacement = {}", "services.web.placement: is not supported here; use deploy.placement"),
        ("comand = 'x'", "services.web.comand: unknown key; did you mean command?"),
        ("command = ''", "services.web.command: must name a program"),
        ("command = 3", "services.web.command: must be a string or a list of strings"),
        ('command = "a \'b"', "cannot be split into arguments: No closing quotation; use a list"),
        ("command = [['x']]", "services.web.command: must contain only strings and numbers"),
        ("command = 'x {{.Task.Slto}}'", "did you mean {{.Task.Slot}}?"),
        ("command = ['x', '{{upper .Task.Slot}}']", "services.web.command: unknown template {{upper .Task.Slot}}"),
        ("command = 'x {{.Task.Slot'", "template is missing its closing }}, as in {{.Task.Slot}}"),
        ("command = 'x'\nenvironment = { A = '{{.X}}' }", "environment: in the variable A: unknown template {{...}}"),
        ("command = 'x'\nenvironment = 3", "services.web.environment: must be a table or a list"),
        (
            "command = 'x'\nenvironment = ['=1']",
            "services.web.environment: has an entry without a name; expected KEY=value",
        ),
        ("command = 'x'\nenvironment = [1]", "services.web.environment: must be a list of strings such as"),
        ("command = 'x'\nenv_file = 'no.env'", "services.web.env_file: 'no.env' cannot be read: No such file"),
        ("command = 'x'\nenv_file = 'bad.env'", "'bad.env': line 1: this is not a valid variable; expected KEY=value"),
        ("command = 'x'\nenv_file = 3", "services.web.env_file: must be a file name"),
        ("command = 'x'\nports = 'http'", "services.web.ports: invalid port 'http'"),
        ("command = 'x'\nports = ['0']", "ports from 1 to 65535"),
        ("command = 'x'\nports = ['53:53/udp']", "only tcp can be published"),
        ("command = 'x'\nports = ['0.0.0.0:80:81']", "published ports listen on 127.0.0.1 only"),
        ("command = 'x'\nports = ['80:auto', '80:81']", "services.web.ports: port 80 is published twice"),
        ("command = 'x'\nports = [true]", "invalid port True"),
        ("command = 'x'\nports = [{ target = 80 }]", "services.web.ports[0].published: is missing"),
        ("command = 'x'\nports = [{ published = 80, protocol = 'udp' }]", "only tcp can be published"),
        ("command = 'x'\nstop_signal = 'SIGTERMM'", "did you mean SIGTERM?"),
        ("command = 'x'\nstop_grace_period = -1", "invalid duration"),
        ("command = 'x'\nscale = -1", "services.web.scale: must be a whole number from 0 to 10000, not -1"),
        (
            "command = 'x'\nscale = 2\ndeploy = { replicas = 3 }",
            "services.web.scale: is 2 but deploy.replicas is 3",
        ),
        (
            "command = 'x'\ndeploy = { mode = 'job' }",
            "services.web.deploy.mode: must be replicated, global, replicated-job or global-job, not 'job'",
        ),
        (
            "command = 'x'\ndeploy = { mode = 'global', replicas = 2 }",
            "deploy.replicas: a global service runs one task",
        ),
        (
            "command = 'x'\ndeploy = { restart_policy = { condition = 'sometimes' } }",
            "must be one of none, on-failure, any",
        ),
        ("command = 'x'\ndeploy = { placement = { constraints = 'a' } }", "must be a list such as"),
        (
            "command = 'x'\ndeploy = { placement = { constraints = ['node.id'] } }",
            "expected == or !=, as in",
        ),
        ("command = 'x'\ndeploy = { placement = { constraints = ['node.nam == a'] } }", "unknown key 'node.nam'"),
        (
            "command = 'x'\ndeploy = { placement = { constraints = ['node.role == boss'] } }",
            "node.role must be manager or worker",
        ),
        ("command = 'x'\ndeploy = { placement = { preferences = ['a'] } }", "must be a list such as"),
        ("command = 'x'\ndeploy = { placement = { preferences = [{ spread = 'a' }] } }", "cannot spread over"),
        ("command = 'x'\ndeploy = { resources = { limits = { memory = '1MB' } } }", "at least 4MB, or 0 for none"),
        ("command = 'x'\ndeploy = { resources = { limits = { cpus = '0.0001' } } }", "at least 0.001, or 0 for none"),
        ("command = 'x'\ndeploy = { resources = { limits = { cpus = 'two' } } }", "invalid CPU count"),
        (
            "command = 'x'\npids_limit = 3\ndeploy.resources.limits.pids = 4",
            "differs from deploy.resources.limits.pids",
        ),
        ("command = 'x'\ndeploy = { update_config = { order = 'x' } }", "must be one of stop-first, start-first"),
        (
            "command = 'x'\ndeploy = { update_config = { max_failure_ratio = 2 } }",
            "must be a number from 0 to 1, not 2",
        ),
        ("command = 'x'\ndeploy = { rollback_config = { failure_action = 'rollback' } }", "must be pause or continue"),
        (
            "command = 'x'\nrestart = 'sometimes'",
            "must be one of no, always, unless-stopped, on-failure or on-failure:3",
        ),
        (
            "command = 'x'\nrestart = 'always:3'",
            "must be one of no, always, unless-stopped, on-failure or on-failure:3",
        ),
    ],
)
def test_an_invalid_service_is_reported_with_its_key(body, sentence):
    assert sentence in refusal(body)


def test_an_invalid_service_name_is_refused():
    with pytest.raises(InvalidClusterFile, match="invalid service name"):
        parse_cluster_file("[services.'a b']\ncommand='x'", environment={}, name="x")


def test_a_warning_about_a_shared_env_file_appears_once() -> None:
    files = {"own.env": "PASS=pa$word\n"}
    text = "[services.a]\ncommand = 'x'\nenv_file = 'own.env'\n[services.b]\ncommand = 'x'\nenv_file = 'own.env'\n"
    read = parse_cluster_file(text, environment={}, name="test", read_file=files.__getitem__)
    assert len(read.notes) == 1
    assert read.notes[0].startswith("own.env: line 1: PASS refers to a variable that is not set")


@pytest.mark.parametrize(
    "text",
    [
        "[[services.web]]\ncommand = 'x'\nenvironment = { PASS = 'hunter2' }",
        "[[services]]\ncommand = 'x'\nenvironment = { PASS = 'hunter2' }",
        *(
            f"[services.web]\ncommand = 'x'\nenvironment = {value}"
            for value in (
                "'PASS=hunter2'",
                "{ PASS = ['hunter2'] }",
                "{ PASS = { is = 'hunter2' } }",
                "[{ PASS = 'hunter2' }]",
                "[['PASS=hunter2']]",
                "['=hunter2']",
                "{ PASS = 'hunter2${' }",
                "{ PASS = '${A:hunter2' }",
                "{ PASS = '{{hunter2' }",
                "{ PASS = 'hunter2\\u0000' }".replace("'", '"'),
            )
        ),
        "[services.web]\ncommand = 'x --password \"hunter2'",
        "[services.web]\ncommand = [['x', 'hunter2']]",
        "[services.web]\ncommand = { x = 'hunter2' }",
        "[services.web.environment]\nPASS = 'hunter1'\nPASS = 'hunter2'",
    ],
)
def test_no_error_shows_what_may_be_secret(text: str) -> None:
    with pytest.raises(InvalidClusterFile) as caught:
        parse_cluster_file(text, environment={}, name="x")
    assert "hunter" not in str(caught.value)
