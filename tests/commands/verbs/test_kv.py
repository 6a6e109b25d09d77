"""The `kv` commands: binary values, versions and compare-and-swap."""

import pytest

from swarmtui.client import KeyChange
from swarmtui.client.errors import NoQuorum, Refused, Unknown
from swarmtui.commands.framework.errors import CommandFailed, SomeFailed, WrongUsage
from swarmtui.commands.framework.output import Document, Line
from swarmtui.interpreter.grammar import UsageProblem
from swarmtui.objects.records import KeyValue


async def test_put_prints_the_version_and_get_the_bytes(run_command, cluster):
    (put,) = (await run_command("kv put color green")).items
    version = cluster.store.index
    assert put == Document({"key": "color", "version": version}, str(version))
    (got,) = (await run_command("kv get color")).items
    assert got.data == b"green"
    assert got.value == {"key": "color", "value": "green", "value_base64": "Z3JlZW4=", "version": version}


async def test_values_are_bytes_read_from_standard_input(run_command):
    await run_command("kv put blob -", read_input=b"\xff\x00")
    (got,) = (await run_command("kv get blob")).items
    assert got.data == b"\xff\x00"
    assert got.value["value"] is None
    assert got.value["value_base64"] == "/wA="


async def test_cas_swaps_only_at_the_expected_version(run_command, cluster):
    (first,) = (await run_command("kv cas lock 0 mine")).items
    assert first.text == str(cluster.store.index)
    with pytest.raises(Refused, match="out of sequence"):
        await run_command("kv cas lock 0 yours")
    (second,) = (await run_command(f"kv cas lock {first.text} yours")).items
    assert int(second.text) > int(first.text)


async def test_a_missing_key_is_refused(run_command):
    with pytest.raises(CommandFailed, match="no such key: nope"):
        await run_command("kv get nope")
    with pytest.raises(CommandFailed):
        await run_command("kv delete nope")


async def test_delete_continues_after_a_missing_key(run_command):
    await run_command("kv put a 1")
    assert (await run_command("kv delete a")).items == [Line("a", "key")]
    await run_command("kv put b 1")
    with pytest.raises(SomeFailed):
        await run_command("kv delete a b")
    assert (await run_command("kv ls")).items[0].rows == []


async def test_ls_filters_by_prefix_and_summarises_binary_values(run_command):
    await run_command("kv put cart:1 one")
    await run_command("kv put cart:2 -", read_input=b"\xff" * 3)
    await run_command("kv put cart:3 -", read_input=b"\0" * 100)
    await run_command("kv put cart:4 -", read_input=b"a\nb")
    await run_command("kv put other x")
    (listing,) = (await run_command("kv ls cart:")).items
    assert [row.values["key"] for row in listing.rows] == ["cart:1", "cart:2", "cart:3", "cart:4"]
    assert [row.cell("value") for row in listing.rows] == ["one", "(3 bytes)", "(100 bytes)", "a\\nb"]
    assert listing.quiet == "key"


async def test_an_oversized_value_is_refused_before_it_is_sent(run_command, cluster):
    with pytest.raises(WrongUsage, match="too large: at most 1048576 bytes"):
        await run_command("kv put k -", read_input=b"x" * (1024 * 1024 + 9))
    assert cluster.transactions == []


async def test_watch_shows_each_change(run_command, cluster):
    record = KeyValue("a", 9, 0.0, 0.0, b"1")
    cluster.kv.changes = [
        KeyChange("a", record, 9),
        KeyChange("a", None, 12, missed=True, more=True),
        KeyChange("b", None, 12, missed=True),
    ]
    first, note, *others = (await run_command("kv watch")).items
    assert [item.text for item in (first, *others)] == [
        "a = 1 (version 9)",
        "a deleted (version 12)",
        "b deleted (version 12)",
    ]
    assert [item.value["deleted"] for item in (first, *others)] == [False, True, True]
    assert [(item.value["index"], item.value["missed"]) for item in (first, *others)] == [
        (9, False),
        (12, True),
        (12, True),
    ]
    assert [item.value["more"] for item in (first, *others)] == [False, True, False]
    assert "skipped" in note.text
    (_, *after) = (await run_command("kv watch --after 9")).items
    assert after == others


async def test_watch_says_when_it_cannot_name_the_deleted_keys(run_command, cluster):
    cluster.kv.changes = [KeyChange("", None, 12, missed=True)]
    note, marker = (await run_command("kv watch --after 9")).items
    assert "skipped" in note.text
    assert marker.text == "other keys may have changed too; list them again (version 12)"
    assert (marker.value["key"], marker.value["index"], marker.value["missed"]) == ("", 12, True)


@pytest.mark.parametrize("error", [Refused("invalid", "x"), Unknown("x"), NoQuorum(1, 2, 3)])
async def test_the_clients_errors_pass_through_with_their_codes(run_command, cluster, error):
    cluster.fails = error
    with pytest.raises(type(error)):
        await run_command("kv put a b")


async def test_get_stale_works_without_a_quorum(run_command, cluster):
    await run_command("kv put a b")
    cluster.fails = NoQuorum(1, 2, 3)
    with pytest.raises(NoQuorum):
        await run_command("kv get a")
    (got,) = (await run_command("kv get --stale a")).items
    assert got.data == b"b"


async def test_ls_quiet_fetches_no_values(run_command, cluster, monkeypatch):
    await run_command("kv put big/a 1")
    monkeypatch.delattr(type(cluster.kv), "list")
    (listing,) = (await run_command("kv ls -q big/")).items
    assert [row.values[listing.quiet] for row in listing.rows] == ["big/a"]


@pytest.mark.parametrize(
    ("words", "message"),
    [
        ("--if a=1", "nothing to write"),
        ("a 1 b", "missing value for key b"),
        ("a 1 a 2", "key a is changed twice"),
        ("--delete a a 2", "key a is changed twice"),
        ("a - b -", "only one value can be read"),
        ("'' 1", "a key must be 1 to 1024 bytes"),
        ("--if a a 1", "expected KEY=VERSION"),
        ("--if locks/= a 1", "invalid version ''"),
        ("--if a=1 --if a=2 a 1", "cannot be at both version 1 and version 2"),
    ],
)
async def test_write_rejects_an_unclear_line(run_command, words, message):
    with pytest.raises((WrongUsage, UsageProblem), match=message):
        await run_command(f"kv write {words}")
