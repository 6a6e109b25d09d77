"""The sharded map behaves like a dict, and its frozen views never change, even when another thread reads them."""

import gc
import sys
import threading
from itertools import chain, pairwise
from typing import TYPE_CHECKING

import pytest
from hypothesis import given
from hypothesis import strategies as st

from swarmtui.objects.operations import Put, Remove, Transaction
from swarmtui.objects.records import KeyValue
from swarmtui.store.shards import PARTS, ROWS_PER_STEP, FrozenShards, Shards

if TYPE_CHECKING:
    import pytest

    from tests.store.fed_store import Log

keys = st.sampled_from([str(number) for number in range(12)])
steps = st.lists(st.tuples(st.sampled_from(["put", "remove", "freeze"]), keys, st.integers(0, 9)), max_size=40)


def row(key: str, index: int) -> KeyValue:
    return KeyValue(key, index, 1.0, 1.0, b"value")


def filled(count: int, index: int = 1) -> Shards:
    shards = Shards()
    for number in range(count):
        shards.put(f"key-{number:05}", row(f"key-{number:05}", index))
    return shards


@pytest.mark.slow
@given(steps)
def test_shards_behave_like_a_dict_and_views_never_change(steps: list[tuple[str, str, int]]) -> None:
    shards, model = Shards(), dict[str, KeyValue]()
    frozen: list[tuple[FrozenShards, dict[str, KeyValue]]] = []
    for index, (verb, key, choice) in enumerate(steps):
        if verb == "put":
            assert shards.put(key, row(key, index)) == model.get(key)
            model[key] = row(key, index)
        elif verb == "remove" and key in model:
            shards.remove(key)
            del model[key]
        elif verb == "freeze":
            frozen.append((shards.freeze(index) if choice % 3 else shards.finish(index), dict(model)))
            if not choice % 3:
                shards = frozen[-1][0].thaw()
            elif choice % 3 == 1:
                shards = frozen[choice % len(frozen)][0].thaw()
                model = dict(frozen[choice % len(frozen)][1])
        assert shards.length == len(model)
        assert sorted(shards) == sorted(model)
        assert shards.get(key) == model.get(key)
    for copy, then in frozen:
        assert dict(zip(copy, chain(*copy.rows()), strict=True)) == dict(copy) == then
        assert list(copy) == sorted(then)
        assert len(copy) == len(then)


def test_rows_and_blocks_of_keys_are_not_tracked_by_the_garbage_collector() -> None:
    """Scanning a million rows would pause the process for a tenth of a second."""
    shards = filled(2_000)
    frozen = shards.freeze(1)
    shards.put("key-00001", row("key-00001", 2))
    shards.put("key", row("key", 2))  # sorts before the others, so its block is rebuilt
    gc.collect(0)  # A tuple may be tracked until its first collection.
    assert not gc.is_tracked(shards.get("key-00001"))
    assert not any(map(gc.is_tracked, [*frozen.order.blocks, *shards.freeze(2).order.blocks]))


def test_only_rows_that_a_live_view_includes_are_preserved() -> None:
    shards = filled(3)
    assert not shards.has_frozen_views
    frozen, other = shards.freeze(1), shards.freeze(1)
    for index in (2, 3):
        shards.put("key-00001", row("key-00001", index))
        shards.put("new", row("new", index))
    shards.remove("new")
    assert list(chain(*frozen.preserved)) == list(chain(*other.preserved)) == ["key-00001"]
    assert list(frozen) == ["key-00000", "key-00001", "key-00002"]
    assert "new" not in frozen
    assert [frozen[key].version for key in frozen] == [1, 1, 1]
    next(frozen.release_incrementally())
    shards.remove("key-00002")
    assert not any(part.get("key-00002") for part in frozen.preserved)
    assert other["key-00002"].version == 1
    assert shards.has_frozen_views
    del other
    assert not shards.has_frozen_views


def test_a_view_stays_correct_while_another_thread_writes() -> None:
    shards = filled(4_000)
    frozen = shards.freeze(1)
    seen: list[KeyValue] = []
    reader = threading.Thread(target=lambda: seen.extend(chain(*frozen.rows(), *frozen.rows(), *frozen.rows())))
    interval = sys.getswitchinterval()
    sys.setswitchinterval(1e-6)
    try:
        reader.start()
        index = 1
        while reader.is_alive():
            index += 1
            for number in range(0, 4_000, 7 + index % 5):
                key = f"key-{number:05}"
                if shards.get(key) is not None and number % 2:
                    shards.remove(key)
                else:
                    shards.put(key, row(key, index))
    finally:
        sys.setswitchinterval(interval)
        reader.join()
    assert seen == [row(f"key-{number:05}", 1) for number in range(4_000)] * 3


