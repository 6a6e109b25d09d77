"""Every text of a record is encrypted on the disk, unless it is declared open."""

from typing import get_args

import attrs
import pytest

from swarmtui.objects.encoding.codec import encode
from swarmtui.objects.encoding.transactions import encode_transactions
from swarmtui.objects.operations import Advance, Create, Transaction, Update
from swarmtui.objects.records import TABLES, Config, Service, Task, TaskStatus
from swarmtui.objects.specs import ContainerSpec, FileReference, Mount, ServiceMode, ServiceSpec, TaskSpec
from swarmtui.objects.states import MountType, TaskState
from swarmtui.storage.sealer import Sealer
from swarmtui.storage.secrets_key import Keyring, SecretsKey
from swarmtui.store import Store
from swarmtui.store.sessions import decode_session_row
from swarmtui.store.snapshot import BLOCK_BYTES_MAX, read_snapshot
from swarmtui.store.validation import check
from tests.support.marked_records import declared_open, marked, marks_in

SEALER = Sealer(Keyring((SecretsKey(),)))
OTHER_SEALER = Sealer(Keyring((SecretsKey(),)))
RECORDS = [marked(cls, choice=choice) for cls in TABLES.values() for choice in range(len(get_args(ServiceMode)))]
MOUNT = Mount(MountType.VOLUME, "data", "/data", engine_options={"VolumeOptions": {"Labels": {"a": "made-up"}}})
PROGRAM = ContainerSpec(env=("A=made-up",), mounts=(MOUNT,), secrets=(FileReference("token", id="first"),))
SERVICE = Service(id="s", spec=ServiceSpec("web", task_template=TaskSpec(PROGRAM)))


def in_log(*operations: object) -> bytes:
    return SEALER.seal_transaction(encode(Transaction(operations)), lambda id: None)


def with_program(service: Service, **changes: object) -> Service:
    task = service.spec.task_template
    task = attrs.evolve(task, container_spec=attrs.evolve(task.container_spec, **changes))
    return attrs.evolve(service, spec=attrs.evolve(service.spec, task_template=task))


def test_exactly_the_declared_fields_are_readable_in_the_log():
    """If this fails for a new field, encrypt it, or add it to `objects.open_fields` and to the guide on secrets."""
    operations = [Advance("t", marked(TaskStatus)), *map(Create, RECORDS)]
    operations += [Update(record, version=1) for record in RECORDS]
    assert marks_in(in_log(*operations)) == declared_open() - {"Config.sealed"}


@pytest.mark.parametrize("record", RECORDS, ids=lambda record: record.TABLE)
def test_a_record_opens_whole_also_after_a_time_with_another_key(record):
    sealed = SEALER.seal(record)
    assert SEALER.open(sealed) == record
    assert SEALER.open(OTHER_SEALER.seal(OTHER_SEALER.open(sealed))) == record


def test_a_text_that_begins_like_a_sealed_one_is_sealed():
    sealed = SEALER.seal_text("sealed:made-up")
    assert "made-up" not in sealed
    assert SEALER.open_text(sealed) == "sealed:made-up"


@pytest.mark.parametrize("has_key", [True, False])
def test_the_options_that_0_21_left_on_a_mount_are_removed_and_not_lost(has_key):
    stored = with_program(SEALER.seal(SERVICE), mounts=(MOUNT,))
    sealer = SEALER if has_key else OTHER_SEALER
    upgraded = sealer.seal(sealer.open(stored))
    assert b"made-up" not in encode(upgraded)
    assert SEALER.open(upgraded) == SERVICE


def test_without_the_key_a_program_may_get_another_secret_but_no_other_change():
    lost = SEALER.seal(SERVICE)
    secrets = (FileReference("token", id="second"),)
    rebound = with_program(lost, secrets=secrets)

    def refusal(service: Service) -> str | None:
        return check(Transaction((Update(service, version=1),)), find_service=lambda id: lost)

    assert refusal(rebound) is None
    assert SEALER.open(OTHER_SEALER.seal(rebound)) == with_program(SERVICE, secrets=secrets)
    assert "bring the key back" in refusal(with_program(lost, env=("B=1",)))
    assert refusal(SERVICE) is None


def test_a_failed_tasks_error_is_open_in_the_store():
    store = Store(SEALER.open)
    status = TaskStatus(TaskState.FAILED, error="404 for made-up")
    entry = in_log(Create(Task(id="t", service_id="s", service_name="web")), Advance("t", status))
    assert b"made-up" not in entry
    store.apply(1, 1, encode_transactions([entry], 1.0))
    assert store.get(Task, "t").status == status


def test_a_session_keeps_no_value_that_a_conflict_quotes():
    store = Store()
    first = with_program(SERVICE, secrets=())
    changed = attrs.evolve(with_program(first, env=("A=other",)), previous_spec=first.spec)
    for index, operation in enumerate((Create(first), Update(changed, version=1), Update(first, version=1)), 1):
        transaction = Transaction((operation,), session=7, serial=index, since=1)
        (result,) = store.apply(index, 1, encode_transactions([encode(transaction)], 1.0))
    assert "made-up" in result.text
    assert b"made-up" not in b"".join(store.freeze().sealed_chunks(SEALER.seal))

    row_of_0_21 = (7, 1, 1.0, 1, [(3, ("conflict", 3, result.text, 1, 2, 0))])
    assert decode_session_row(row_of_0_21)[-1][3] == store.freeze().sessions.sessions[0][-1][3]


def test_a_snapshot_of_many_large_configs_can_be_read():
    data = bytes(1000 * 1024)
    configs = {f"c{n}": Config(id=f"c{n}", name=f"c{n}", data=data) for n in range(BLOCK_BYTES_MAX // len(data))}
    empty = Store().freeze()
    state = attrs.evolve(empty, tables={**empty.tables, Config.TABLE: configs})
    assert read_snapshot(state.sealed_chunks(SEALER.seal)).with_sealable(SEALER.open).tables[Config.TABLE] == configs
