"""The record follows `up` and the store, whose changes reach the host at different times."""

from pathlib import Path

from swarmtui.datadir.markers.manual_counts import ManualCount, ManualCounts, manual_counts_marker, read_manual_counts
from swarmtui.datadir.markers.own_ports import FILE_NAME, read_own_ports
from swarmtui.host.ports.own_ports import OwnPortRecord
from swarmtui.objects.moved_ports.table import NO_MOVED_PORTS
from swarmtui.objects.own_ports import DeclaredPort
from swarmtui.objects.records import Service
from swarmtui.objects.specs import ReplicatedMode, ServiceSpec
from swarmtui.wire.host_calls import DeclarePorts

PORTS = (DeclaredPort(5432, "db"),)


def start_host(directory: Path) -> OwnPortRecord:
    return OwnPortRecord(directory, lambda write: write())


def with_db(replicas: int) -> list[Service]:
    return [Service(id="db", spec=ServiceSpec("db", mode=ReplicatedMode(replicas)))]


def guarded(record: OwnPortRecord, stored: list[Service]) -> list[int]:
    return list(record.update(stored, NO_MOVED_PORTS))


def test_an_announced_zero_holds_until_the_store_has_it(tmp_path):
    record = start_host(tmp_path)
    record.declare(DeclarePorts(PORTS, without_replicas=("db",)))
    assert [guarded(record, with_db(replicas)) for replicas in (1, 1, 0, 1)] == [[], [], [], [5432]]


def test_the_next_up_withdraws_a_zero_that_was_never_written(tmp_path):
    record = start_host(tmp_path)
    record.declare(DeclarePorts(PORTS, without_replicas=("db",)))
    record.declare(DeclarePorts(PORTS))
    assert guarded(record, with_db(1)) == [5432]


def test_the_next_host_keeps_the_ports_that_are_not_guarded_now(tmp_path):
    first = start_host(tmp_path)
    first.declare(DeclarePorts(PORTS))
    assert guarded(first, with_db(0)) == []
    assert guarded(start_host(tmp_path), with_db(1)) == [5432]


def test_a_record_of_0_20_keeps_its_ports_and_zeros(tmp_path):
    (tmp_path / FILE_NAME).write_text('{"ports":[{"port":6379,"service":"cache"}],"scaled_to_zero":["db"]}')
    assert guarded(start_host(tmp_path), []) == [6379]
    assert read_manual_counts(tmp_path) == {"db": ManualCount(0)}
    manual_counts_marker(tmp_path).write(ManualCounts())
    assert read_manual_counts(tmp_path) == {}


def test_a_write_that_has_failed_is_repeated(tmp_path):
    disk_is_full = [True, False]
    record = OwnPortRecord(tmp_path, lambda write: None if disk_is_full.pop(0) else write())
    record.declare(DeclarePorts(PORTS))
    guarded(record, with_db(1))
    assert read_own_ports(tmp_path).ports == ()
    guarded(record, with_db(1))
    assert read_own_ports(tmp_path).find(5432)


def test_a_project_without_ports_gets_no_file(tmp_path):
    record = start_host(tmp_path)
    record.declare(DeclarePorts(()))
    assert guarded(record, with_db(1)) == []
    assert not (tmp_path / FILE_NAME).exists()
