"""The plans of `up` and `run`, for every combination of their facts. The expected results are the manual's rules."""

import itertools
from collections.abc import Iterator

import attrs

from swarmtui.commands.framework.options.up import UpOptions
from swarmtui.commands.framework.refusal import CommandRefusal, RefusalReason
from swarmtui.commands.local.ports.problems import PortProblem
from swarmtui.commands.local.run.plan import RunFacts, plan_run
from swarmtui.commands.local.up.checkouts import Checkout, gets_compose_volumes
from swarmtui.commands.local.up.plan import DataFacts, DirectoryState, Prepare, UpFacts, plan_up
from swarmtui.engine.one_writer import DataUse, ProjectRun, Relation, Runner
from swarmtui.version import __version__
from tests.commands.local.down.identities import BOTH, identities

WITHOUT_CLUSTER = (DirectoryState.NO_CLUSTER, DirectoryState.COPY, DirectoryState.DELETED)
USE = DataUse(
    data="volume v",
    key="v",
    container="c",
    run=ProjectRun(Runner.COMPOSE),
    relation=Relation.SAME_PROJECT,
    database_sign="a",
)
USES = ((), (USE,), (attrs.evolve(USE, relation=Relation.UNRELATED),), (attrs.evolve(USE, is_running=False),))


def all_data_facts() -> Iterator[tuple[DataFacts, dict[RefusalReason, object]]]:
    """Yield each combination, with whether each reason to refuse applies."""
    for state, identity, uses, missing in itertools.product(
        DirectoryState, (None, *identities()), USES, ((), ("no v",))
    ):
        reasons = {
            RefusalReason.OTHER_NAME: identity and identity.other_name,
            RefusalReason.STOPPING: state in (DirectoryState.ENDING, DirectoryState.BEING_DELETED),
            RefusalReason.IN_USE: uses == (USE,),
            RefusalReason.MISSING: missing,
        }
        yield DataFacts(name="shop", state=state, identity=identity, uses=uses, missing=missing), reasons


TAKEN = PortProblem("port 8000 is taken", "free it")


def is_refused(plan: object, reasons: dict[RefusalReason, object]) -> bool:
    """Check that the plan is a refusal exactly if a reason applies, and that it gives such a reason."""
    assert isinstance(plan, CommandRefusal) == any(reasons.values()), (plan, reasons)
    assert not isinstance(plan, CommandRefusal) or reasons[plan.reason]
    return isinstance(plan, CommandRefusal)


def test_up_refuses_exactly_if_a_rule_forbids_it() -> None:
    others = list(itertools.product((None, "0.7.0", __version__, "99.0.0"), ("", "read-only"), (None, TAKEN)))
    for (data, reasons), (version, permission, port) in itertools.product(all_data_facts(), others):
        is_running = data.state is DirectoryState.RUNNING
        facts = UpFacts(
            data=data,
            host_version=version,
            permission_problem=permission,
            port_problem=port,
        )
        more = {
            RefusalReason.STOPPING: data.state
            in (DirectoryState.ENDING, DirectoryState.BEING_DELETED, DirectoryState.STOPPING),
            RefusalReason.NEWER_CLUSTER: is_running and version == "99.0.0",
            RefusalReason.NOT_WRITABLE: permission and not is_running,
            RefusalReason.PORT_TAKEN: port,
        }
        if not is_refused(plan := plan_up(facts, UpOptions()), reasons | more):
            assert (Prepare.CREATE_CLUSTER in plan.prepare) == (data.state in WITHOUT_CLUSTER)
            assert (Prepare.TAKE_BACK_VOLUMES in plan.prepare) == (data.state is DirectoryState.DELETED)
            assert plan.may_upgrade == (is_running and version != __version__)
            assert bool(plan.once_accepted) == (not plan.prepare) == (is_running and not plan.may_upgrade)


def test_run_refuses_like_up_and_creates_a_cluster_only_for_volumes() -> None:
    for (data, reasons), has_dependencies, has_volumes in itertools.product(all_data_facts(), BOTH, BOTH):
        plan = plan_run(RunFacts(data=data, has_dependencies=has_dependencies, needs_cluster_volumes=has_volumes))
        if not is_refused(plan, reasons):
            creates = has_volumes and not has_dependencies and data.state in WITHOUT_CLUSTER
            assert (Prepare.CREATE_CLUSTER in plan.prepare) == bool(plan.prepare) == creates
            assert (Prepare.TAKE_BACK_VOLUMES in plan.prepare) == (creates and data.state is DirectoryState.DELETED)
            assert plan.starts_dependencies == has_dependencies


def test_composes_volumes_go_to_one_checkout_and_not_to_an_evident_second_one() -> None:
    for taken, here, elsewhere, worktree, younger_s in itertools.product(*[BOTH] * 4, (-86_400, 5, 86_400)):
        checkout = Checkout(
            are_volumes_taken=taken,
            compose_ran_here=here,
            compose_ran_elsewhere=elsewhere,
            is_linked_worktree=worktree,
            younger_than_volumes_s=younger_s,
        )
        is_second = not here and (elsewhere or worktree or younger_s == 86_400)
        assert gets_compose_volumes(checkout) == (not taken and not is_second), checkout
