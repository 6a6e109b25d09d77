"""A service never refers to a missing secret, and only the nodes of its tasks receive the value."""

import attrs
import pytest

from swarmtui.node.secret_delivery import provide_value
from swarmtui.objects.dispatch import ValueGiven, ValueWanted
from swarmtui.objects.operations import Advance, Create, Remove, Transaction, Update, Verdict
from swarmtui.objects.records import Secret, Service, Task, TaskStatus, UpdateStatus
from swarmtui.objects.specs import ContainerSpec, FileReference, ServiceSpec, TaskSpec
from swarmtui.objects.states import TaskState, UpdateState
from swarmtui.objects.updates import apply_rollback
from swarmtui.storage.secrets_key import KEY_FILE, SecretsKey
from swarmtui.store.validation import check

SECRET = Secret(id="x1", name="password")
TEMPLATE = TaskSpec(ContainerSpec(secrets=(FileReference("password", id="x1"),)))
USER = Service(id="s1", spec=ServiceSpec("api", task_template=TEMPLATE))
FORMER_USER = Service(id="s1", spec=ServiceSpec("api"), previous_spec=USER.spec)


def test_a_secret_exists_for_as_long_as_it_is_used(log) -> None:
    assert log.do(Create(USER)).verdict is Verdict.ABSENT
    log.do(Create(SECRET), Create(USER))
    assert "in use by the following service: api" in log.do(Remove("secret", "x1")).text
    assert log.do(Remove("service", "s1"), Remove("secret", "x1")).verdict is Verdict.DONE


def test_a_secret_that_a_rollback_may_need_cannot_be_removed(log) -> None:
    log.do(Create(SECRET), Create(attrs.evolve(FORMER_USER, update_status=UpdateStatus(UpdateState.PAUSED))))
    assert log.do(Remove("secret", "x1")).verdict is Verdict.INVALID


@pytest.mark.parametrize(("why", "verdict"), [("", Verdict.ABSENT), ("a task failed", Verdict.DONE)])
def test_only_a_manual_rollback_to_a_removed_secret_is_refused(log, why: str, verdict: Verdict) -> None:
    version = log.do(Create(FORMER_USER)).index
    assert log.do(Update(apply_rollback(FORMER_USER, 1.0, why), version=version)).verdict is verdict


def test_a_duplicate_generation_or_an_unencrypted_secret_is_refused(log) -> None:
    log.do(Create(SECRET), Create(attrs.evolve(SECRET, id="x2", generation=2)))
    assert log.do(Create(attrs.evolve(SECRET, id="x3", generation=2))).verdict is Verdict.EXISTS
    assert "not encrypted" in check(Transaction((Create(attrs.evolve(SECRET, data=b"plain")),)))


def test_a_node_gets_only_the_secrets_that_its_live_tasks_reference(log, tmp_path) -> None:
    def answer(node: str = "n1", task: str = "t1", id: str = "x1") -> ValueGiven | None:
        return provide_value(log.store, tmp_path / "nodes" / "n1", node, ValueWanted("session", task, id))

    key = SecretsKey()
    log.do(*(Create(Secret(id=id, name=id, data=key.encrypt(id, b"value"))) for id in ("x1", "x2")))
    log.do(Create(Task(id="t1", service_id="s1", service_name="api", node_id="n1", spec=TEMPLATE)))
    assert "secrets.key is gone" in answer().refused
    (tmp_path / "ca").mkdir()
    (tmp_path / "ca" / KEY_FILE).write_bytes(SecretsKey().encode())
    assert "a key that this cluster does not have" in answer().refused
    (tmp_path / "ca" / KEY_FILE).write_bytes(key.encode())
    assert answer().data == b"value"
    assert [answer(node="n2"), answer(task="t2"), answer(id="x2")] == [None] * 3
    log.do(Advance("t1", TaskStatus(TaskState.FAILED)))
    assert answer() is None
