"""Parsing of cluster.toml: valid files, and the error message for each kind of mistake."""

import pytest
from hypothesis import given
from hypothesis import strategies as st

from swarmtui.objects.states import Availability, NodeRole
from swarmtui.project.cluster_file import (
    PROFILES,
    ClusterFile,
    InvalidClusterFile,
    nodes_only_file,
    parse_cluster_file,
)


def parse(text: str, **options) -> ClusterFile:
    options.setdefault("environment", {})
    options.setdefault("name", "here")
    return parse_cluster_file(text, **options)


def refusal(text: str, **options) -> str:
    with pytest.raises(InvalidClusterFile) as refused:
        parse(text, **options)
    assert "\n" not in str(refused.value)
    return str(refused.value)


def test_an_empty_file_is_three_managers_of_the_fast_profile():
    file = parse("")
    assert (file.name, file.profile) == ("here", "fast")
    assert [(node.name, node.role, node.labels) for node in file.nodes] == [
        ("n1", NodeRole.MANAGER, {"zone": "a"}),
        ("n2", NodeRole.MANAGER, {"zone": "b"}),
        ("n3", NodeRole.MANAGER, {"zone": "c"}),
    ]
    assert not file.services
    assert not file.has_explicit_nodes
    assert file.task_ports == (20_000, 29_999)


def test_managers_come_first_and_zones_rotate():
    file = parse("[cluster]\nmanagers = 2\nworkers = 3\n")
    assert [(node.name, str(node.role), node.labels["zone"]) for node in file.nodes] == [
        ("n1", "manager", "a"),
        ("n2", "manager", "b"),
        ("n3", "worker", "c"),
        ("n4", "worker", "a"),
        ("n5", "worker", "b"),
    ]
    assert len(file.managers) == 2


def test_node_tables_configure_the_counted_nodes():
    file = parse(
        """
        [cluster]
        managers = 3
        [nodes.n2]
        address = "localhost:7102"
        availability = "drain"
        labels = { disk = "ssd", zone = "z" }
        """
    )
    node = file.nodes[1]
    assert (node.address, node.availability) == ("127.0.0.1:7102", Availability.DRAIN)
    assert node.labels == {"zone": "z", "disk": "ssd"}
    assert file.nodes[0].labels == {"zone": "a"}


def test_node_tables_without_counts_list_every_node():
    file = parse('[nodes.alpha]\nrole = "manager"\n[nodes.beta]\nlabels = ["zone=x"]\n')
    assert [(node.name, str(node.role), node.labels) for node in file.nodes] == [
        ("alpha", "manager", {}),
        ("beta", "worker", {"zone": "x"}),
    ]
    assert file.has_explicit_nodes


def test_command_line_counts_override_the_file():
    file = parse("[cluster]\nmanagers = 3\nworkers = 1\n", managers=1, workers=0)
    assert [node.name for node in file.nodes] == ["n1"]
    assert "--managers: must be a whole number from 1" in refusal("", managers=0)


def test_a_nodes_only_file_has_nodes_and_no_services():
    file = nodes_only_file("x", 3, 2)
    assert (len(file.managers), len(file.nodes), len(file.services)) == (3, 5, 0)


@pytest.mark.parametrize("name", list(PROFILES))
def test_profiles_fill_in_what_the_file_leaves_out(name):
    file, profile = parse(f'[cluster]\nprofile = "{name}"\n'), PROFILES[name]
    assert file.raft == profile.raft
    assert (file.agent_heartbeat_s, file.node_timeout_s) == (profile.agent_heartbeat_s, profile.node_timeout_s)
    assert file.restart_delay_s == profile.restart_delay_s
    assert file.restart_delay_after_death_s == profile.restart_delay_after_death_s


def test_the_timing_profiles_have_their_documented_values():
    figures = {
        name: (
            profile.raft.heartbeat_s,
            profile.raft.election_timeout_s,
            profile.raft.hurry,
            profile.agent_heartbeat_s,
            profile.node_timeout_s,
            profile.restart_delay_s,
            profile.restart_delay_after_death_s,
        )
        for name, profile in PROFILES.items()
    }
    assert figures == {
        "fast": (0.1, 0.5, True, 1.0, 3.0, 1.0, 0.0),
        "classroom": (0.5, 3.0, False, 1.0, 3.0, 1.0, 0.0),
        "docker": (1.0, 10.0, False, 5.0, 15.0, 5.0, 5.0),
    }


