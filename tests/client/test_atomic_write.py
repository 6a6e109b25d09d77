"""`kv.write`: all changes or none, its errors, and its limits."""

import itertools
from types import SimpleNamespace

import pytest

from swarmtui.client import Conflict, NoQuorum, Refused
from swarmtui.objects.operations import VALUE_BYTES_MAX


def contents(world) -> dict[str, tuple[bytes, int]]:
    return {record.key: (record.value, record.version) for record in world.store.keys("")}


async def test_all_changes_get_one_version(world, cluster):
    first = await cluster.kv.write({"a": "1", "b": b"2", "c": "3"})
    second = await cluster.kv.write({"a": "", "b": None, "d": "4"}, expected={"a": first, "c": first, "d": None})
    assert contents(world) == {"a": (b"", second), "c": (b"3", first), "d": (b"4", second)}


USES = [
    SimpleNamespace(exists=exists, change=change, condition=condition)
    for exists in (True, False)
    for change in ("keep", "put", "delete")
    for condition in ("none", "absent", "current", "outdated")
]


@pytest.mark.slow
async def test_every_use_of_two_keys_has_the_documented_result(world, cluster):
    for number, pair in enumerate(itertools.product(USES, repeat=2)):
        uses = {f"{number}/{name}": use for name, use in zip("ab", pair, strict=True)}
        version = await cluster.kv.write({"other": "old"} | {key: "old" for key, use in uses.items() if use.exists})
        versions = {"absent": 0, "current": version, "outdated": version + 1000}
        values = {"put": b"new", "delete": None}
        changes = {"other": b"new"} | {key: values[use.change] for key, use in uses.items() if use.change in values}
        expected = {key: versions[use.condition] for key, use in uses.items() if use.condition in versions}
        actual = {key: version if use.exists else 0 for key, use in uses.items()}
        failed = [key for key in expected if expected[key] != actual[key]]
        missing = [key for key, use in uses.items() if use.change == "delete" and not use.exists]
        before = contents(world)

        if not failed and not missing:
            written = await cluster.kv.write(changes, expected=expected)
            after = before | {key: (value, written) for key, value in changes.items()}
            assert contents(world) == {key: row for key, row in after.items() if row[0] is not None}
            continue
        with pytest.raises(Refused) as caught:
            await cluster.kv.write(changes, expected=expected)
        error = caught.value
        assert contents(world) == before
        if isinstance(error, Conflict):
            assert error.key in failed, uses
            assert f"key {error.key} " in str(error)
            assert error.expected == expected[error.key]
        else:
            assert not failed, uses
            assert str(error) == f"no such key: {missing[0]}"


async def test_a_conflict_names_a_key_that_is_deleted_again_before_it_is_read(cluster, monkeypatch):
    get = cluster.kv.get

    async def delete_and_get(key):
        if key == "b":
            await cluster.kv.delete("b")
        return await get(key)

    await cluster.kv.put("b", "1")
    monkeypatch.setattr(cluster.kv, "get", delete_and_get)
    with pytest.raises(Conflict, match="key b exists") as caught:
        await cluster.kv.write({"c": "1"}, expected={"a": 0, "b": 0})
    assert caught.value.key == ""


async def test_the_key_of_a_lock_can_be_compared_but_not_changed(cluster):
    async with cluster.kv.lock("job") as fence:
        is_held = {"locks/job": fence.version}
        await cluster.kv.write({"locks": "1", "locksmith/a": "1"}, expected=is_held)
        for value in ("mine", None):
            with pytest.raises(Refused, match="cannot change key locks/job"):
                await cluster.kv.write({"a": "1", "locks/job": value})
    with pytest.raises(Conflict, match="key locks/job does not exist"):
        await cluster.kv.write({"a": "1"}, expected=is_held)


@pytest.mark.parametrize(
    ("changes", "expected", "error", "text"),
    [
        ({}, {"a": 0}, Refused, "must change at least one key"),
        ([("a", "1")], None, TypeError, "changes must be a mapping of keys to values, not list"),
        ({1: "1"}, None, TypeError, "key must be str, not int"),
        ({"a": 1}, None, TypeError, "value must be bytes or str, not int"),
        ({"a": "1"}, 0, TypeError, "expected must be a mapping of keys to versions, not int"),
        ({"a": "1"}, {b"a": 1}, TypeError, "key must be str, not bytes"),
        ({"a": "1"}, {"b": "7"}, TypeError, r"expected\['b'\] must be an integer version, not str"),
        ({"a": "1"}, {"b": -1}, Refused, "invalid version -1 for key b"),
        ({"a": "1"}, {"b": 2**70}, Refused, "cannot encode"),
        (dict.fromkeys("abc", bytes(VALUE_BYTES_MAX)), None, Refused, "a write can be at most 1572864 bytes"),
    ],
)
async def test_invalid_arguments_change_nothing(world, cluster, changes, expected, error, text):
    with pytest.raises(error, match=text):
        await cluster.kv.write(changes, expected=expected)
    assert contents(world) == {}


@pytest.mark.parametrize(
    ("changes", "conditions", "error_type"),
    [
        ({"a": "1", "b": "1"}, {"a": "old", "b": "old"}, Conflict),
        ({"c": "1"}, {"a": "absent", "gone": "absent"}, Conflict),
        ({"c": "1"}, {"b": "old", "gone": "old"}, Conflict),
        ({"a": None, "gone": None}, {}, Refused),
        ({"gone": None}, {"b": "old"}, NoQuorum),  # either key may be the one that does not exist
    ],
)
async def test_a_refusal_keeps_its_meaning_if_an_outage_hides_its_key(
    cluster, monkeypatch, changes, conditions, error_type
):
    async def fail_to_get(key):
        raise NoQuorum(1, 2, 3)

    versions = {"old": await cluster.kv.write({"a": "0", "b": "0"}), "absent": 0}
    await cluster.kv.put("a", "new")
    monkeypatch.setattr(cluster.kv, "get", fail_to_get)
    with pytest.raises(error_type) as caught:
        await cluster.kv.write(changes, expected={key: versions[word] for key, word in conditions.items()})
    assert type(caught.value) is error_type
    assert getattr(caught.value, "key", "") == ""


async def test_the_keys_that_may_have_caused_a_conflict_are_read_together(world, cluster):
    def count_reads():
        return sum(count for node in world.nodes.values() for name, count in node.calls.items() if "GetKey" in name)

    keys = dict.fromkeys(map(str, range(100)), "old")
    version = await cluster.kv.write(keys)
    await cluster.kv.put("99", "new")
    with pytest.raises(Conflict) as caught:
        await cluster.kv.write(keys, expected=dict.fromkeys(keys, version))
    assert caught.value.key == "99"
    assert 1 <= count_reads() < 10
