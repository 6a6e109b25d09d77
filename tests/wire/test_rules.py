"""`raft` cannot import the protocol's rule names, so this test checks that they match."""

import pytest

from swarmtui.raft.reasons import REASONS
from swarmtui.wire import rules


@pytest.mark.parametrize("rule", [rules.NO_QUORUM, rules.NO_LEADER, rules.NOT_LEADER, rules.WRONG_TERM, rules.TRANSFER])
def test_raft_uses_the_protocols_rule_names(rule: str) -> None:
    assert rule in {name.partition("/")[0] for name in REASONS}
