"""Compose's top-level `jobs`. The rules come from Docker's reference; no Compose with jobs was at hand to compare."""

import pytest

from swarmtui.objects.specs import ReplicatedJobMode
from swarmtui.objects.states import RestartCondition
from swarmtui.project.cluster_file import parse_cluster_file
from swarmtui.project.compose.service import ServiceInputs
from swarmtui.project.export.cluster_toml import as_toml
from swarmtui.project.export.stack_file import build_swarm_file
from swarmtui.project.file_text import FileText
from swarmtui.project.selection import describe_skipped_jobs, jobs_before, without_manual_jobs
from tests.objects.project_files import args, env, project, refusal

FILE = """
services:
  db: {image: postgres}
jobs:
  migrate: {command: migrate, depends_on: [db], triggers: {manual: true}}
  seed: {image: shop, command: seed $$HOME, depends_on: [migrate], triggers: {manual: true}}
  backup:
    command: backup
    depends_on: [db, seed]
    triggers: {manual: false, schedule: [{cron: "0 3 * * *", timezone: Europe/Paris}]}
"""


def with_job(keys: str) -> str:
    return f"services: {{db: {{image: postgres}}}}\njobs:\n  tidy: {{command: tidy, {keys}}}\n"


@pytest.mark.parametrize("entry", ['"*/5 1,2 1-7 * 7"', '{cron: "*/5 1,2 1-7 * 7", concurrency: forbid}'])
def test_a_schedule_makes_a_scheduled_job_in_utc_that_is_not_retried(entry: str) -> None:
    file = project(with_job(f"triggers: {{schedule: [{entry}]}}"))
    spec = without_manual_jobs(file).services["tidy"]
    assert spec.mode == ReplicatedJobMode(schedule="*/5 1,2 1-7 * 7", timezone="UTC")
    assert spec.task_template.restart_policy.condition is RestartCondition.NONE
    assert (file.jobs["tidy"].allows_run, file.notes) == (True, ())


def test_what_up_starts_has_no_manual_job_and_waits_for_none() -> None:
    file = without_manual_jobs(project(FILE))
    assert (list(file.services), file.inactive_services) == (["db", "backup"], ("migrate", "seed"))
    assert [dependency.service for dependency in file.services["backup"].depends_on] == ["db"]


def test_a_job_runs_after_the_jobs_that_it_depends_on() -> None:
    file = project(FILE)
    assert [jobs_before(file, name) for name in ("db", "migrate", "backup")] == [[], [], ["migrate", "seed"]]


def test_only_a_scheduled_job_that_depends_on_a_job_gets_a_warning() -> None:
    assert describe_skipped_jobs(project(FILE)) == [
        "backup depends on seed, but a scheduled run starts no other job; do all the steps in the command of backup"
    ]
    assert describe_skipped_jobs(project(FILE.replace("[db, seed]", "[db]"))) == []


@pytest.mark.parametrize(
    ("keys", "error"),
    [
        ("env_file: absent", "jobs.tidy.env_file: 'absent' cannot be read"),
        ("image: shop, env_file: [absent]", "jobs.tidy.env_file: 'absent' cannot be read"),
        ("image: shop, label_file: absent", "jobs.tidy.label_file: "),
        ("depends_on: [mail]", "jobs.tidy.depends_on: mail belongs to an inactive profile; use --profile tools"),
    ],
)
def test_what_a_manual_job_lacks_here_is_an_error_of_that_job_alone(keys: str, error: str) -> None:
    mail = "services: {mail: {command: mail, profiles: [tools]}}"
    file = project(with_job(f"{keys}, triggers: {{manual: true}}"), mail)
    assert list(file.job_errors) == ["tidy"]
    assert f"1.yaml: line 3: {error}" in file.job_errors["tidy"]
    assert error in refusal(with_job(f"{keys}, triggers: {{schedule: ['0 3 * * *']}}"), mail)


def test_a_manual_job_that_cannot_run_hides_no_other_error() -> None:
    text = with_job("env_file: absent, triggers: {manual: true}")
    assert "must be at least twice" in refusal(text, "x-swarmtui: {raft: {heartbeat: 1s, election_timeout: 1s}}")
    assert "no such service: bd" in refusal(text, "jobs: {tidy: {depends_on: [bd]}}")


def test_the_output_of_config_has_the_same_jobs() -> None:
    file = project(FILE)
    again = parse_cluster_file(as_toml(file), environment={}, name="shop")
    assert (again.jobs, again.services) == (file.jobs, file.services)


