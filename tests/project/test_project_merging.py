"""Several files of one project: merged, extended and included as Compose does it, and errors still know their place."""

from __future__ import annotations

import pytest

from swarmtui.objects.specs import PortConfig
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


def test_variables_stand_in_every_value() -> None:
    """Also in that of a variable that is called like a key."""
    file = project('services: {web: {command: "$A $$A", environment: {command: "$A", test: "${B:-$A}"}}}', A="1")
    assert (args(file), env(file)) == (("1", "$A"), {"command": "1", "test": "1"})


def test_reset_and_override() -> None:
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


def test_a_cluster_toml_and_a_compose_file_go_together() -> None:
    toml = "[cluster]\nmanagers = 3\n[services.web]\ncommand = 'serve'\nenvironment = { A = 1 }\n"
    file = project(toml, "services: {web: {environment: {B: 2}}}", names=("cluster.toml", "compose.yaml"))
    assert (len(file.nodes), env(file)) == (3, {"A": "1", "B": "2"})


def test_errors_name_the_file_that_has_to_change() -> None:
    later = "services:\n  web:\n    ports:\n      - http\n"
    said = refusal(BASE.replace("store", "''"), later, files=ENVS).splitlines()
    assert [line.partition(": services")[0] for line in said] == ["1.yaml: line 10", "2.yaml: line 4"]


def test_a_service_extends_another_one() -> None:
    text = """
    services:
      base: {command: serve, environment: {A: 1}, profiles: [never]}
      web: {extends: base, environment: {B: 2}, profiles: []}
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
    ("extends", "said"),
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
def test_what_cannot_be_extended(extends: str, said: str) -> None:
    text = f"services:\n  web:\n    command: x\n    extends: {extends}\n"
    assert said.removeprefix("1.yaml: ") in refusal(text)


def test_an_included_project_has_its_own_place_and_variables() -> None:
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
    ("include", "said"),
    [
        ("no.yaml", "line 1: include: 'no.yaml' cannot be read: No such file or directory"),
        ("1.yaml", "line 1: include: circular reference"),
        ("round.yaml", "round.yaml: line 1: include: circular reference"),
        ("twin.yaml", "twin.yaml: line 1: services.web: is also defined in 1.yaml; keep one"),
        ("{paht: x.yaml}", "must be a file, or {path: FILE"),
    ],
)
def test_what_cannot_be_included(include: str, said: str) -> None:
    files = {"round.yaml": "include: [1.yaml]\n", "twin.yaml": "services: {web: {command: y}}\n"}
    files["1.yaml"] = "include: [round.yaml]\n"
    assert said in refusal(f"include: [{include}]\nservices: {{web: {{command: x}}}}\n", files=files)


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
def test_services_of_a_profile_come_with_it(profiles: list[str], services: list[str]) -> None:
    file = project(PROFILES, profiles=profiles)
    assert list(file.services) == services
    assert set(file.services) | set(file.others) == {"web", "debug", "test"}


def test_what_waits_for_a_service_of_another_profile_says_which() -> None:
    said = refusal(PROFILES, profiles=["test"])
    assert said.splitlines()[0] == (
        "line 5: services.test.depends_on: debug belongs to an inactive profile; use --profile debug"
    )
