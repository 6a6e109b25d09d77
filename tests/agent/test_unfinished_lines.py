"""Text without a newline, such as a prompt, is recorded after a pause and still belongs to its line."""

from pathlib import Path

import pytest
import trio

from swarmtui.agent.launcher.client import LauncherLink
from swarmtui.agent.launcher.output import LINE_BYTES_MAX, OUTPUT_NAME
from swarmtui.agent.task.output import OutputReader, TextSearch
from swarmtui.wire.task_calls import OutputLine
from tests.agent.recorded_output import record


def stored(directory: Path) -> list[OutputLine]:
    reader = OutputReader(directory / OUTPUT_NAME)
    lines = [line for chunk in iter(lambda: reader.read_chunk()[0], []) for line in chunk]
    reader.close()
    return lines


@pytest.mark.parametrize("cut", range(1, 16))
def test_lines_are_read_the_same_wherever_the_output_pauses(tmp_path: Path, cut: int) -> None:
    data = "é€\r\nno 😀!!".encode()
    recorder = record(tmp_path, data[:cut], data[cut:], is_terminal=True)
    assert "".join(line.text + ("" if line.partial else "\n") for line in stored(tmp_path)) == "é€\nno 😀!!\n"
    assert not any(line.raw for line in stored(tmp_path))
    assert recorder.last_error_line == "no 😀!!"


def test_a_long_line_with_pauses_is_stored_once(tmp_path: Path) -> None:
    writes = [bytes([letter]) * (LINE_BYTES_MAX // 3) for letter in b"abcdefg"]
    record(tmp_path, *writes)
    assert b"".join(line.written for line in stored(tmp_path)) == b"".join(writes)


@pytest.mark.parametrize(("first", "found"), [(b"is re", True), (b"is re\n", False)])
def test_text_is_found_across_pauses_but_not_across_lines(tmp_path: Path, first: bytes, found: bool) -> None:
    record(tmp_path, first, b"a", b"dy now")
    assert any(map(TextSearch("ready").feed, stored(tmp_path))) is found


async def test_the_prompt_of_a_waiting_task_is_recorded(link: LauncherLink, tmp_path: Path) -> None:
    await link.spawn("t", ["/bin/sh", "-c", "printf 'Sure? '; read answer"], {}, "/", str(tmp_path), "terminal")
    with trio.fail_after(30):
        while not (lines := stored(tmp_path)):
            await trio.sleep(0.05)
    assert [(line.text, line.partial) for line in lines] == [("Sure? ", True)]
