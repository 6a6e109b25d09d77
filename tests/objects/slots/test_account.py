"""What the account of a slot says serves in it, and whether another task will come."""

import pytest

from swarmtui.objects.slots.account import Outlook, account_for_slots
from swarmtui.objects.states import RestartCondition, TaskState
from tests.objects.slots.histories import ERROR, exited, failed, of_old_version, running, web

ANY = RestartCondition.ANY
ON_FAILURE = RestartCondition.ON_FAILURE
NONE = RestartCondition.NONE


@pytest.mark.parametrize("desired", [TaskState.RUNNING, TaskState.SHUTDOWN], ids=["unrecorded", "recorded"])
@pytest.mark.parametrize(
    ("condition", "end", "outlook", "failure"),
    [
        (ANY, failed, Outlook.COMING, ""),
        (ANY, exited, Outlook.COMING, ""),
        (ON_FAILURE, failed, Outlook.COMING, ""),
        (ON_FAILURE, exited, Outlook.COMPLETED, ""),
        (NONE, failed, Outlook.FAILED, ERROR),
        (NONE, exited, Outlook.COMPLETED, ""),
    ],
)
def test_the_restart_condition_decides_before_the_leader_has_reacted(condition, end, outlook, failure, desired):
    service = web(condition=condition)
    (slot,) = account_for_slots(service, [end(service, desired_state=desired)])
    assert (slot.serving, slot.outlook, slot.failure) == (None, outlook, failure)
    assert slot.has_ended == (outlook is not Outlook.COMING and desired is TaskState.SHUTDOWN)


def test_a_program_that_should_always_run_has_failed_if_it_exits_with_0_and_no_attempts_left():
    service = web(max_attempts=1)
    (slot,) = account_for_slots(service, [exited(service), exited(service, restarts=1)])
    assert (slot.outlook, slot.failure) == (Outlook.FAILED, "exited with code 0, and has no restart attempts left")


def test_an_old_task_serves_beside_a_new_version_that_has_failed():
    service = web(condition=NONE)
    old = of_old_version(running(service))
    (slot,) = account_for_slots(service, [old, failed(service)])
    assert (slot.serving, slot.is_updated, slot.outlook) == (old, False, Outlook.FAILED)


@pytest.mark.parametrize(("healthy_s", "outlook"), [(0.0, Outlook.FAILED), (60.0, Outlook.COMPLETED)])
def test_a_server_may_exit_with_0_only_after_its_monitor_period(healthy_s, outlook):
    service = web(condition=ON_FAILURE)
    (slot,) = account_for_slots(service, [exited(service, 70, healthy_s, must_keep_running=True, monitor_s=5)])
    assert slot.outlook is outlook


@pytest.mark.parametrize(("condition", "outlook"), [(ANY, Outlook.COMING), (NONE, Outlook.FAILED)])
def test_a_task_on_a_node_that_is_off_does_not_serve(condition, outlook):
    service = web(condition=condition)
    (slot,) = account_for_slots(service, [running(service)], off=["n1"])
    assert (slot.serving, slot.outlook, slot.has_ended) == (None, outlook, False)


def test_a_removed_slot_is_listed_only_while_its_task_stops():
    service = web()
    stopping = running(service, slot=2, desired_state=TaskState.REMOVE)
    slots = account_for_slots(service, [running(service), stopping, failed(service, slot=3)])
    assert [(slot.name, slot.is_wanted, slot.stopping) for slot in slots] == [("1", True, []), ("2", False, [stopping])]
