"""Searches a container's output for the text of its `output` health check.

It reads the engine's stream, because the stored output also has the lines of steps and hooks, which must not pass it.
"""

import codecs

from swarmtui.agent.task.output import TextSearch
from swarmtui.objects.health import CheckKind
from swarmtui.objects.specs import HealthConfig
from swarmtui.wire.task_calls import OutputLine


class OutputCheck:
    """Passes from the moment that the program has printed the text. For any other kind of check, it is idle."""

    def __init__(self, check: HealthConfig | None) -> None:
        test = check.test if check is not None else ()
        self._is_searching = test[:1] == (CheckKind.OUTPUT,)
        self._text = test[1] if self._is_searching else ""
        self._search = TextSearch(self._text)
        self._decoders: dict[int, codecs.IncrementalDecoder] = {}  # by the number of the stream

    def add(self, stream: int, data: bytes) -> None:
        """Search the next piece of the program's output, which may end within a line or a character."""
        if not self._is_searching:
            return
        decoder = self._decoders.setdefault(stream, codecs.getincrementaldecoder("utf-8")("replace"))
        *whole_lines, open_line = decoder.decode(data).split("\n")
        lines = [OutputLine(time=0.0, stream=str(stream), text=text) for text in whole_lines]
        lines.append(OutputLine(time=0.0, stream=str(stream), text=open_line, partial=True))
        self._is_searching = not any(map(self._search.feed, lines))

    async def run(self) -> str:
        return f"it has not printed {self._text!r} yet" if self._is_searching else ""
