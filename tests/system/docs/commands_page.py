"""`docs/reference/commands.md` and `commands/framework/index.json`, made from the registry of commands.

python -m tests.system.docs.commands_page        regenerates them
"""

from collections.abc import Iterator, Mapping, Sequence
from pathlib import Path

from swarmtui.commands.framework import index
from swarmtui.commands.framework.command import Command, Parameter
from swarmtui.commands.registry import GROUPS, REGISTRY
from swarmtui.commands.verbs.faults import ENDS_HELP
from swarmtui.commands.verbs.power import TARGET_HELP
from swarmtui.interpreter.help_text import PROGRAM, SECTIONS, usage

PAGE = Path(__file__).parents[3] / "docs/reference/commands.md"
SHARED_OPTIONS_MIN = 3  # with this many options of an earlier command, a command refers to that one

Row = tuple[str, str]  # a parameter's syntax and its help

HEAD = """# Commands

`swarmtui COMMAND --help` shows the same information in the terminal. Most commands also work in the console after `:`.

[Global options, environment variables and the keys of `--filter`](options.md) have their own page.
Put `--` before a value that starts with a dash: `swarmtui kv put offset -- -5`.

## Exit codes

| Exit code | Meaning |
|---|---|
| 0 | success |
| 1 | refused, and nothing changed; or failed, and the message says what is running |
| 2 | usage error |
| 3 | the outcome is unknown; the message says how to check |
| 4 | no cluster or no quorum; try again later |
| 130 | interrupted |

## Questions and terms

In a terminal, a command asks for confirmation before it loses the quorum or stops a service's last running task. If \
you decline, nothing changes and
the exit code is 1. `-y` skips the question. Scripts are never asked, but must pass `--yes` to `swarm init \
--force-new-cluster`.

Two terms have two meanings each:

- `up --watch` watches source files, like the `watch` command. `console --watch` is an alias for `console --read-only`.
- A *Compose profile* (`--profile`) enables optional services. A *timing profile* (`up --timing`) sets the cluster's \
heartbeats and timeouts.
"""
# The help of several commands has these texts. The page has each once, and links to it.
SHARED_HELP = {
    TARGET_HELP: "See [Targets](#targets).",
    ENDS_HELP: "See [Targets of network faults](#targets-of-network-faults).",
}
TARGETS = f"""## Targets

{TARGET_HELP}
A service that is named `leader`, `follower` or `worker` takes precedence over that role, except in a network fault.

### Targets of network faults

{ENDS_HELP}
[Network faults](network-faults.md) has the exact rules.
"""


def page() -> str:
    return HEAD + "".join(f"\n{line}" if line.startswith("#") else line for line in _lines())


def _lines() -> Iterator[str]:
    yield "\n| Purpose | Commands |\n|---|---|\n"
    for title, words in SECTIONS.items():
        yield f"| [{title}](#{title.lower().replace(' ', '-')}) | {', '.join(f'`{word}`' for word in words)} |\n"
    yield TARGETS
    shown_rows: dict[str, list[Row]] = {}  # by command
    for title, words in SECTIONS.items():
        yield f"## {title}\n"
        commands = [command for word in words for name, command in REGISTRY.items() if name[0] == word]
        for command in commands:
            shown_rows[command.words] = _rows(command, shown_rows)
            yield from _described(command, shown_rows[command.words])


def _rows(command: Command, shown_rows: Mapping[str, Sequence[Row]]) -> list[Row]:
    """Return the command's table. One row stands for the options that an earlier command has already described."""
    parameters = {(f"`{_words(one)}`", one.help): one for one in command.parameters if one.help}
    options = [row for row, parameter in parameters.items() if parameter.flags]
    shared_by_command = {words: [row for row in options if row in rows] for words, rows in shown_rows.items()}
    earlier, shared = max(shared_by_command.items(), key=lambda item: len(item[1]), default=("", []))
    if len(shared) < SHARED_OPTIONS_MIN:
        return list(parameters)
    own_rows = [row for row in parameters if row not in shared]
    flags = ", ".join(f"`{max(parameters[row].flags, key=len)}`" for row in shared)
    return [*own_rows, (flags, f"As for [`{earlier}`](#{earlier.replace(' ', '-')})")]


def _described(command: Command, rows: Sequence[Row]) -> Iterator[str]:
    yield f"### {command.words}\n"
    yield f"\n`{usage(command)}`\n\n{_sentence(command.summary)}"
    yield f" {_detail(command)}\n" if command.detail else "\n"
    if rows:
        yield "\n| | |\n|---|---|\n"
        yield from (f"| {_cell(words)} | {_cell(text)} |\n" for words, text in rows)
    if command.undo:
        yield f"\nUndo: `{command.undo}`\n"
    if command.examples:
        yield "\n```sh\n" + "".join(f"{PROGRAM} {example}\n" for example in command.examples) + "```\n"


def _detail(command: Command) -> str:
    text = " ".join(command.detail.split())
    for shared, link in SHARED_HELP.items():
        text = text.replace(shared, link)
    return text


def _words(parameter: Parameter) -> str:
    if not parameter.flags:
        return parameter.metavar
    return ", ".join(parameter.flags) + ("" if parameter.is_flag else f" {parameter.metavar}")


def _sentence(text: str) -> str:
    return text if text.endswith(".") else text + "."


def _cell(text: str) -> str:
    return " ".join(text.split()).replace("|", "\\|")


if __name__ == "__main__":
    Path(index.FILE).write_text(index.render_index(REGISTRY, GROUPS))
    PAGE.write_text(page())
