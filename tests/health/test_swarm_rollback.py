"""A rollback on a Docker swarm is advised only if it leads somewhere good."""

import re

import attrs
import pytest

from swarmtui.health.swarm_advice import rollback_warning
from swarmtui.health.swarm_rollback import RollbackOutlook, judge_rollback
from swarmtui.health.verdict import find_troubles, judge_service
from swarmtui.objects.specs import EndpointSpec, Placement, PortConfig
from swarmtui.objects.states import TaskState
from tests.docker_swarm.release_histories import NODES, ModelService, is_good, release_of, releases_of, short_histories


def after(*history, replicas=3, takes_healthy_first=False, restarts=1):
    model = ModelService(replicas, takes_healthy_first=takes_healthy_first, restarts=restarts)
    for release in releases_of(history):
        model.deploy(release)
    return model


def judge(model):
    return judge_rollback(model.service, model.tasks, NODES)


def advice_for(model):
    troubles = find_troubles(
        [judge_service(model.service, model.tasks, NODES)], None, model.now, migration_names=(), is_swarm=True
    )
    return "; ".join(trouble.see for trouble in troubles)


def follow(model, advice):
    """Do what the advice says while the cause is not fixed, and return whether it has named such a step."""
    if named := re.search(r"\(image web:(\w+)\) still serves, so deploy that release again", advice):
        model.deploy(named[1])
    elif "swarmtui service rollback web" in advice:
        model.roll_back()
    else:
        return False
    return True


def with_template(spec, **changes):
    return attrs.evolve(spec, task_template=attrs.evolve(spec.task_template, **changes))


# With four restarts, Docker has forgotten the failures of the previous version, and with five, all its tasks.
@pytest.mark.parametrize(
    "restarts", [1, pytest.param(4, marks=pytest.mark.slow), pytest.param(5, marks=pytest.mark.slow)]
)
@pytest.mark.parametrize(("replicas", "takes_healthy_first"), [(1, False), (2, True), (3, False), (3, True)])
def test_advice_after_every_short_history_loses_no_task_and_ends(replicas, takes_healthy_first, restarts):
    for history in short_histories():
        model = after(*history, replicas=replicas, takes_healthy_first=takes_healthy_first, restarts=restarts)
        healthy_before = model.healthy_count
        is_previous_good = len(history) > 1 and is_good(releases_of(history)[-2])
        advice = advice_for(model)
        assert advice.count("resume with") == advice.count("once the cause is fixed, resume with"), history
        has_followed = follow(model, advice)
        if healthy_before or is_previous_good:
            assert model.healthy_count == replicas, (history, advice)
        elif restarts == 1:  # Docker still lists the failures of the previous version
            assert not has_followed, (history, advice)
        assert not follow(model, advice_for(model)), (history, advice)


@pytest.mark.parametrize(
    ("history", "restarts", "outlook"),
    [
        (("crashing",), 1, RollbackOutlook.NO_PREVIOUS),
        (("good", "crashing"), 9, RollbackOutlook.GOOD),
        (("good", "crashing", "same"), 1, RollbackOutlook.SAME),
        (("good", "crashing", "missing"), 1, RollbackOutlook.FAILED),
        (("good", "crashing", "missing"), 9, RollbackOutlook.UNPROVEN),
        (("crashing", "good", "missing"), 1, RollbackOutlook.GOOD),
    ],
)
def test_the_outlook_says_why(history, restarts, outlook):
    assert judge(after(*history, restarts=restarts)).outlook is outlook


def test_the_advice_after_two_failures_names_the_release_that_serves():
    assert advice_for(after("good", "crashing", "missing")) == (
        "do not roll back, because the previous version has failed; "
        "the release that has run since 1970-01-01 00:16 UTC (image web:good1) still serves, "
        "so deploy that release again, or once the cause is fixed, resume with: swarmtui service update web"
    )


@pytest.mark.parametrize(
    ("serving", "current", "words"),
    [
        ({"image": "web:1@sha256:a"}, {"image": "web:2@sha256:b"}, "(image web:1)"),
        ({"image": "web:1@sha256:a"}, {"image": "web:1@sha256:b"}, "(image web:1@sha256:a)"),
        ({"image": "web:1"}, {"image": "web:1", "args": ("-x",), "env": ("A=1",)}, "web:1, differs in command, env A)"),
    ],
)
def test_a_release_is_named_by_its_image_and_its_difference(serving, current, words):
    model = after("good", replicas=1)
    container = model.service.spec.task_template.container_spec
    spec = with_template(model.service.spec, container_spec=attrs.evolve(container, **current))
    (task,) = model.tasks
    task = attrs.evolve(task, spec=attrs.evolve(task.spec, container_spec=attrs.evolve(container, **serving)))
    assert judge_rollback(attrs.evolve(model.service, spec=spec), [task], NODES).serving.endswith(words)


@pytest.mark.parametrize(
    ("replicas", "ran_s", "is_advised"), [(1, 5, False), (1, 600, True), (3, 0, False), (3, 20, True)]
)
def test_a_version_that_has_failed_once_is_good_if_it_has_run_for_long_since(replicas, ran_s, is_advised):
    model = after("good", replicas=replicas)
    status = attrs.evolve(model.tasks[0].status, state=TaskState.FAILED)
    early_crash = attrs.evolve(model.tasks[0], id="early", status=status, desired_state=TaskState.SHUTDOWN)
    model.now += ran_s
    model.deploy("crashing2")
    assert judge_rollback(model.service, [early_crash, *model.tasks], NODES).is_advised is is_advised


def test_a_forced_update_is_no_new_version():
    model = after("good", "crashing")
    service = attrs.evolve(model.service, previous_spec=with_template(model.service.spec, force_update=1))
    assert judge_rollback(service, model.tasks, NODES).outlook is RollbackOutlook.SAME


def test_an_update_that_changes_only_a_port_can_be_rolled_back():
    model = after("good", "crashing", replicas=1)
    previous = attrs.evolve(model.service.spec, endpoint_spec=EndpointSpec((PortConfig(80, 80),)))
    new_tasks = [task for task in model.tasks if not is_good(release_of(task.spec))]
    assert judge_rollback(attrs.evolve(model.service, previous_spec=previous), new_tasks, NODES).is_advised


@pytest.mark.parametrize(("constraint", "is_advised"), [("node.id==n1", True), ("node.id==none", False)])
def test_tasks_count_for_a_previous_placement_only_if_their_nodes_fit_it(constraint, is_advised):
    model = after("good", "crashing")
    previous = with_template(model.service.previous_spec, placement=Placement((constraint,)))
    service = attrs.evolve(model.service, previous_spec=previous)
    assert judge_rollback(service, model.tasks, NODES).is_advised is is_advised


@pytest.mark.parametrize(
    ("history", "words"),
    [
        (("good", "crashing", "same"), "only continues the update, which stops tasks of the release"),
        (("good", "crashing", "missing"), "has failed, and this deploys it again, which stops tasks of the release"),
        (("crashing", "good"), "the previous version has failed, and this deploys it again"),
        (("good", "crashing"), ""),
        (("good", "good"), ""),
        (("good", "same"), ""),
    ],
)
def test_only_a_harmful_rollback_gets_a_warning(history, words):
    model = after(*history)
    warning = rollback_warning(model.service, judge(model))
    assert words in warning
    assert bool(warning) is bool(words)