def test_a_row_is_preserved_before_it_is_replaced(log: Log, monkeypatch: pytest.MonkeyPatch) -> None:
    """Otherwise a concurrent reader could find neither."""
    for key in "abcd":
        log.do(Put(key, b"1"))
    frozen = log.store.freeze().tables["kv"]
    preserve_for_snapshots, seen = Shards.preserve_for_snapshots, []

    def watched(self: Shards, row: KeyValue) -> None:
        assert frozen[row.id] is row
        preserve_for_snapshots(self, row)
        assert frozen[row.id] is row
        seen.append(row.id)

    monkeypatch.setattr(Shards, "preserve_for_snapshots", watched)
    log.do(Put("a", b"2"))  # a single Put
    log.do(Put("b", b"2"), Put("e", b"1"))  # a transaction with several operations
    log.do(Remove("kv", "c"))
    assert seen == ["a", "b", "c"]
    assert [row.value for row in chain(*frozen.rows())] == [b"1"] * 4


def test_a_view_can_be_released_during_a_write(log: Log, monkeypatch: pytest.MonkeyPatch) -> None:
    """A view is released by another thread, which can happen in the middle of an entry with many Puts."""
    names = [f"key-{number}" for number in range(50)]
    log.entry(*[Transaction((Put(name, b"1"),)) for name in names])
    frozen = log.store.freeze()
    preserve_for_snapshots, letting_go, steps = Shards.preserve_for_snapshots, frozen.release_incrementally(), []

    def beside_the_thread(self: Shards, row: KeyValue) -> None:
        steps.append(list(letting_go) if len(steps) == 10 else [])
        preserve_for_snapshots(self, row)

    monkeypatch.setattr(Shards, "preserve_for_snapshots", beside_the_thread)
    log.entry(*[Transaction((Put(name, b"2"),)) for name in names])
    assert len(steps) == 11  # later writes see that the view is released
    assert steps[10]
    assert [row.value for row in log.store.keys("key-")] == [b"2"] * 50


def test_releasing_a_view_does_not_affect_the_map_or_other_views() -> None:
    shards = filled(2_000)
    frozen, other = shards.freeze(1), shards.freeze(1)
    shards.put("key-00007", row("key-00007", 2))
    list(frozen.release_incrementally())
    assert not any((*frozen.parts, *frozen.preserved))
    assert not frozen.order.blocks
    shards.put("key-02000", row("key-02000", 2))
    assert [each.id for each in chain(*other.rows())] == [f"key-{number:05}" for number in range(2_000)]
    assert shards.with_prefix("key-02") == ["key-02000"]


def test_a_view_is_released_a_few_thousand_rows_at_a_time() -> None:
    """Freeing them all at once would hold the GIL for a third of a second."""
    shards = filled(20_000)
    frozen = shards.freeze(1)
    sizes = list(map(len, frozen.parts))
    assert len(sizes) == PARTS
    assert max(sizes) < 2 * 20_000 / PARTS
    del shards
    left = [sum(map(len, frozen.parts)) for _ in frozen.release_incrementally()]
    assert max(before - after for before, after in pairwise(left)) < ROWS_PER_STEP + max(sizes)
    assert left[-1] == 0
    assert len(left) < 20  # few steps, because the caller sleeps after each


def test_a_finished_map_is_thawed_without_a_copy_only_once() -> None:
    """This lets a follower adopt a snapshot of a million keys without copying it."""
    rows = filled(100)
    frozen = rows.finish(1)
    assert frozen.thaw() is rows
    rows.put("key-00000", row("key-00000", 2))
    other = frozen.thaw()
    assert other is not rows
    assert other.get("key-00000") == frozen["key-00000"] == row("key-00000", 1)
    assert rows.freeze(2).thaw() is not rows


def test_equal_rows_are_shared_with_the_view() -> None:
    shards = filled(3)
    own = shards.freeze(1)
    theirs = [row("key-00000", 1), row("key-00001", 2), row("key-9", 1)]
    taken = own.reuse_equal_rows([each.id for each in theirs], theirs)
    assert taken == theirs
    assert [mine is not other for mine, other in zip(taken, theirs, strict=True)] == [True, False, False]