def test_jobs_are_merged_included_and_interpolated_like_services() -> None:
    first = "include: [more.yaml]\n" + with_job("environment: [A=1, B=1], triggers: {schedule: ['0 3 * * *']}")
    second = """
    jobs:
      tidy:
        Command: [tidy, $WHAT]
        environment: {B: 2}
        triggers: {schedule: !override ["0 4 * * *"]}
      gone: !reset
    """
    more = "jobs: {seed: &job {command: seed, triggers: {manual: true}}, gone: *job}"
    file = project(first, second, files={"more.yaml": more}, WHAT="all")
    assert (args(file, "tidy"), env(file, "tidy")) == (("tidy", "all"), {"A": "1", "B": "2"})
    assert {name: job.cron for name, job in file.jobs.items()} == {"seed": "", "tidy": "0 4 * * *"}


def test_a_scheduled_job_of_an_inactive_profile_is_inactive() -> None:
    text = with_job("profiles: [night], triggers: {schedule: ['0 3 * * *']}")
    assert project(text).inactive_services == ("tidy",)
    assert "tidy" in project(text, profiles=["night"]).services


def test_settings_that_our_schedules_lack_get_a_warning() -> None:
    file = project(with_job("triggers: {schedule: [{cron: '* * * * *', concurrency: queue, missed_fires: skip}]}"))
    assert file.notes == (
        "tidy: concurrency: queue is ignored: a run that is due during the previous one is skipped",
        "tidy: missed_fires: skip is ignored: one run makes up for the missed ones",
    )


@pytest.mark.parametrize(
    ("keys", "error"),
    [
        ("user: ann", "jobs.tidy.triggers: must set manual or schedule"),
        ("triggers: {}", "jobs.tidy.triggers: must set manual or schedule"),
        ("triggers: manual", "jobs.tidy.triggers: must be a table"),
        ("triggers: {manual: often}", "jobs.tidy.triggers.manual: "),
        ("triggers: {manual: true, schedule: ['0 3 * * *']}", "manual: cannot be true together with a schedule"),
        ("triggers: {schedule: '0 3 * * *'}", "jobs.tidy.triggers.schedule: must be a list"),
        ("triggers: {schedule: ['0 3 * * *', '0 4 * * *']}", "must have one entry, not 2"),
        ("triggers: {schedule: [{timezone: UTC}]}", "schedule[0].cron: is missing"),
        ("triggers: {schedule: ['@daily']}", "expected five fields of numbers"),
        ("triggers: {schedule: ['0 3 * * mon']}", "expected five fields of numbers"),
        ("triggers: {schedule: ['* * * * * *']}", "expected five fields of numbers"),
        ("triggers: {schedule: ['0 24 * * *']}", "invalid schedule '0 24 * * *'"),
        ("triggers: {schedule: [{cron: '0 3 * * *', timezone: Mars}]}", "unknown time zone 'Mars'"),
        ("triggers: {schedule: [{cron: '0 3 * * *', concurrency: allow}]}", "must be forbid or queue"),
        ("triggers: {manual: true}, restart: always", "jobs.tidy.restart: applies only to a service"),
        ("triggers: {manual: true}, extends: db", "jobs.tidy.extends: applies only to a service"),
        ("triggers: {manual: true}, x-swarmtui: {schedule: '@daily'}", "x-swarmtui.schedule: applies only to a"),
        ("triggers: {manual: true}, comand: x", "jobs.tidy.comand: unknown key"),
        ("triggers: {manual: true}, depends_on: [tidy]", "jobs.tidy.depends_on: dependency cycle: tidy -> tidy"),
    ],
)
def test_an_invalid_job_is_refused_with_its_line(keys: str, error: str) -> None:
    said = refusal(with_job(keys))
    assert said.startswith("line 3: ")
    assert error in said
    assert "\n" not in said


def test_the_error_for_a_wrong_field_suggests_no_shortcut_that_a_job_cannot_have() -> None:
    said = refusal(with_job("triggers: {schedule: ['60 * * * *']}"))
    assert said.endswith('(bad minute): expected minute, hour, day, month and weekday, as in "0 3 * * *"')


def test_a_service_neither_depends_on_a_job_nor_has_its_name() -> None:
    file = with_job("triggers: {manual: true}")
    assert "services.db.depends_on: tidy is a job" in refusal(file, "services: {db: {depends_on: [tidy]}}")
    assert "jobs.tidy: a service has the same name" in refusal(file, "services: {tidy: {command: x}}")


def test_an_export_leaves_out_the_jobs_of_compose_but_not_those_of_swarm() -> None:
    text = FILE.replace("jobs:", "  resize: {image: shop, deploy: {mode: replicated-job}}\njobs:")
    exported = build_swarm_file([FileText("compose.yaml", text)], ServiceInputs({}), name="shop", directory="/shop")
    assert list(exported.tables["services"]) == ["db", "resize"]
    assert "seed is left out: Docker Swarm does not run Compose's jobs" in exported.notes
    assert exported.omitted_services == {"migrate", "seed", "backup"}
