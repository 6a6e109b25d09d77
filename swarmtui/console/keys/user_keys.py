"""Loads the user's key bindings from `keys.toml`. Invalid entries are reported and ignored."""

import re
import shlex
import tomllib
from collections.abc import Iterable, Sequence
from string import Template

import attrs
import platformdirs
from textual.binding import Binding
from textual.keys import Keys

from swarmtui.console.keys.table import KEYS, Key, KeyHints
from swarmtui.parsing.tables import typo_hint
from swarmtui.parsing.toml import key_lines, line_of
from swarmtui.parsing.user_files import read_user_file
from swarmtui.util.screen_text import one_line

FILE_NAME = "keys.toml"
VARIABLES = ("NAME", "SERVICE", "NODE", "PID", "ADDRESS")
RESERVED = ("colon", "escape", "tab", "ctrl+c")  # cannot be rebound, so that `:q` always works
_NAMED = {key.value for key in Keys} - {"<any>", "<ignore>", "ctrl-at"}  # no key press produces these names
_SENT_AS = {"ctrl+h": "backspace", "ctrl+i": "tab", "ctrl+m": "enter", "return": "enter"}


@attrs.frozen
class CustomKey:
    """A binding from `keys.toml`. `key` is Textual's name for the key.

    The key runs a `built_in` key's action, a swarmtui `command` or a `shell` line. If none is set, it is disabled.
    """

    key: str
    shown: str
    built_in: Key | None = None
    command: tuple[str, ...] = ()
    shell: str = ""
    label: str = ""

    @property
    def help(self) -> str:
        return self.built_in.help if self.built_in else " ".join(self.command) or self.shell or "disabled"

    @property
    def variables(self) -> list[str]:
        """The names from VARIABLES that this binding uses."""
        return [name for name in Template(self.shell or " ".join(self.command)).get_identifiers() if name in VARIABLES]


def shown_key(key: Key, custom_keys: Iterable[CustomKey]) -> str:
    """Return the key to display for a built-in action, or "" if the user has bound its key to something else."""
    shown = key.shown
    for custom in custom_keys:
        if custom.built_in == key:
            return custom.shown
        if custom.key == key.key:
            shown = ""
    return shown


def key_hints(custom_keys: Sequence[CustomKey]) -> KeyHints:
    return KeyHints({key.id: shown_key(key, custom_keys) for key in KEYS})


def load_custom_keys() -> tuple[list[CustomKey], list[str]]:
    """Return the valid bindings in the user's file, and a message for each problem."""
    try:
        content = read_user_file(platformdirs.user_config_path("swarmtui") / FILE_NAME)
        return parse_custom_keys(content.decode("utf-8-sig"))
    except FileNotFoundError, NotADirectoryError:
        return [], []
    except (OSError, ValueError, RecursionError) as error:
        return [], [f"cannot read {FILE_NAME}: {error}"]


def parse_custom_keys(text: str) -> tuple[list[CustomKey], list[str]]:
    """Return the valid bindings and a message for each invalid one. Raises ValueError for invalid TOML."""
    keys = []
    problems = []
    lines = key_lines(text)
    for name, value in tomllib.loads(text).items():
        try:
            keys.append(_parse_binding(name, value))
        except ValueError as error:
            line = line_of(lines, name)
            place = f"{FILE_NAME}, line {line}" if line else FILE_NAME
            problems.append(f"{place}: {error}")
    return keys, problems


def _parse_binding(name: str, value: object) -> CustomKey:
    key = _parse_key_name(name)
    match value:
        case "":
            return CustomKey(key, name)
        case str():
            actions = {built_in.id: built_in for built_in in KEYS}
            if value not in actions:
                raise ValueError(f"unknown action {value!r}; {typo_hint(value, actions)}")
            return CustomKey(key, name, actions[value])
        case {"command": str(line), **rest} if line.strip() and rest.keys() <= {"label"}:
            for variable in Template(line).get_identifiers():
                if variable not in VARIABLES:
                    raise ValueError(f"unknown variable ${variable}; {typo_hint(variable, VARIABLES)}")
            return CustomKey(key, name, command=tuple(shlex.split(line)), label=one_line(str(rest.get("label", ""))))
        case {"shell": str(line), **rest} if line.strip() and rest.keys() <= {"label"}:
            return CustomKey(key, name, shell=line, label=one_line(str(rest.get("label", ""))))
    raise ValueError(f'invalid binding for {name}: expected an action name, {{ command = "…" }} or {{ shell = "…" }}')


def _parse_key_name(name: str) -> str:
    if name == ",":
        return "comma"
    if re.fullmatch(r"\S", name) and name.isprintable():
        key = next(iter(Binding.make_bindings([(name, "")]))).key
    elif (key := name.lower()) not in _NAMED:
        raise ValueError(f"invalid key {name!r}: expected a character or a name such as ctrl+d or F8")
    if key in _SENT_AS:
        raise ValueError(f"most terminals send {_SENT_AS[key]} for {name}")
    if key in RESERVED:
        raise ValueError(f"{name} cannot be rebound")
    return key
