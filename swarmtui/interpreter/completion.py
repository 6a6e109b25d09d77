"""Computes Tab completions for the shell scripts in `commands.verbs.completion`.

Commands and options come from the index, and object names from the selected cluster (`completion_names`).
"""

import shlex
import sys
from collections.abc import Callable, Iterable, Iterator, Sequence

from swarmtui.commands.framework.index import COMMON, GROUPS, INDEX, IndexedCommand, IndexedParameter, common_options
from swarmtui.interpreter.completion_names import Completion, complete_names
from swarmtui.interpreter.global_options import DOCKER_OPTIONS, GLOBAL_OPTIONS

BASH_WORD_BREAKS = "=:"  # bash splits words at these characters and replaces only the last part
FILE = Completion("", "file")  # tells the shell to complete file names
NameLookup = Callable[[str, str, str], Iterable[Completion]]
"""Looks up names by (cluster, kind, prefix). An empty `cluster` means the cluster of the working directory."""


def print_completions(words: Sequence[str]) -> int:
    """Run `swarmtui __complete SHELL WORD…`: print each completion of the last word, a tab, and its description.

    Bash passes the whole command line as one word.
    """
    shell, *words = words
    replaced_from = 0
    if shell == "bash":
        words = split_line(words[0])
        if words:
            replaced_from = max(words[-1].rfind(mark) + 1 for mark in BASH_WORD_BREAKS)
    for completion in completions(words, complete_names):
        if completion.word.isprintable():  # a kv key may contain newlines
            sys.stdout.write(f"{completion.word[replaced_from:]}\t{completion.text}\n")
    return 0


def split_line(line: str) -> list[str]:
    """Split a partial command line, without the program name.

    The last word may lack its closing quote, and is "" after a trailing space.
    """
    for closing_quote in ("", "'", '"'):
        try:
            words = shlex.split(f"{line}{closing_quote}")[1:]
        except ValueError:
            continue
        ends_with_space = line[-1:].isspace() and line[-2:-1] != "\\"
        if ends_with_space and not closing_quote:
            return [*words, ""]
        return words
    return []


def completions(words: Sequence[str], names: NameLookup) -> list[Completion]:
    """Return the completions of the last word."""
    if not words:
        return []
    *earlier_words, typed = words
    candidates = _complete_word(earlier_words, typed, names)
    return [candidate for candidate in candidates if candidate.word.startswith(typed) or candidate == FILE]


def _complete_word(earlier_words: list[str], typed: str, names: NameLookup) -> Iterator[Completion]:
    """Yield the candidates for the word after `earlier_words`, which this consumes. The caller filters by `typed`."""
    cluster = ""
    while earlier_words and earlier_words[0].startswith("-"):  # the global options
        flag, equals, value = earlier_words.pop(0).partition("=")
        option = _find_option(flag, GLOBAL_OPTIONS)
        if option is not None and not option.is_flag:
            if not earlier_words and not equals:
                yield from _complete_value(option, typed, names, "")
                return
            if not equals:
                value = earlier_words.pop(0)
            if option.name == "docker":
                names = _empty_name_lookup
            elif option.name == "cluster":
                cluster = value
    if earlier_words[:1] == ["help"]:
        del earlier_words[0]
    prefix: tuple[str, ...] = ()
    while earlier_words and (*prefix, earlier_words[0]) in _PREFIXES:
        prefix = (*prefix, earlier_words.pop(0))
    if not earlier_words:
        yield from _complete_subcommand(prefix)
        if not prefix and typed.startswith("-"):
            yield from _complete_flag((*COMMON, *DOCKER_OPTIONS), ())
    if prefix in INDEX:
        yield from _complete_argument(INDEX[prefix], earlier_words, typed, names, cluster)


def _empty_name_lookup(cluster: str, kind: str, typed: str) -> Iterable[Completion]:
    """Offer no names for a Docker swarm, because pressing Tab must not log in to another machine."""
    return ()


_PREFIXES = {name[:length] for name in INDEX for length in range(1, len(name) + 1)}  # all commands and their groups


def _complete_subcommand(prefix: tuple[str, ...]) -> Iterator[Completion]:
    length = len(prefix)
    longer_names = (name for name in INDEX if name[:length] == prefix and len(name) > length)
    for word in dict.fromkeys(name[length] for name in longer_names):
        name = (*prefix, word)
        yield Completion(word, INDEX[name].summary if name in INDEX else GROUPS[word])


def _complete_argument(
    entry: IndexedCommand, earlier_words: Sequence[str], typed: str, names: NameLookup, cluster: str
) -> Iterator[Completion]:
    """Yield the candidates for an option or an argument. `earlier_words` are those after the command's name."""
    options = [*(parameter for parameter in entry.parameters if parameter.flags), *common_options(entry)]
    positional_words: list[str] = []
    pending_option: IndexedParameter | None = None  # an option whose value comes next
    for word in earlier_words:
        if pending_option is not None:
            if word == "=":  # bash splits --option=value into three words
                continue
            if pending_option.name == "cluster":
                cluster = word
            pending_option = None
        elif word == "--":
            yield FILE
            return
        elif word.startswith("-") and word != "-":
            option = _find_option(word, options)
            if option is not None and not option.is_flag and "=" not in word:
                pending_option = option
        else:
            positional_words.append(word)
    flag, equals, value = typed.partition("=")
    if pending_option is not None:
        yield from _complete_value(pending_option, typed, names, cluster)
    elif typed.startswith("-") and equals:
        option = _find_option(flag, options)
        if option is not None:
            for completion in _complete_value(option, value, names, cluster):
                if completion.word:
                    yield Completion(f"{flag}={completion.word}", completion.text)
    elif typed.startswith("-"):
        yield from _complete_flag(options, earlier_words)
    elif (parameter := _positional_at(entry, len(positional_words))) is not None:
        for completion in _complete_value(parameter, typed, names, cluster):
            if completion.word not in positional_words:
                yield completion
    elif positional_words and any(parameter.rest for parameter in entry.parameters):
        yield FILE  # a program and its arguments


def _find_option(word: str, options: Iterable[IndexedParameter]) -> IndexedParameter | None:
    return next((option for option in options if word.partition("=")[0] in option.flags), None)


def _complete_flag(options: Iterable[IndexedParameter], written: Sequence[str]) -> Iterator[Completion]:
    """Yield the long form of each option, except for non-repeatable options that are already on the line."""
    for option in options:
        if option.repeated or not set(option.flags) & set(written):
            yield Completion(option.flags[-1], option.help)


def _positional_at(entry: IndexedCommand, position: int) -> IndexedParameter | None:
    """Return the parameter that takes the positional argument at `position`, or None if there are too many."""
    positionals = [parameter for parameter in entry.parameters if not parameter.flags and not parameter.rest]
    if position < len(positionals):
        return positionals[position]
    return positionals[-1] if positionals and positionals[-1].repeated else None


def _complete_value(parameter: IndexedParameter, typed: str, names: NameLookup, cluster: str) -> Iterator[Completion]:
    """Yield a parameter's possible values. Lower-case words in its metavar, as in `manager|worker`, are literals."""
    yield from (Completion(word) for word in parameter.metavar.split("|") if word == word.lower())
    if parameter.completes == "file":
        yield FILE
    elif parameter.completes:
        suffix = "=" if "=" in parameter.metavar else ""
        for completion in names(cluster, parameter.completes, typed):
            yield Completion(completion.word + suffix, completion.text)
