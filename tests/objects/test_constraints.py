"""The spelling of constraints. `tests/manager/test_scheduler.py` has how they match nodes."""

import pytest

from swarmtui.objects.constraints import spelling_warnings, why_docker_refuses


@pytest.mark.parametrize(
    ("written", "advice"),
    [
        ('!= "a"', "write 'node.labels.zone != a'"),
        ("=='a b'", "write 'node.labels.zone == a b'"),
        ("!== a", "write 'node.labels.zone != a'"),
        ('=== "a"', "write 'node.labels.zone == a'"),
        ("!= a, b", "for each value: 'node.labels.zone != a' and 'node.labels.zone != b'"),
        ("== a,b", "write one value, as in 'node.labels.zone == a'"),
        ("!= a && node.role != worker", "the value must be"),
        ('!= ""', "the value must be"),
    ],
)
def test_a_constraint_that_docker_refuses_gets_a_warning_with_its_right_spelling(written, advice):
    text = f"node.labels.zone {written}"
    (warning,) = spelling_warnings([text])
    assert repr(text) in warning
    assert advice in warning
    assert advice in why_docker_refuses(text)


def test_a_constraint_that_docker_accepts_gets_no_warning():
    accepted = ["node.labels.zone!=a", "node.ip == 10.0.0.0/8", "node.labels.os-name == Debian 12 (x86_64)"]
    assert list(spelling_warnings(accepted)) == []
