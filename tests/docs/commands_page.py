"""`docs/reference/commands.md` and `commands/index.json`, made from the registry of commands.

python -m tests.docs.commands_page        writes them anew
"""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path

from swarmtui.commands import index
from swarmtui.commands.framework.command import Command, Parameter
from swarmtui.commands.registry import GROUPS, REGISTRY
from swarmtui.interpreter.grammar import PROGRAM, usage

PAGE = Path(__file__).parents[2] / "docs/reference/commands.md"

HEAD = """# Commands

`swarmtui COMMAND --help` says the same in the terminal. Everywhere: `--cluster NAME|DIR` chooses the cluster (otherwise the one of this directory
or above, `$SWARMTUI_CLUSTER`, or `demo`), and `--format table|json|plain|TEMPLATE` the output; a template is text with `{{.Field}}`. The same
commands work in the console after `:`. `--format json` prints one object a line for lists (nothing for an empty one), one object for `status` and
`kv get`, and an array for `inspect`. A value that begins with a dash follows `--`: `swarmtui kv put offset -- -5`.

| exit code | |
|---|---|
| 0 | done |
| 1 | refused: nothing changed; or failed, and the message says what runs |
| 2 | wrong usage |
| 3 | the outcome is unknown, and the message says how to find out |
| 4 | no cluster, or no quorum: try later |
| 130 | interrupted |

In a terminal, a command that would lose the quorum or a service's last running task says so and asks. A no changes nothing, with exit code 1. `-y`
answers yes beforehand, and scripts are not asked; only `swarm init --force-new-cluster` needs `--yes` there.

A target is a node (`n1`), a task (`web.2`), a service (`web`), `leader`, `follower`, `worker`, or the beginning of an id. Where a service has the
same name, the service is meant.

To complete commands, options and the names in your cluster with the Tab key:

```sh
swarmtui completion bash >> ~/.bashrc
swarmtui completion zsh >> ~/.zshrc
swarmtui completion fish > ~/.config/fish/completions/swarmtui.fish
```
"""


def page() -> str:
    return HEAD + "".join(f"\n{line}" if line.startswith("#") else line for line in _lines())


def _lines() -> Iterator[str]:
    yield "## The cluster\n"
    for name, command in REGISTRY.items():
        if len(name) == 1:
            yield from _described(command)
    for noun, text in GROUPS.items():
        yield f"## {text}\n"
        for name, command in REGISTRY.items():
            if name[0] == noun and len(name) > 1:
                yield from _described(command)


def _described(command: Command) -> Iterator[str]:
    yield f"### {command.words}\n"
    yield f"\n`{usage(command)}`\n\n{_sentence(command.summary)}"
    yield f" {' '.join(command.detail.split())}\n" if command.detail else "\n"
    rows = [(_words(parameter), parameter.help) for parameter in command.parameters if parameter.help]
    if rows:
        yield "\n| | |\n|---|---|\n"
        yield from (f"| `{_cell(words)}` | {_cell(text)} |\n" for words, text in rows)
    if command.undo:
        yield f"\nUndo: `{command.undo}`\n"
    if command.examples:
        yield "\n```sh\n" + "".join(f"{PROGRAM} {example}\n" for example in command.examples) + "```\n"


def _words(parameter: Parameter) -> str:
    if not parameter.flags:
        return parameter.metavar
    return ", ".join(parameter.flags) + ("" if parameter.is_flag else f" {parameter.metavar}")


def _sentence(text: str) -> str:
    return text if text.endswith(".") else text + "."


def _cell(text: str) -> str:
    return " ".join(text.split()).replace("|", "\\|")


if __name__ == "__main__":
    Path(index.FILE).write_text(index.text_of(REGISTRY, GROUPS))
    PAGE.write_text(page())
