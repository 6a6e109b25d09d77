"""Status reports: no status is lost or sent more often than needed, and their order is kept."""

from swarmtui.agent.reports import REPORTS_IN_FLIGHT_MAX, RESEND_S, STATUSES_PER_REPORT_MAX, StatusReports
from swarmtui.objects.records import TaskStatus
from swarmtui.objects.states import TaskState

READY = TaskStatus(TaskState.READY, 1.0)
RUNNING = TaskStatus(TaskState.RUNNING, 2.0)


def test_only_the_latest_status_of_a_task_is_sent() -> None:
    reports = StatusReports()
    reports.put("a", READY)
    reports.put("b", READY)
    reports.put("a", RUNNING)
    assert reports.next_report(0.0) == (1, (("a", RUNNING), ("b", READY)))
    assert reports.next_report(0.0) is None
    assert not reports.is_all_acknowledged
    reports.acknowledge(1)
    assert reports.is_all_acknowledged


def test_an_unacknowledged_status_is_resent_unless_superseded() -> None:
    reports = StatusReports()
    reports.put("a", READY)
    reports.put("b", READY)
    reports.next_report(10.0)
    reports.put("a", RUNNING)
    assert reports.next_report(10.1) == (2, (("a", RUNNING),))
    assert reports.expires_at == 10.0 + RESEND_S
    reports.expire(10.0 + RESEND_S)
    assert reports.next_report(13.0) == (3, (("b", READY),))


def test_a_new_session_gets_all_statuses() -> None:
    reports = StatusReports()
    reports.put("a", RUNNING)
    reports.put("b", READY)
    reports.acknowledge(reports.next_report(0.0)[0])  # type: ignore[index]
    reports.start_session()
    assert reports.next_report(0.0) == (2, (("a", RUNNING), ("b", READY)))


def test_an_acknowledgement_of_an_earlier_session_is_ignored() -> None:
    reports = StatusReports()
    reports.put("a", RUNNING)
    assert reports.next_report(0.0) == (1, (("a", RUNNING),))
    reports.start_session()
    reports.acknowledge(1)
    assert not reports.is_all_acknowledged
    assert reports.next_report(0.0) == (2, (("a", RUNNING),))


def test_forgotten_tasks_are_not_reported() -> None:
    reports = StatusReports()
    reports.put("a", RUNNING)
    reports.next_report(0.0)
    reports.put("b", READY)
    reports.forget("a")
    reports.forget("b")
    reports.expire(100.0)
    assert reports.next_report(100.0) is None


def test_report_size_and_reports_in_flight_are_bounded() -> None:
    reports = StatusReports()
    for number in range(STATUSES_PER_REPORT_MAX + 1):
        reports.put(str(number), READY)
    first, second = reports.next_report(0.0), reports.next_report(0.0)
    assert first is not None
    assert second is not None
    assert (len(first[1]), len(second[1])) == (STATUSES_PER_REPORT_MAX, 1)
    for number in range(REPORTS_IN_FLIGHT_MAX - 2):
        reports.put("again", TaskStatus(TaskState.READY, float(number)))
        assert reports.next_report(0.0) is not None
    reports.put("again", RUNNING)
    assert reports.next_report(0.0) is None


def test_a_running_status_is_urgent_and_a_ready_one_is_not() -> None:
    reports = StatusReports()
    assert not reports.is_urgent
    reports.put("a", READY)
    assert not reports.is_urgent
    reports.put("b", RUNNING)
    assert reports.is_urgent
    reports.next_report(0.0)
    assert not reports.is_urgent