def test_single_values_override_the_profile():
    file = parse(
        """
        [cluster]
        profile = "docker"
        node_timeout = "20s"
        agent_heartbeat = "2s"
        restart_delay = "500ms"
        restart_delay_after_death = "0"
        task_history_limit = -1
        task_ports = "30000-30099"
        [raft]
        heartbeat = "200ms"
        election_timeout = "1s"
        snapshot_every = 100
        keep_entries = 7
        disk_reserve = "1GB"
        hurry = true
        """
    )
    assert (file.node_timeout_s, file.agent_heartbeat_s, file.restart_delay_s) == (20.0, 2.0, 0.5)
    assert (file.restart_delay_after_death_s, file.task_history_limit) == (0.0, -1)
    assert file.task_ports == (30_000, 30_099)
    assert (file.raft.heartbeat_s, file.raft.election_timeout_s) == (0.2, 1.0)
    assert (file.raft.snapshot_every, file.raft.snapshot_every_set, file.raft.keep_entries) == (100, True, 7)
    assert (file.raft.disk_reserve_bytes, file.raft.hurry) == (1024**3, True)


def test_variables_are_replaced_everywhere_and_missing_ones_noted():
    file = parse(
        """
        [cluster]
        name = "${NAME:-dev}"
        managers = "${COUNT}"
        [services.web]
        command = "run ${HOST} $$HOME"
        """,
        environment={"COUNT": "5"},
    )
    assert file.name == "dev"
    assert len(file.nodes) == 5
    assert file.services["web"].task_template.container_spec.args == ("run", "$HOME")
    assert file.notes == ("variable HOST is not set and defaults to an empty string",)


@pytest.mark.parametrize(
    ("text", "sentence"),
    [
        ("[cluster", "invalid TOML: "),
        ("x = 1", "x: unknown key; valid: cluster, configs, networks, nodes, raft, secrets, services"),
        ("[clutser]", "clutser: unknown key; did you mean cluster? valid:"),
        ("cluster = 3", "cluster: must be a table, not 3"),
        ("[cluster]\nprofil = 'fast'", "cluster.profil: unknown key; did you mean profile?"),
        ("[cluster]\nprofile = 'slow'", "cluster.profile: unknown timing profile 'slow'"),
        ("[cluster]\nprofile = 3", "cluster.profile: must be a quoted string, not 3"),
        ("[cluster]\nname = 'a b'", "cluster.name: invalid cluster name 'a b'"),
        ("[cluster]\nmanagers = 0", "cluster.managers: must be a whole number from 1 to 15, not 0"),
        ("[cluster]\nmanagers = 1.5", "cluster.managers: must be a whole number from 1 to 15, not 1.5"),
        ("[cluster]\nmanagers = true", "cluster.managers: must be a whole number from 1 to 15, not True"),
        ("[cluster]\nworkers = 100", "nodes: 103 nodes; a cluster can have at most 100"),
        (
            "[cluster]\nnode_timeout = 3",
            'cluster.node_timeout: invalid duration 3: expected a duration such as "500ms"',
        ),
        ("[cluster]\nnode_timeout = '1s'", "cluster.node_timeout: must be at least twice cluster.agent_heartbeat"),
        ("[cluster]\nrestart_delay = 'soon'", "cluster.restart_delay: invalid duration 'soon'"),
        ("[cluster]\ntask_history_limit = -2", "cluster.task_history_limit: must be a whole number of at least -1"),
        (
            "[cluster]\ntask_ports = '80-90'",
            "cluster.task_ports: invalid port range '80-90': expected an ascending range between 1024",
        ),
        ("[cluster]\ntask_ports = '20000'", "cluster.task_ports: invalid port range '20000'"),
        ("[raft]\nheartbeat = '1s'", "raft.election_timeout: must be at least twice raft.heartbeat, which is 1s"),
        ("[raft]\nheartbeat = '0s'", "raft.heartbeat: '0s' must be from 1ms to 1h"),
        ("[raft]\nsnapshot_every = 0", "raft.snapshot_every: must be a whole number of at least 1, not 0"),
        ("[raft]\nhurry = 'maybe'", "raft.hurry: must be true or false, not 'maybe'"),
        ("[raft]\ndisk_reserve = '1x'", "raft.disk_reserve: invalid size '1x'"),
        ("[nodes.n1]\nrole = 'boss'", "nodes.n1.role: must be one of manager, worker, not 'boss'"),
        ("[nodes.n1]", "nodes: 0 managers; a cluster must have 1 to 15; set cluster.managers = 3, or role"),
        ("nodes = 3", "nodes: must contain tables such as [nodes.NAME], not 3"),
        (
            "[cluster]\nmanagers = 1\n[nodes.n2]",
            "nodes.n2: is not one of n1 to n1 (managers = 1, workers = 0)",
        ),
        ("[cluster]\nmanagers = 1\n[nodes.n1]\nrole = 'worker'", "nodes.n1.role: worker contradicts the counts"),
        ("[nodes.leader]\nrole = 'manager'", "nodes.leader: 'leader' is reserved"),
        ("[nodes.'a b']\nrole = 'manager'", "nodes.a b: invalid node name 'a b'"),
        (
            "[nodes.n1]\naddress = '10.0.0.1:1'",
            "nodes.n1.address: invalid address '10.0.0.1:1': expected a loopback address",
        ),
        (
            "[nodes.n1]\naddress = '127.0.0.1:99999'",
            "nodes.n1.address: invalid address '127.0.0.1:99999': expected a loopback address",
        ),
        (
            "[nodes.a]\nrole='manager'\naddress='127.0.0.1:7000'\n[nodes.b]\naddress='localhost:7000'",
            "nodes.a.address: 127.0.0.1:7000 is already used by another node",
        ),
        ("[nodes.n1]\navailability = 'gone'", "nodes.n1.availability: must be one of active, pause, drain"),
        ("[nodes.n1]\nlabels = 3", 'nodes.n1.labels: must be a table or a list of "KEY=value"'),
        ("[cluster]\nname = '${'", "cluster.name: missing variable name after ${"),
        ("[services]\nweb = 3", "services.web: must be a table, not 3"),
    ],
)
def test_an_invalid_value_is_reported_with_its_key(text, sentence):
    assert sentence in refusal(text)


