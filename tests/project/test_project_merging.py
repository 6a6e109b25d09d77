"""Merging, `extends` and `include` follow Compose's rules, and errors keep their file and line."""

import pytest

from swarmtui.objects.specs import PortConfig
from swarmtui.parsing import tables
from swarmtui.project import loader
from swarmtui.project.cluster_file import ERRORS_MAX
from tests.objects.project_files import args, env, project, refusal

BASE = """
services:
  web:
    command: [serve, --fast]
    environment: {A: 1, B: 2}
    ports: ["8080:80"]
    labels: [team=a]
    env_file: a.env
    deploy: {replicas: 2}
  db: {command: store}
"""
ENVS = {"a.env": "X=a\nY=a\n", "b.env": "Y=b\n"}


def test_a_later_file_adds_and_replaces() -> None:
    later = """
    services:
      web:
        command: serve
        environment: [B=3, C]
        ports: ["8080:80", "9090:auto"]
        labels: {tier: front}
        env_file: [b.env]
        deploy: {restart_policy: {condition: any}}
      api: {command: answer}
    """
    file = project(BASE, later, files=ENVS, C="here")
    web = file.services["web"]
    assert list(file.services) == ["web", "db", "api"]
    assert args(file) == ("serve",)
    assert env(file) == {"A": "1", "B": "3", "C": "here", "X": "a", "Y": "b"}
    assert web.endpoint_spec.ports == (PortConfig(8080, 80), PortConfig(9090, 0))
    assert web.task_template.container_spec.labels == {"team": "a", "tier": "front"}
    assert web.mode.replicas == 2  # type: ignore[union-attr]


def test_variables_are_interpolated_in_every_value() -> None:
    """Includes environment variables that are named like a service key."""
    file = project('services: {web: {command: "$A $$A", environment: {command: "$A", test: "${B:-$A}"}}}', A="1")
    assert (args(file), env(file)) == (("1", "$A"), {"command": "1", "test": "1"})


def test_reset_removes_and_override_replaces_an_earlier_value() -> None:
    later = """
    services:
      web:
        environment: !override {C: 3}
        ports: !reset []
        env_file: !reset null
        labels: !reset
      db: !reset null
    """
    file = project(BASE, later, files=ENVS)
    web = file.services["web"]
    assert list(file.services) == ["web"]
    assert env(file) == {"C": "3"}
    assert (web.endpoint_spec.ports, web.task_template.container_spec.labels) == ((), {})


def test_a_cluster_toml_and_a_compose_file_can_be_merged() -> None:
    toml = "[cluster]\nmanagers = 3\n[services.web]\ncommand = 'serve'\nenvironment = { A = 1 }\n"
    file = project(toml, "services: {web: {environment: {B: 2}}}", names=("cluster.toml", "compose.yaml"))
    assert (len(file.nodes), env(file)) == (3, {"A": "1", "B": "2"})


def test_errors_name_the_file_that_has_to_change() -> None:
    later = "services:\n  web:\n    ports:\n      - http\n"
    message = refusal(BASE.replace("store", "''"), later, files=ENVS).splitlines()
    assert [line.partition(": services")[0] for line in message] == ["1.yaml: line 10", "2.yaml: line 4"]


def test_a_service_extends_another_one() -> None:
    text = """
    services:
      base: {command: serve, environment: {A: 1}, profiles: [never]}
      web: {extends: base, environment: {B: 2}, profiles: !reset []}
      api: {extends: {service: common, file: lib/common.yaml}, environment: {B: 3}}
    """
    common = """
    services:
      root: {command: answer, env_file: own.env}
      common: {extends: root, environment: {A: "${COLOR}"}}
    """
    file = project(text, files={"lib/common.yaml": common, "lib/own.env": "X=own\n"}, COLOR="green")
    assert (args(file), env(file)) == (("serve",), {"A": "1", "B": "2"})
    assert (args(file, "api"), env(file, "api")) == (("answer",), {"X": "own", "A": "green", "B": "3"})
    assert file.services["api"].task_template.container_spec.dir == ""


@pytest.mark.parametrize(
    ("extends", "message"),
    [
        ("wbe", "1.yaml: line 4: services.web.extends: no such service: wbe; did you mean web?"),
        ("web", "services.web.extends: circular reference"),
        ("{service: x, file: no.yaml}", "services.web.extends: 'no.yaml' cannot be read: No such file or directory"),
        (
            "{sevrice: x}",
            "services.web.extends: must be {service: NAME}, plus file: FILE if the service is in another file",
        ),
    ],
)
def test_an_invalid_extends_is_refused(extends: str, message: str) -> None:
    text = f"services:\n  web:\n    command: x\n    extends: {extends}\n"
    assert message.removeprefix("1.yaml: ") in refusal(text)


