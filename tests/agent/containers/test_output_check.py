"""A container's `output` check reads the engine's stream, whose pieces can end anywhere."""

import pytest

from swarmtui.agent.containers.output_check import OutputCheck
from swarmtui.objects.health import CheckKind
from swarmtui.objects.specs import HealthConfig


@pytest.mark.parametrize(
    ("pieces", "passes"),
    [
        ([(1, b"loading\nest pr\xc3\xaat\r\n"), (1, b"more\n")], True),
        ([(2, b"est pr\xc3"), (1, b"other\n"), (2, b"\xaat")], True),
        ([(1, b"\xff est \x1b[3"), (1, b"2mpr\xc3\xaat\x1b[0m\n")], True),
        ([(1, b"est \n"), (1, b"pr\xc3\xaat\n")], False),
        ([(1, b"est "), (2, b"pr\xc3\xaat\n")], False),
        ([], False),
    ],
)
async def test_the_text_must_be_in_one_line_of_one_stream(pieces: list[tuple[int, bytes]], passes: bool) -> None:
    check = OutputCheck(HealthConfig((CheckKind.OUTPUT, "est prêt")))
    for stream, data in pieces:
        check.add(stream, data)
    assert await check.run() == ("" if passes else "it has not printed 'est prêt' yet")
