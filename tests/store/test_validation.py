"""Each limit's error message states what would be valid."""

import attrs
import pytest

from swarmtui.objects.operations import Advance, Create, Operation, Put, Remove, Require, Transaction, Update
from swarmtui.objects.records import Config, KeyValue, Node, Secret, Service, Task, TaskStatus
from swarmtui.objects.specs import (
    ContainerSpec,
    EndpointSpec,
    NodeSpec,
    PortConfig,
    ReplicatedMode,
    RestartPolicy,
    ServiceSpec,
    TaskSpec,
)
from swarmtui.objects.states import TaskState
from swarmtui.store.validation import check

TASK = Task(id="t1", service_id="s1", service_name="web", slot=1)


def service(name: str = "web", **spec: object) -> Service:
    return Service(id="s1", spec=attrs.evolve(ServiceSpec(name), **spec))


def published(*ports: PortConfig) -> Create:
    return Create(service(endpoint_spec=EndpointSpec(ports)))


@pytest.mark.parametrize(
    "operation",
    [
        Put("k" * 1024, bytes(1024 * 1024)),
        Put("color", b"green", expected=0),
        Create(service()),
        Create(service("a-B_9")),
        published(PortConfig(8080), PortConfig(8080, protocol="udp")),
        Create(TASK),
        Create(Node(id="n1", spec=NodeSpec())),
        Create(Secret(id="x", name="tls.key")),
        Update(service(), spec_version=3),
        Remove("kv", "color"),
        Require("node", "n1"),
        Advance("t1", TaskStatus(TaskState.ASSIGNED), node_id="n1"),
        Advance("t1", desired_state=TaskState.REMOVE),
    ],
)
def test_valid_operations_are_accepted(operation: Operation) -> None:
    assert check(Transaction((operation,))) is None


@pytest.mark.parametrize(
    ("operation", "sentence"),
    [
        (Put("", b""), "a key cannot be empty"),
        (Put("k" * 1025, b""), "a key can be at most 1024 bytes, not 1025"),
        (Put("\N{SNOWMAN}" * 342, b""), "a key can be at most 1024 bytes, not 1026"),
        (Put("k", bytes(1024 * 1024 + 1)), "a value can be at most 1048576 bytes, not 1048577"),
        (Put("k", b"", expected=-1), "invalid version -1 for key k: expected 0 (absent) or higher"),
        (Put("\udcff", b""), "cannot encode Transaction"),
        (Create(KeyValue("", 0, 0.0, 0.0, b"")), "a key cannot be empty"),
        (Create(service("-web")), "a service's name must consist of letters, digits and inner dashes, not '-web'"),
        (Create(service("a/b")), "a service's name must consist of"),
        (Create(service("w" * 64)), "a service's name can be at most 63 characters, not 64"),
        (Create(service(mode=ReplicatedMode(-1))), "service web must have 0 to 10000 replicas, not -1"),
        (Create(service(labels={str(n): "" for n in range(257)})), "at most 256 labels, not 257"),
        (published(PortConfig(0)), "service web can only publish ports 1 to 65535, not 0"),
        (published(PortConfig(1, 65536)), "target ports 1 to 65535 or 0 .auto., not 65536"),
        (published(PortConfig(1, protocol="sctp")), "can only publish tcp or udp, not 'sctp'"),
        (published(PortConfig(1), PortConfig(1, 2)), "service web publishes port 1 twice"),
        (
            Create(service(task_template=TaskSpec(restart_policy=RestartPolicy(delay_ns=-1)))),
            "the restart delay of service web cannot be negative: -1",
        ),
        (Create(attrs.evolve(TASK, slot=-1)), "a task's slot must be 1 or more"),
        (Create(attrs.evolve(TASK, service_id="")), "belongs to no service"),
        (Create(attrs.evolve(TASK, id="a b")), "an ID must be 1 to 64 letters and digits, not 'a b'"),
        (Create(Secret(id="x", name="")), "a secret's name must consist of letters"),
        (Create(Config(id="x", name="a/b")), "a config's name must consist of letters"),
        (Create(Node(id="n", spec=NodeSpec("n 1"))), "a node's name must consist of letters"),
        (Update(service()), "must name the version that it replaces"),
        (Remove("network", "x"), "unknown table 'network': expected one of node, service"),
        (Require("network", "x"), "unknown table 'network'"),
        (Advance("t1"), "must name a status or a desired state"),
        (Advance("t1", desired_state=TaskState.RUNNING, node_id="n1"), "to a node requires a status"),
        (Advance("t1", TaskStatus(TaskState.REMOVE)), "`remove` is only valid as a desired state"),
    ],
)
def test_invalid_operations_are_refused_with_a_reason(operation: Operation, sentence: str) -> None:
    fault = check(Transaction((operation,)))
    assert fault is not None
    assert sentence.replace(".auto.", "(auto)") in fault
    assert "\n" not in fault


