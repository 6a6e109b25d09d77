"""Derived properties of records."""

import pytest

from swarmtui.objects.records import KeyValue, Task


@pytest.mark.parametrize(
    ("slot", "node_name", "name"), [(2, "n3", "web.2"), (2, "", "web.2"), (0, "n3", "web.n3"), (0, "", "web.node-id")]
)
def test_a_task_is_named_after_its_slot_or_node(slot, node_name, name):
    task = Task(id="t", service_id="s", service_name="web", slot=slot, node_id="node-id")
    assert task.name_on(node_name) == name
    assert task.name == task.name_on("")


def test_key_is_an_alias_of_id() -> None:
    found = KeyValue(id="color", version=13, created_at=1.0, updated_at=1.0, value=b"blue")
    assert (found.key, found.value, found.version) == ("color", b"blue", 13)