def test_all_errors_are_reported_together_in_line_order():
    with pytest.raises(InvalidClusterFile) as refused:
        parse(
            """[cluster]
            managres = 3
            node_timeout = "soon"

            [services.web]
            command = "run"
            scale = -1
            ports = ["http", "8080:auto", "99999"]
            [services.web.deploy]
            mode = "sometimes"

            [services.api]
            environment = { A = ["x"] }
            """
        )
    messages = str(refused.value).split("\n")
    assert [line.partition(";")[0].partition(": expected")[0] for line in messages] == [
        "line 2: cluster.managres: unknown key",
        "line 3: cluster.node_timeout: invalid duration 'soon'",
        "line 7: services.web.scale: must be a whole number from 0 to 10000, not -1",
        "line 8: services.web.ports[0]: invalid port 'http'",
        "line 8: services.web.ports[2]: invalid port '99999'",
        "line 10: services.web.deploy.mode: must be replicated, global, replicated-job or global-job, not 'sometimes'",
        "line 12: services.api.command: is missing",
        "line 13: services.api.environment: A must contain only strings and numbers, not a list",
    ]


@pytest.mark.parametrize(
    ("text", "sentence"),
    [
        ("a = 1\n\na = 2", "line 3: invalid TOML: 'a' is defined twice; keep one"),
        ("a =\xa01", "line 1: invalid TOML: found a no-break space"),
        ("[cluster]\n[cluster]", "line 2: invalid TOML: '[cluster]' is defined twice"),
        ("[cluster]\nname = “dev”", "line 2: invalid TOML: found typographic quotes; use"),
        ("[cluster]\nname = 'x'\nName = 'y'", "cluster.name: is defined twice, also as Name"),
        ("[cluster]\nname = '\udce9'", "line 2: cluster.name: contains invalid UTF-8 (0xe9)"),
        ("x" + ".x" * 20_000 + " = 1", "is nested too deeply"),
        ("x = " + "[" * 20_000, "is nested too deeply"),
        ("[services.a]\ncommand='x'\nenvironment = { UMASK = 0o022 }", "quote it to keep it as written"),
        (
            "[services.a]\ncommand='x'\nenvironment = { DAY = 2024-01-02 }",
            "a date or time; put it in quotes",
        ),
    ],
)
def test_an_error_names_its_cause_and_line(text, sentence):
    assert sentence in refusal(text)


def test_keys_and_values_are_case_insensitive_and_accept_synonyms():
    clean = parse('[cluster]\nprofile = "fast"\nmanagers = 3\nnode_timeout = "5s"\n[raft]\nhurry = true\n')
    typed = parse('[Cluster]\nPROFILE = "Fast"\nManagers = "3"\nnode_timeout = "5 seconds"\n[raft]\nHurry = "Yes"\n')
    assert typed == clean


def test_numbers_stay_as_they_were_typed():
    file = parse("[services.a]\ncommand = 'x'\nenvironment = { PYTHON = 3.10, N = 7 }\nlabels = { v = 1.0 }")
    container = file.services["a"].task_template.container_spec
    assert (container.env, dict(container.labels)) == (("PYTHON=3.10", "N=7"), {"v": "1.0"})


def test_a_file_that_is_too_large_is_refused():
    assert "larger than" in refusal("#" * (1024 * 1024 + 1))


@given(st.text(max_size=300))
def test_any_text_is_parsed_or_refused_with_a_message(text):
    try:
        parse(text)
    except InvalidClusterFile as refused:
        words = str(refused)
    else:
        words = "a cluster"
    assert words