def test_an_included_project_has_its_own_directory_and_variables() -> None:
    included = """
    services:
      db: {command: "store --size $SIZE --color $COLOR", env_file: own.env}
      cache: {command: keep, working_dir: data}
    """
    files = {
        "lib/compose.yaml": included,
        "lib/.env": "SIZE=5\nCOLOR=red\n",
        "lib/own.env": "X=own\n",
        "more.yaml": "services: {db: {environment: {Y: more}}}",
    }
    text = "include: [lib/compose.yaml]\nservices: {web: {command: serve, depends_on: [db]}}"
    file = project(text, files=files, COLOR="green")
    db, cache = (file.services[name].task_template.container_spec for name in ("db", "cache"))
    assert db.args == ("store", "--size", "5", "--color", "green")
    assert (db.dir, db.env, cache.dir) == ("lib", ("X=own",), "lib/data")
    assert file.services["web"].task_template.container_spec.dir == ""
    several = "include:\n  - path: [lib/compose.yaml, more.yaml]\n    project_directory: .\n    env_file: lib/.env\n"
    file = project(several, files={**files, "own.env": "X=here\n"})
    assert (file.services["db"].task_template.container_spec.dir, env(file, "db")) == ("", {"X": "here", "Y": "more"})


@pytest.mark.parametrize(
    ("include", "message"),
    [
        ("no.yaml", "line 1: include: 'no.yaml' cannot be read: No such file or directory"),
        ("1.yaml", "line 1: include: circular reference"),
        ("round.yaml", "round.yaml: line 1: include: circular reference"),
        ("bad.toml", "bad.toml: line 1: invalid TOML"),
        ("oci://example.test/app", "include: remote files are not supported"),
        ("{paht: x.yaml}", "must be a file, or {path: FILE"),
    ],
)
def test_an_invalid_include_is_refused(include: str, message: str) -> None:
    files = {"round.yaml": "include: [1.yaml]\n", "bad.toml": "services ="}
    files["1.yaml"] = "include: [round.yaml]\n"
    assert message in refusal(f"include: [{include}]\nservices: {{web: {{command: x}}}}\n", files=files)


def test_an_included_service_can_be_overridden() -> None:
    files = {"lib/db.yaml": "services: {db: {command: store, environment: {A: 1, B: 1, C: 1}}}"}
    including = "{include: [lib/db.yaml], services: {db: {environment: {B: 2, C: !reset null}}}}"
    file = project(including, "services: {db: {environment: [D=3]}}", files=files)
    assert env(file, "db") == {"A": "1", "B": "2", "D": "3"}
    assert file.services["db"].task_template.container_spec.dir == "lib"


def test_a_file_that_is_included_twice_counts_once() -> None:
    files = dict.fromkeys(("a.yaml", "b.yaml"), "include: [db.yaml]")
    files["db.yaml"] = "services: {db: {image: box, post_start: [{command: migrate}]}}"
    file = project("include: [a.yaml, b.yaml]", files=files)
    assert len(file.services["db"].task_template.container_spec.post_start) == 1


@pytest.mark.slow
def test_many_services_may_each_have_a_file_and_extend_one_base() -> None:
    service = "{extends: {file: base.yaml, service: base}}"
    files = {f"s{number}.yaml": f"services: {{s{number}: {service}}}" for number in range(120)}
    text = f"include: [{', '.join(files)}]"
    file = project(text, files={**files, "base.yaml": "services: {base: {command: serve}}"})
    assert list(file.services) == [f"s{number}" for number in range(120)]


def chain_of_includes(depth: int, *, each: int) -> dict[str, str]:
    files = {f"f{number}.yaml": f"include: {[f'f{number + 1}.yaml'] * each}" for number in range(depth)}
    return {**files, f"f{depth}.yaml": "services: {web: {command: serve, environment: [A=1]}}"}


def test_too_deep_or_too_many_includes_are_refused(monkeypatch: pytest.MonkeyPatch) -> None:
    assert "nested more than 100 deep" in refusal("include: [f0.yaml]", files=chain_of_includes(150, each=1))
    monkeypatch.setattr(loader, "FILES_MAX", 20)
    assert "more than 20 files" in refusal("include: [f0.yaml]", files=chain_of_includes(30, each=1))


def test_a_file_that_is_included_many_times_is_read_once() -> None:
    assert list(project("include: [f0.yaml]", files=chain_of_includes(40, each=2)).services) == ["web"]


