"""Explanations of a failing update, and of task events that the records do not reflect yet."""

import attrs

from swarmtui.explain import rules
from swarmtui.explain.events import explain_event
from swarmtui.explain.services import explain_service
from swarmtui.objects.events import Event
from swarmtui.objects.operations import Update
from swarmtui.objects.states import TaskState
from swarmtui.objects.updates import with_spec
from tests.explain.facts import facts_of, started
from tests.manager.minicluster import Program, make_spec


def after_update(program: Program):
    cluster = started(1, 1)
    cluster.programs["web new"] = program
    service = facts_of(cluster).services["id-web"]
    cluster.apply(Update(with_spec(service, make_spec("web", 1, args=("new",))), version=service.version))
    cluster.run(20)
    facts = facts_of(cluster)
    return explain_service(facts.services["id-web"], facts)


def test_a_bad_update_is_explained_by_what_it_changed():
    explanation = after_update(Program(ends=0.1, code=3))
    assert explanation.answer[1] == "The last update changed: command (from `sleep inf` to `new`)."
    assert "press B" in explanation.answer[2]
    assert (explanation.rules, explanation.rows) == ([rules.UPDATE], ())


def test_a_good_update_is_not_blamed():
    assert after_update(Program()).rules == [rules.PLACEMENT]


def test_an_event_ahead_of_the_records_explains_the_delay():
    cluster = started(3, 1)
    (task,), facts = cluster.running(), facts_of(cluster)
    starting = attrs.evolve(task, version=task.version - 1, status=attrs.evolve(task.status, state=TaskState.STARTING))
    earlier = attrs.evolve(facts, records=[starting if one.id == task.id else one for one in facts.records])
    reported = Event(facts.now, "n1", 1, "task", "web.1 started on n1", object=task.id, data={"state": "running"})
    recorded = attrs.evolve(reported, text="task web.1 recorded as running", index=task.version, data={"name": "web.1"})
    for event, words in ((reported, "not committed yet"), (recorded, f"Entry {task.version} is committed")):
        explanation = " ".join(explain_event(event, earlier).answer)
        assert words in explanation
        assert "is not running yet" not in explanation
        assert explain_event(event, facts).answer[1].startswith("Now: web.1 has been running")
