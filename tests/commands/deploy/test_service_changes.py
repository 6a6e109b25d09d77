"""How a project file is compared with the cluster's services."""

from __future__ import annotations

import attrs

from swarmtui.commands.deploy.service_changes import (
    COUNT_LABEL,
    find_orphans,
    plan_changes,
    with_digest_label,
)
from swarmtui.objects.file_labels import FILE_LABEL
from swarmtui.objects.records import Service
from swarmtui.objects.specs import ReplicatedMode, ServiceSpec
from swarmtui.project.cluster_file import parse_cluster_file


def test_the_file_digest_of_the_first_release_is_unchanged() -> None:
    """Otherwise the next `up` after an upgrade would rewrite every service and restart its tasks."""
    text = '[services.web]\ncommand = ["sleep", "1"]\nports = ["8080:auto"]\n'
    spec = parse_cluster_file(text, environment={}, name="x").services["web"]
    assert spec.task_template.container_spec.image == "sleep:fd347df"
    assert with_digest_label(spec).labels[FILE_LABEL] == "a84afee3b75d"


def test_a_new_replica_count_keeps_tasks_that_were_restarted_manually() -> None:
    """Resetting the `force_update` counter would make every task outdated."""

    def of_file(count: int) -> ServiceSpec:
        text = f'[services.web]\ncommand = "app"\nscale = {count}\n'
        return parse_cluster_file(text, environment={}, name="x").services["web"]

    before = with_digest_label(of_file(2))
    forced = attrs.evolve(before, task_template=attrs.evolve(before.task_template, force_update=3))
    (change,) = plan_changes({"web": of_file(3)}, [Service(id="1", spec=forced)]).write
    assert (change.wanted.mode, change.wanted.task_template) == (ReplicatedMode(3), forced.task_template)


def test_services_are_written_after_their_dependencies() -> None:
    """A dependency that does not exist yet would not be waited for."""
    text = (
        '[services.a]\ncommand = "x"\ndepends_on = ["b"]\n[services.b]\ncommand = "x"\ndepends_on = ["c"]\n'
        '[services.c]\ncommand = "x"\n'
    )
    services = parse_cluster_file(text, environment={}, name="x").services
    assert [change.wanted.name for change in plan_changes(services, []).write] == ["c", "b", "a"]


def test_up_restarts_a_service_that_has_exited_for_good() -> None:
    spec = parse_cluster_file('[services.once]\ncommand = "x"\n', environment={}, name="x").services["once"]
    existing = [Service(id="1", spec=with_digest_label(spec), file_spec=spec)]
    assert plan_changes({"once": spec}, existing).write == ()
    (change,) = plan_changes({"once": spec}, existing, ended={"once": ()}).write
    assert (str(change), change.wanted.task_template.force_update) == ("started once", 1)


def test_unselected_services_are_not_orphans() -> None:
    existing = [Service(id=name, spec=with_digest_label(ServiceSpec(name))) for name in ("web", "tools", "old")]
    assert [one.name for one in find_orphans(existing, {"web": ServiceSpec("web")}, ("tools",))] == ["old"]


def test_a_service_without_file_spec_gets_one_and_keeps_its_spec() -> None:
    """The spec stays the same, so nothing is reported and no task is replaced."""
    spec = parse_cluster_file('[services.web]\ncommand = "x"\n', environment={}, name="x").services["web"]
    old = attrs.evolve(with_digest_label(spec), labels={**with_digest_label(spec).labels, COUNT_LABEL: "1"})
    scaled = Service(id="1", spec=attrs.evolve(old, mode=ReplicatedMode(4)), version=7)
    (change,) = plan_changes({"web": spec}, [scaled]).write
    assert change.keeps_spec
    record = change.operation.record
    assert (record.file_spec, record.spec.mode, record.previous_spec) == (spec, ReplicatedMode(4), None)
    changed = attrs.evolve(spec, labels={"a": "b"})
    (change,) = plan_changes({"web": changed}, [scaled]).write
    assert (change.wanted.mode, change.wanted.labels["a"]) == (ReplicatedMode(4), "b")


def test_a_new_service_is_written_after_the_changed_one_that_it_depends_on() -> None:
    """Otherwise the earlier run of the migration would satisfy the dependency."""
    text = '[services]\nmigrate.command = "old"\nweb = {command = "app", depends_on = ["migrate"]}\n'
    old, new = (
        parse_cluster_file(one, environment={}, name="x").services for one in (text, text.replace("old", "new"))
    )
    existing = Service(id="1", spec=with_digest_label(old["migrate"]), file_spec=old["migrate"])
    assert [str(change) for change in plan_changes(new, [existing]).write] == ["updated migrate", "created web"]


def test_a_fixed_port_is_refused_for_a_service_that_was_scaled_by_hand() -> None:
    def of_file(port: str) -> ServiceSpec:
        text = f'[services.web]\ncommand = "app"\nports = ["{port}"]\n'
        return parse_cluster_file(text, environment={}, name="x").services["web"]

    before, fixed = of_file("8000:auto"), {"web": of_file("8000:8000")}
    scaled = [Service(id="1", spec=attrs.evolve(with_digest_label(before), mode=ReplicatedMode(3)), file_spec=before)]
    changes = plan_changes(fixed, scaled)
    assert changes.write == ()
    assert "only one task can run" in changes.refused[0]
    assert [change.wanted.mode for change in plan_changes(fixed, scaled, reset=["web"]).write] == [ReplicatedMode(1)]