def test_a_name_is_suggested_only_for_the_errors_that_are_shown(monkeypatch: pytest.MonkeyPatch) -> None:
    asked = []
    monkeypatch.setattr(tables, "did_you_mean", lambda word, names: asked.append(word) or "")
    services = (f"  s{number}: {{command: x, depends_on: [z{number}]}}\n" for number in range(2 * ERRORS_MAX))
    refusal("services:\n" + "".join(services))
    assert asked == [f"z{number}" for number in range(ERRORS_MAX)]


@pytest.mark.parametrize(
    "text",
    [
        "{include: [none.yaml], services: {db: {user: me}, web: {command: x, depends_on: [cache]}}}",
        "services: {web: {extends: {file: none.yaml, service: web}}}",
    ],
)
def test_a_missing_file_causes_no_further_errors(text: str) -> None:
    (error,) = refusal(text).splitlines()
    assert "'none.yaml' cannot be read" in error


def test_an_included_secret_comes_from_the_variables_of_its_file() -> None:
    files = {"lib/more.yaml": "secrets: {token: {environment: TOKEN}}", "lib/.env": "TOKEN=lib"}
    file = project("{include: [lib/more.yaml], services: {web: {command: x}}}", files=files)
    assert [source.content for source in file.sources] == ["lib"]


def test_a_later_source_of_a_secret_replaces_the_earlier_one() -> None:
    files = {"more.yaml": "secrets: {token: {environment: TOKEN}}"}
    text = "{include: [more.yaml], services: {web: {command: x}}, secrets: {token: {file: token}}}"
    file = project(text, "secrets: {token: {external: false}}", files=files)
    assert [(source.file, source.variable) for source in file.sources] == [("token", "")]


def test_profiles_add_up_except_in_toml_which_cannot_reset_them() -> None:
    yaml = "services: {base: {command: x, profiles: [a]}, web: {extends: base, profiles: [b]}}"
    assert list(project(yaml, profiles=["a"]).services) == ["base", "web"]
    toml = "[services]\nbase = {command = 'x', profiles = ['a']}\nweb = {extends = 'base', profiles = []}"
    assert list(project(toml, names=("cluster.toml",)).services) == ["web"]


def test_tags_in_x_swarmtui_apply_to_an_earlier_one_or_else_to_the_service() -> None:
    base = "services: {web: {image: box, environment: [A=1], x-swarmtui: {command: x, environment: !override [B=2]}}}"
    assert env(project(base)) == {"B": "2"}
    file = project(base, "services: {web: {x-swarmtui: {command: !reset null}}}")
    assert (file.services["web"].task_template.is_container, env(file)) == (True, {"B": "2"})


def test_the_same_port_in_two_notations_is_merged_into_one() -> None:
    later = "services: {web: {ports: [{published: 8080, target: 80}]}}"
    assert project(BASE, later, files=ENVS).services["web"].endpoint_spec.ports == (PortConfig(8080, 80),)


@pytest.mark.parametrize(
    ("text", "value"),
    [
        ("${SET:-${UNSET:?message}}", "set"),
        ("${UNSET:+${UNSET:?message}}", ""),
        ("${SET:-{{.Task.Slot}}}", "set"),
        ("${UNSET:-{{.Task.Slot}}}", "{{.Task.Slot}}"),
        ("${UNSET:-a{b} ${SET}", "a{b set"),
    ],
)
def test_an_unused_alternative_of_a_variable_is_not_evaluated(text: str, value: str) -> None:
    file = project(f"services: {{web: {{command: x, environment: ['A={text}']}}}}", SET="set")
    assert (env(file), file.notes) == ({"A": value}, ())


PROFILES = """
services:
  web: {command: serve}
  debug: {command: look, profiles: [debug, all], depends_on: [web]}
  test: {command: try, profiles: [test], depends_on: [debug]}
"""


@pytest.mark.parametrize(
    ("profiles", "services"),
    [([], ["web"]), (["debug"], ["web", "debug"]), (["*"], ["web", "debug", "test"])],
)
def test_a_profile_activates_its_services(profiles: list[str], services: list[str]) -> None:
    file = project(PROFILES, profiles=profiles)
    assert list(file.services) == services
    assert set(file.services) | set(file.inactive_services) == {"web", "debug", "test"}


def test_a_dependency_on_an_inactive_service_names_the_missing_profile() -> None:
    message = refusal(PROFILES, profiles=["test"])
    assert message.splitlines()[0] == (
        "line 5: services.test.depends_on: debug belongs to an inactive profile; use --profile debug"
    )
