"""A task can access only `kv`, and an observer sees no passwords."""

import pytest
import trio

from swarmtui.objects.encoding.codec import encode
from swarmtui.objects.encoding.transactions import Bundle
from swarmtui.objects.operations import Advance, Create, Put, Remove, Require, Transaction, Update
from swarmtui.objects.records import Config, KeyValue, Lease, Node, Secret, Service, Task
from swarmtui.objects.specs import ContainerSpec, Hook, NodeSpec, ServiceSpec, TaskSpec
from swarmtui.wire.admission import RefusedInput
from swarmtui.wire.calls import ALLOWED, Call, PeerRole
from swarmtui.wire.certificates import Identity
from swarmtui.wire.faults import LinkFaults
from swarmtui.wire.key_calls import Attest, GetKeys
from swarmtui.wire.node_calls import (
    Done,
    GetKey,
    GetStatus,
    LinkFault,
    ListRecords,
    Propose,
    Records,
    RecordsChanged,
    StopNode,
    WatchRecords,
)
from swarmtui.wire.responder import answer_calls
from swarmtui.wire.rights import refusal_reason
from swarmtui.wire.rpc import Caller, CallRefused
from tests.wire.connections import CLUSTER, N1, N2, identity, memory_pair


def write(*operations: object) -> Propose:
    """Return a Propose of a harmless put followed by these operations."""
    transactions = Transaction((Put("a", b""),), 7, 1, 1, 1), Transaction(tuple(operations))  # type: ignore[arg-type]
    return Propose.of(*transactions)


@pytest.mark.parametrize(
    "call",
    [
        GetStatus(),
        GetKey("a"),
        GetKeys(("a",), asked=("n1", "n2")),
        Attest(("n1", "n2")),
        ListRecords(("kv",), prefix="a"),
        WatchRecords(("kv",)),
        write(Put("a", b"", 0, "lease")),
        write(Create(Lease(id="l")), Put("a", b"", lease="l")),
        write(Update(Lease(id="l"), version=1)),
        write(Remove("lease", "l"), Remove("kv", "a"), Require("kv", "b")),
    ],
)
def test_a_task_may_read_and_write_keys_and_leases(call: object) -> None:
    assert type(call) in ALLOWED[PeerRole.TASK]
    assert refusal_reason(PeerRole.TASK, call) == ""  # type: ignore[arg-type]


@pytest.mark.parametrize(
    ("call", "reason"),
    [
        (ListRecords(("kv", "secret")), "can only read kv, not secret"),
        (WatchRecords(("service", "task")), "can only read kv, not service, task"),
        (write(Put("a", b""), Remove("node", "n1")), "can only write kv, not node"),
        (write(Create(Secret(id="s", name="s"))), "not secret"),
        (write(Update(Node(id="n", spec=NodeSpec("n")), version=1)), "not node"),
        (write(Require("service", "web")), "not service"),
        (write(Advance("t1")), "not task"),
        (Propose(Bundle.of([encode(Transaction((Put("a", b""),)))]), forwarded=True), "only managers can forward"),
        (Propose(Bundle.of([b"\xc0"])), "not a Transaction"),
        (Propose(Bundle.of([b"\xc1"])), "cannot split the transaction array"),
    ],
)
def test_a_task_is_refused_any_other_table_with_a_reason(call: object, reason: str) -> None:
    assert reason in refusal_reason(PeerRole.TASK, call)  # type: ignore[arg-type]
    assert refusal_reason(PeerRole.ADMIN, call) == ""  # type: ignore[arg-type]


def test_every_role_is_in_the_table_and_a_task_has_only_the_kv_calls() -> None:
    assert set(ALLOWED) == set(PeerRole)
    assert set(ALLOWED[PeerRole.TASK]) == {GetStatus, GetKey, GetKeys, Attest, ListRecords, WatchRecords, Propose}


def test_every_role_that_may_read_keys_may_request_attestations() -> None:
    assert [role for role in PeerRole if Attest in ALLOWED[role]] == [
        role for role in PeerRole if GetKeys in ALLOWED[role]
    ]


