"""Which ports of an earlier `up` stay declared."""

import pytest

from swarmtui.commands.local.ports.earlier_declared import keep_earlier_ports
from swarmtui.objects.own_ports import DeclaredPort

DB = DeclaredPort(5432, "db")
OPTIONAL_DB = DeclaredPort(5432, "db", is_optional=True)


@pytest.mark.parametrize(
    ("current", "known", "unreadable", "expected"),
    [
        pytest.param([], ["db"], [], [], id="the file has dropped the port"),
        pytest.param([], [], [], [OPTIONAL_DB], id="another file"),
        pytest.param([], [], ["db"], [DB], id="unreadable"),
        pytest.param([DeclaredPort(5432, "pg")], ["pg"], [], [], id="taken over"),
        pytest.param([DeclaredPort(5432, "pg", is_optional=True)], ["pg"], [], [OPTIONAL_DB], id="an unused rival"),
    ],
)
def test_a_port_stays_declared_unless_the_files_say_otherwise(current, known, unreadable, expected):
    assert keep_earlier_ports([DB], current=current, known_names=known, unreadable_names=unreadable) == expected
