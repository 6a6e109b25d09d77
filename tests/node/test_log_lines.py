"""The displayed log marks entries that had no effect."""

from swarmtui.node.reporting.log_lines import log_lines
from tests.node.sole_leader import put


async def test_a_failed_compare_and_swap_is_shown_as_no_change(sole_leader):
    consensus, _ = sole_leader
    for transaction in (put("a", b"1"), put("a", b"2", expected=9)):
        await consensus.proposals.submit([transaction], consensus.status().term, 5.0)
    core, store = consensus.core, consensus.store
    received = [line.text for line in log_lines(core, store, 1, core.log.last, core.log.commit).lines]
    assert received[-2:] == ["put a = 1", "no change: put a = 2 if version 9"]
    lines = log_lines(core, store, 1, core.log.last, core.log.commit).lines
    assert [line.index for line in lines if line.without_effect] == [core.log.last]
    assert not received[1].startswith("no change")  # a no-op entry is not marked


async def test_a_rejected_write_is_marked_in_an_entry_that_it_shares(sole_leader):
    consensus, _ = sole_leader
    transactions = [
        put("a", b"1", expected=9),
        put("b", b"2"),
        put("c", b"3"),
        put("d", b"4", expected=9),
        put("e", b""),
    ]
    await consensus.proposals.submit(transactions, consensus.status().term, 5.0)
    core = consensus.core
    (line,) = log_lines(core, consensus.store, core.log.last, core.log.last, core.log.commit).lines
    assert line.text == "(no change) put a = 1 if version 9; put b = 2; put c = 3; and 2 more (1 with no change)"
    assert not line.without_effect