@pytest.mark.parametrize("call", [StopNode(), ListRecords(("secret",)), write(Remove("node", "n1"))])
async def test_a_tasks_forbidden_call_is_reported_and_never_reaches_the_handler(
    call: Call, nursery: trio.Nursery
) -> None:
    task = Identity(CLUSTER, PeerRole.TASK, N1, "n1")
    left, right = memory_pair(task, identity(PeerRole.MANAGER, N2))
    asked: list[Call] = []
    refusals: list[RefusedInput] = []

    async def answer(call: Call, who: Identity) -> Done:
        asked.append(call)
        return Done()

    async with left, right:
        caller = Caller(left)
        nursery.start_soon(lambda: answer_calls(right, answer, on_refused=refusals.append))
        nursery.start_soon(caller.run)
        with pytest.raises(CallRefused) as caught:
            await caller.call(call)
        assert isinstance(await caller.call(GetKey("a")), Done)
        nursery.cancel_scope.cancel()
    assert caught.value.rule == "forbidden"
    assert asked == [GetKey("a")]
    assert [str(refusal).startswith("a task on n1 at ") for refusal in refusals] == [True]


def test_a_nodes_link_faults_also_apply_to_its_tasks() -> None:
    faults = LinkFaults()
    faults.set((LinkFault(N1, cut_in=True),))
    assert faults.fault_for_peer(Identity(CLUSTER, PeerRole.TASK, N1)) is not None
    assert faults.fault_for_peer(Identity(CLUSTER, PeerRole.TASK, N2)) is None
    assert faults.fault_for_peer(Identity(CLUSTER, PeerRole.ADMIN, N1)) is None


# ---- observers ----

PASSWORD = "hunter2"


def test_an_observer_may_make_no_call_that_changes_anything() -> None:
    harmless = {
        "GetStatus", "ListRecords", "GetKey", "GetKeys", "Attest", "LogRange", "Observe", "WatchRecords", "TaskOutput",
        "GetHost", "ReadJournal", "WatchConnections", "WatchSteps",
    }  # fmt: skip
    assert {call.__name__ for call in ALLOWED[PeerRole.OBSERVER]} == harmless


@pytest.mark.parametrize("role", [PeerRole.OBSERVER, PeerRole.ADMIN])
async def test_an_observer_sees_only_the_names_of_variables_and_secrets(role: PeerRole) -> None:
    env = (f"DB_PASSWORD={PASSWORD}", "EMPTY=")
    hooks = (Hook(("migrate",), env=env),)
    template = TaskSpec(ContainerSpec(args=("run",), env=env, pre_start=hooks, post_start=hooks, pre_stop=hooks))
    spec = ServiceSpec("web", task_template=template)
    records = (
        Service(id="s", spec=spec, previous_spec=spec, file_spec=spec),
        Task(id="t", service_id="s", service_name="web", spec=template),
        Secret(id="k", name="k", data=PASSWORD.encode()),
        Config(id="c", name="c", data=PASSWORD.encode()),
        KeyValue("color", 0, 0.0, 0.0, b"green"),
    )
    received: list[object] = []

    async def listed() -> Records:
        return Records(1, 1, False, records)

    async def watched():
        yield RecordsChanged(1, True, records)

    here, there = memory_pair(identity(PeerRole.MANAGER, N1), identity(role))
    async with here, there, trio.open_nursery() as nursery:
        nursery.start_soon(answer_calls, here, lambda call, _: listed() if isinstance(call, ListRecords) else watched())
        caller = Caller(there)
        nursery.start_soon(caller.run)
        received.append(await caller.call(ListRecords(("service",))))
        async with caller.stream(WatchRecords(("service",))) as answers:
            received += [answer async for answer in answers]
        nursery.cancel_scope.cancel()
    assert len(received) == 2
    for answer in received:
        assert isinstance(answer, Records | RecordsChanged)
        if role is PeerRole.ADMIN:
            assert answer.records == (*records[:2], Secret(id="k", name="k"), *records[3:])
            continue
        service, task, secret, config, key = answer.records
        names = ("DB_PASSWORD", "EMPTY")
        assert service.spec.task_template.container_spec.env == task.spec.container_spec.env == names  # type: ignore[union-attr]
        assert (secret.id, config.id, key) == ("k", "c", records[-1])
        assert PASSWORD not in str(answer)
        assert PASSWORD.encode() not in encode(secret) + encode(config) + encode(service)