def test_an_empty_or_overlong_transaction_is_refused() -> None:
    assert check(Transaction(())) == "a transaction must have 1 to 200 operations, not 0"
    assert check(Transaction((Put("k", b""),) * 201)) == "a transaction must have 1 to 200 operations, not 201"


def test_an_oversized_transaction_is_refused() -> None:
    large = Transaction((Put("a", bytes(1024 * 1024)), Put("b", bytes(1024 * 1024))))
    fault = check(large)
    assert fault is not None
    assert "a transaction can be at most 1572864 bytes, not 2097" in fault
    assert check(large, encoded_bytes=10) is None


@pytest.mark.parametrize(
    ("size", "is_from_file", "is_accepted"),
    [(750_000, False, True), (900_000, False, False), (500_000, True, True), (600_000, True, False)],
)
def test_a_service_is_accepted_only_if_it_can_be_changed_later(size: int, is_from_file: bool, is_accepted: bool):
    large = service(task_template=TaskSpec(ContainerSpec(env=("x" * size,))))
    large = attrs.evolve(large, file_spec=large.spec if is_from_file else None)
    scaled = attrs.evolve(large, previous_spec=large.spec)
    assert (check(Transaction((Update(scaled, spec_version=3),))) is None) == is_accepted
    for operation in (Create(large), Update(attrs.evolve(large, previous_spec=service().spec), spec_version=3)):
        fault = check(Transaction((operation,)))
        assert fault is None if is_accepted else "service web is too large" in fault
    unchanged = check(Transaction((Update(large, version=3),)), find_service=lambda id: large)
    assert unchanged is None, "an earlier release may have accepted it"


def from_file(size: int) -> Service:
    one = service(task_template=TaskSpec(ContainerSpec(env=("x" * size,))))
    return attrs.evolve(one, file_spec=one.spec)


@pytest.mark.parametrize("guard", [{"version": 3}, {"spec_version": 3}])
@pytest.mark.parametrize(
    ("before", "after", "is_accepted"),
    [
        (10, 500_000, True),
        (10, 600_000, False),
        (500_000, 600_000, False),
        (600_000, 700_000, False),  # from here on, the service is from an earlier release
        (600_000, 600_000, True),  # such as a stop, or the leader's write of a status
        (600_000, 600_020, True),  # such as a restart, which counts up a field
        (700_000, 600_000, True),
    ],
)
def test_a_service_cannot_grow_too_large_but_an_oversized_one_can_be_changed_or_removed(
    before, after, is_accepted, guard
):
    stored = from_file(before)
    fault = check(Transaction((Update(from_file(after), **guard),)), find_service={stored.id: stored}.get)
    assert fault is None if is_accepted else "service web is too large" in fault
    assert check(Transaction((Remove("service", stored.id),)), find_service={stored.id: stored}.get) is None


def test_a_large_service_that_was_shrunk_can_be_rolled_back() -> None:
    large = from_file(600_000)
    shrunk = attrs.evolve(from_file(10), previous_spec=large.spec)
    assert check(Transaction((Update(large, version=3),)), find_service=lambda id: shrunk) is None
