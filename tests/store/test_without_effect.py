"""The store reports which entries changed nothing, and why."""

from typing import TYPE_CHECKING

import pytest

from swarmtui.objects.no_effect import NoEffect, NoEffectCause
from swarmtui.objects.operations import Advance, Put, Remove, Require, Transaction, Verdict

if TYPE_CHECKING:
    from tests.store.fed_store import Log


def test_a_refused_write_changed_nothing(log: Log) -> None:
    log.do(Put("a", b"1"))
    assert log.do(Put("a", b"2", expected=7)).verdict is Verdict.CONFLICT
    log.do(Put("a", b"3"))
    assert log.store.indexes_without_effect(1, 3) == {2}
    assert log.store.indexes_without_effect(3, 9) == set()  # entries that are not applied yet are left out


def test_entries_before_the_history_are_not_reported(log: Log, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("swarmtui.store.history.HISTORY_CHANGES_MAX", 1)
    for version in (None, 7, None, 7):
        log.do(Put("a", b"1", expected=version))
    assert log.store.indexes_without_effect(1, 4) == {2, 4}


@pytest.mark.parametrize(
    ("operations", "reason"),
    [
        ([Put("a", b"blue", expected=7)], NoEffect(NoEffectCause.CONDITION, "a", 1, "red")),
        ([Put("a", b"blue", expected=0)], NoEffect(NoEffectCause.CONDITION, "a", 1, "red")),
        ([Put("b", b"blue", expected=7)], NoEffect(NoEffectCause.CONDITION, "b")),
        ([Remove("kv", "a", 7)], NoEffect(NoEffectCause.CONDITION, "a", 1, "red")),
        ([Require("kv", "a", 1), Require("kv", "b", 1), Put("c", b"")], NoEffect(NoEffectCause.CONDITION, "b")),
        ([Require("kv", "a"), Put("c", b"")], NoEffect(NoEffectCause.CONDITION, "a", 1, "red")),
        ([Put("a", b"blue", expected=1, lease="gone")], NoEffect(NoEffectCause.REJECTED)),
        ([Remove("kv", "b")], NoEffect(NoEffectCause.REJECTED)),
        ([Require("kv", "a", 1)], NoEffect(NoEffectCause.NO_WRITE)),
        ([Advance("gone")], NoEffect(NoEffectCause.OUTDATED)),
    ],
)
def test_the_reason_has_the_key_as_it_was_then(log: Log, operations, reason) -> None:
    log.do(Put("a", b"red"))
    log.do(*operations)
    log.do(Put("a", b"green"))
    assert [log.store.no_effects(index) for index in (1, 2, 3)] == [(), (reason,), ()]


def test_a_duplicate_of_a_compare_and_swap_is_no_failed_condition(log: Log) -> None:
    swap = Transaction((Put("a", b"red", expected=0),), session=5, serial=1, lowest=1, since=1)
    log.entry(swap)
    log.entry(swap)
    assert log.store.no_effects(2) == (NoEffect(NoEffectCause.DUPLICATE),)


def test_only_the_newest_reasons_are_kept(log: Log, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("swarmtui.store.no_effects.ENTRIES_MAX", 2)
    for _ in range(3):
        log.entry(*[Transaction((Remove("kv", "a"),))] * 5)
    assert [len(log.store.no_effects(index)) for index in (1, 2, 3)] == [0, 3, 3]
