"""Repeats the user's command line in a message, without its secrets, because messages end up in logs.

Each value of `-e`, and whatever looks like a credential, becomes a shell variable such as `"${HIDDEN_1?}"`. A shell
refuses to run the line until that variable is set. A plain placeholder would be passed on as the value, and with
`-e DRY_RUN` alone the program would run without its variable.
"""

import re
import shlex
from collections.abc import Sequence

from swarmtui.docker_swarm.redaction import redacted
from swarmtui.objects.versions import HIDDEN_VALUE

# An option that sets a variable, up to where its argument begins. `-e` may end a group of flags, as in `-Te`.
_VARIABLE_OPTION = re.compile(r"-[a-df-zA-Z]*e=?|--(?:env|env-add|build-arg)(?:=|$)")


def hide_secrets(words: Sequence[str]) -> list[str]:
    """Return the words with a placeholder for each secret. `shell_line` makes a command of them."""
    shown_words = []
    values = []
    for previous, word in zip(["", *words], words, strict=False):
        start = _start_of_variable(word, previous)
        values.append(word[start:].partition("=")[2])
        if values[-1]:
            (variable,) = redacted({"Env": [word[start:]]})["Env"]
            shown_words.append(word[:start] + variable)
        else:
            shown_words.append(word)
    return list(redacted({"Args": shown_words}, also_hide=values)["Args"])


def shell_line(words: Sequence[str]) -> str:
    """Quote the words for a shell, with a variable in place of each placeholder."""
    placeholders = dict.fromkeys(found for word in words for found in re.findall(HIDDEN_VALUE, word))
    variables = {found: f'"${{HIDDEN_{number}?}}"' for number, found in enumerate(placeholders, start=1)}

    def quote(word: str) -> str:
        parts = filter(None, re.split(f"({HIDDEN_VALUE})", word))
        return "".join(variables.get(part) or shlex.quote(part) for part in parts) or "''"

    return " ".join(map(quote, words))


def _start_of_variable(word: str, previous: str) -> int:
    """Return where KEY=VALUE begins in the word, or the word's length if it sets no variable."""
    if option := _VARIABLE_OPTION.match(word):
        return option.end()
    return 0 if _VARIABLE_OPTION.fullmatch(previous) else len(word)
