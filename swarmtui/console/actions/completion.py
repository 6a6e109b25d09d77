"""Completes commands after `:`, using the shell completion grammar and the cluster's names."""

from collections.abc import Iterable, Mapping, Sequence

from textual.suggester import Suggester

from swarmtui.commands.framework.index import INDEX
from swarmtui.console.backend import Backend
from swarmtui.console.keys.commands import SHORT_FORMS, expand_short_form
from swarmtui.console.model.cluster_snapshot import ClusterSnapshot
from swarmtui.interpreter.completion import completions
from swarmtui.interpreter.completion_names import ROLES, Completion
lazy from swarmtui.parsing.command_text import split_at_separators

COMMON_COMMANDS = ("status", "kill", "partition", "heal", "drain", "service scale", "logs", "kv put")
CONSOLE_COMMANDS = {
    "theme": "Switch to the next theme, or to the named one",
    "save": "Save the screen as SVG and text",
    "record": "Start or stop recording",
    "help": "Show the symbols and keys",
    "quit": "Close the console",
}


def command_summaries(commands: Iterable[str], *, is_read_only: bool) -> dict[str, str]:
    """Map each command's name to its summary, the most common commands first."""
    entries = {entry.words: entry for entry in INDEX.values() if entry.risk == "read" or not is_read_only}
    summaries = {words: entry.summary for words, entry in entries.items()} | CONSOLE_COMMANDS
    positions = {words: position for position, words in enumerate(COMMON_COMMANDS)}
    ordered = sorted(commands, key=lambda words: positions.get(words, len(COMMON_COMMANDS)))
    return {words: summaries[words] for words in ordered if words in summaries}


def last_command(line: str) -> str:
    """Return the text of the command that is being typed, which may follow others."""
    _, text = split_at_separators(line)[-1]
    return text


class Completer(Suggester):
    """Suggests completions for the `:` line. `console_commands` maps each console-only command to its arguments."""

    def __init__(
        self, backend: Backend, snapshot: ClusterSnapshot, console_commands: Mapping[str, Sequence[str]]
    ) -> None:
        super().__init__(use_cache=False, case_sensitive=True)
        self._backend = backend
        self._console_commands = console_commands
        nodes = [node.name for node in snapshot.nodes]
        services = [service.name for service in snapshot.services]
        tasks = [task.name for task in snapshot.tasks if not task.past]
        self._names = {"node": [*nodes, *ROLES], "service": services, "target": [*nodes, *services, *tasks, *ROLES]}

    async def get_suggestion(self, value: str) -> str | None:
        """Return the line with its last word completed, or None if nothing matches or the word is already complete."""
        *before, prefix = last_command(value).split() or [""]
        if not prefix or value[-1].isspace():
            return None
        candidates = await self._next_words(before, prefix)
        words = [word for word in candidates if word.startswith(prefix) and word.isprintable()]
        return value + words[0].removeprefix(prefix) if words and prefix not in words else None

    async def _next_words(self, earlier_words: list[str], prefix: str) -> Sequence[str]:
        if not earlier_words:
            return [
                *(words.split()[0] for words in self._backend.command_names()),
                *SHORT_FORMS,
                *self._console_commands,
            ]
        if arguments := self._console_commands.get(earlier_words[0]):
            return arguments
        names_by_kind = dict(self._names)
        prefixes_to_fetch: dict[str, str] = {}

        def known_names(cluster: str, kind: str, beginning: str) -> list[Completion]:
            if kind not in names_by_kind:
                prefixes_to_fetch[kind] = beginning
            return [Completion(name) for name in names_by_kind.get(kind, ())]

        words = [*expand_short_form(earlier_words), prefix]
        completions(words, known_names)  # a first pass finds which kinds of names must be fetched
        for kind, beginning in prefixes_to_fetch.items():
            names_by_kind[kind] = list(await self._backend.complete_names(kind, beginning))
        return [answer.word for answer in completions(words, known_names)]
