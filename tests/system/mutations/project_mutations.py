"""Bugs in the order in which a project starts, which the tests of plans and sequences must notice."""

from tests.system.mutations.mutation import Mutation

DIRECTED = "tests/system/sequences/test_directed.py"
PLAN = "tests/commands/local/apply/test_plan.py"

MUTATIONS = (
    Mutation(
        name="recreates-after-the-other-writes",
        rule="up recreates a service before it starts that service's dependents",
        file="swarmtui/commands/local/apply/plan.py",
        old="    decisions = decide_services(request, facts)\n",
        new="    decisions = sorted(decide_services(request, facts), key=lambda one: one.action is Action.RECREATE)\n",
        tests=(f"{PLAN}::test_a_dependency_that_starts_again_is_written_before_a_new_dependent",),
    ),
    Mutation(
        name="starts-stopped-services-after-the-file",
        rule="up starts stopped services in the writes that apply the file",
        file="swarmtui/commands/local/apply/plan.py",
        old="    decisions = decide_services(request, facts)\n",
        new="    decisions = sorted(decide_services(request, facts), key=lambda one: one.stored is not None)\n",
        tests=(f"{PLAN}::test_a_dependency_that_starts_again_is_written_before_a_new_dependent",),
    ),
    Mutation(
        name="any-exit-counts-as-a-start",
        rule="only a dependency's last exit counts as its start",
        file="swarmtui/objects/dependencies.py",
        old="any(map(_has_exited, _last_attempts(tasks)))",
        new="any(map(_has_exited, tasks))",
        tests=(f"{DIRECTED}::test_an_earlier_crash_does_not_count_as_a_start",),
    ),
    Mutation(
        name="starts-every-stopped-dependency",
        rule="start skips an optional dependency that has finished or that up left out",
        file="swarmtui/client/power_plan.py",
        old="    stopped = (other for other in names.services if other.name in needed and other.stopped)\n",
        new="    needed |= {dependency.service for dependency in reached}\n"
        "    stopped = (other for other in names.services if other.name in needed and other.stopped)\n",
        tests=(f"{DIRECTED}::test_start_does_not_repeat_a_finished_optional_dependency",),
    ),
)
