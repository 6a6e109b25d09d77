"""Finds credentials in a spec, by their names and by the syntax in which common programs take them.

A node searches its tasks' output, so the search must take linear time. A pattern that reads far ahead therefore has a
second branch (`_or_skip`), which consumes the text that it has read in vain.
"""

import re
from collections.abc import Collection, Iterator, Mapping, Sequence
from functools import cache
from itertools import pairwise
from typing import Any

OWN_LABELS = ("com.docker.", "swarmtui.")  # labels with these prefixes are not searched for credentials

# The end of a name that suggests a credential, as in `DB_PASSWORD` or `--api-key`.
_NAME = (
    r"(?:(?<!by)pass|passw(?:or)?d|passphrase|pwd|secret|token|credentials?|(?:[_.-]|api|access|secret|private)key"
    r"|key[_-]base|masterauth|authorization|oauth2-bearer|(?:auth|basic|digest)\.users|[_.-]pw)"
)
_NUMBERED = r"(?:[_.-]?\d{1,9})?"  # as in `DB_PASSWORD_1`
# With another suffix, a name may also be a setting, such as `PASSWORD_MIN_LENGTH`, `MAX_TOKENS` or `TOKEN_URL`.
# Its value then counts only if it has 8 characters, and is neither a number nor a URL.
_SUFFIX = r"(?:s|s?\d{0,9}[_.-][\w.-]{1,64})"
_LOOKS_SECRET = r"""(?=["']?[^\s"']{8})(?!["']?(?:\d++(?![^\s"'&;])|\w{1,32}://))"""
_QUOTED = r"""\\"[^"]+"|"[^"]+"|'[^']+'"""
_CONTINUATION = r"\\\r?\n"
_GAP = rf"(?:[ \t]|{_CONTINUATION}|\\ )++"  # YAML's folding turns a line continuation into a backslash and a space
_WORD = rf"""(?:\\ |{_CONTINUATION}(?=\S)|(?!{_CONTINUATION})[^\s"'&;])+"""
_VALUE = rf"(?P<value>{_QUOTED}|{_WORD})"
# Like _VALUE, but an unquoted value may have several words.
_WORDS = rf"""(?P<value>{_QUOTED}|{_WORD}(?: +\w[^\s"'&;=:]*(?![^\s"'&;]))*)"""
_BLOCK_HEADER = r"[|>][-+\d]{0,2}[ \t]*\r?\n"  # in YAML, the value is on the following lines
# The rest of one command. The `&` of a URL and the `;` of a header or a statement do not end it.
_IN_COMMAND = r"""(?:[^;&|]|&(?=\w)|;(?=["']| ?\w+=))"""
_CURL_FLAGS = r"-[#0-46aBfgGiIjJkLlMnNOpqRsSvVZ]*"  # flags without a value, which may precede another as in `-sSu`
# These options take `NAME:PASSWORD`. Each has patterns of its own, because one command may have several of them.
_CURL_OPTIONS = [
    rf"(?:{_CURL_FLAGS}{short}|--{long}(?![\w-])=?)(?:{_GAP})?"
    for short, long in (("u", "user"), ("U", "proxy-user"), ("E", "(?:proxy-)?cert"))
]
_CURL_LOGINS = (r"""(\\?["'])[^\s:"']*:(?P<value>(?:(?!\1).)+)\1""", rf"[^\s:]*:{_VALUE}")
_HEADER_VALUE = rf":(?:{_GAP})?(?:(?:basic|bearer|token){_GAP})?{_VALUE}"
_IS_NAME = re.compile(rf"{_NAME}{_NUMBERED}$", re.IGNORECASE)
_IS_NAME_WITH_SUFFIX = re.compile(rf"{_NAME}{_SUFFIX}$", re.IGNORECASE)
_IS_OPTION = re.compile(r"pass(?:w|=)|token|secret|key|credential|://[^/]*@", re.IGNORECASE)


def _or_skip(start: str, rest: str, skipped: str) -> str:
    """Match `start` and `rest`, or else `start` and `skipped`, in which no later match of the pattern could begin."""
    return f"{start}(?:{rest}|{skipped})"


def _in_command(program: str, option: str) -> str:
    """Match an option among the arguments of a program."""
    return _or_skip(program, rf"{_IN_COMMAND}*?\s{option}", f"{_IN_COMMAND}*+")


# The ways in which commands, URLs and headers carry a credential. In each pattern, the group `value` is the credential.
_NOTATIONS = (
    _or_skip(r"//[^\s/:@]*:", r"(?P<value>[^\s/]+|(?!\d+/)[^\s@]+)@", r"(?!\d+/)[^\s@]*+"),  # the password of a URL
    r"https?://(?P<value>[^\s/:@]+)@",  # a token in place of the user
    r"(?<![\w.-])[\w.-]+:(?P<value>\S{1,256})@(?:tcp[46]?|unix)\(",  # an address of Go's MySQL driver
    rf"(?i){_NAME}{_NUMBERED}=(?:{_CONTINUATION}[ \t]*)?{_VALUE}",
    rf"(?i){_NAME}{_SUFFIX}={_LOOKS_SECRET}{_VALUE}",
    _or_skip(r"(?i)(?<![\w-])-", rf"[\w.-]*{_NAME}{_GAP}(?!-){_VALUE}", r"[\w.-]*+"),
    rf"""(?i){_NAME}\\?["']\s*:\s*(?P<value>{_QUOTED}|\d+)""",
    rf"(?i)authorization{_HEADER_VALUE}",
    _or_skip(r"(?i)\bx-", rf"[\w-]*{_NAME}{_HEADER_VALUE}", r"[\w-]*+"),
    _in_command(r"\b(?:mysql|mariadb)", rf"-p{_VALUE}"),
    _in_command(r"\b(?:redis|valkey)-cli\b", rf"-a{_GAP}{_VALUE}"),
    *(_in_command(r"\bcurl\b", option + login) for option in _CURL_OPTIONS for login in _CURL_LOGINS),
)
# Lines of a configuration file. They also match sentences, such as `failed to fetch token: timeout`.
_SETTINGS = (
    rf"""(?i){_NAME}(?:[ \t]*:{_GAP}|:(?=\\?["']\w)|\\?["']?[ \t]+=>?(?:{_GAP})?)"""
    rf"(?!(?:basic|bearer|token) |{_BLOCK_HEADER}){_WORDS}",
    rf"(?i){_NAME}: +{_BLOCK_HEADER}\n*([ \t]+)(?P<value>\S.*(?:\n+\1.*)*)",
    rf"(?i){_NAME}: *\r?\n[ \t]+(?!- |\S+:(?!\S)){_WORDS}",  # unless a list or mapping follows
    rf"(?<![\w-])(?:requirepass|masterauth){_GAP}{_VALUE}",
    rf"(?i)\b(?:password|identified by)(?:\s|{_CONTINUATION})+(?P<value>'[^']+')",
)
# These values are not credentials: paths, shell variables and booleans.
_REFERENCE = re.compile(r"/[a-z0-9_./-]*|\$\(.*|\$\{?[A-Z_][A-Z0-9_]*\}?|(?i:true|false|yes|no)|<hidden.*")
_SEPARATOR = re.compile(r"[=:@\s]|^-")  # a quick first test: every pattern needs one of these
_NEXT_OPTION = re.compile(r",(?=[\w.-]+=)")


@cache
def _compile(patterns: tuple[str, ...]) -> tuple[re.Pattern[str], ...]:
    """These take long to compile, and most processes that import this module never need them."""
    return tuple(map(re.compile, patterns))


def is_credential_option(key: str, value: Any) -> bool:
    """Whether a driver option holds a credential, such as `splunk-token`, or `o=password=…` of a CIFS volume."""
    return bool(_IS_OPTION.search(f"{key}={value}"))


def find_in_text(text: str) -> Iterator[re.Match[str]]:
    """Yield a match for each credential in the text. The group `value` is the credential, possibly in quotes."""
    if not _SEPARATOR.search(text):
        return
    for notation in _compile(_NOTATIONS + _SETTINGS):
        for match in notation.finditer(text):
            if match["value"] is not None and not _REFERENCE.fullmatch(_shortest_value(match)):
                yield match


def find_in_error(text: str, known_credentials: Collection[str]) -> Iterator[re.Match[str]]:
    """Like `find_in_text`, but for an error message.

    The patterns for configuration lines also match ordinary sentences, so their matches count only if the value is in
    `known_credentials`.
    """
    return (
        match
        for match in find_in_text(text)
        if match.re in _compile(_NOTATIONS) or _shortest_value(match) in known_credentials
    )


def is_credential_pair(name: str, value: str) -> bool:
    if not value or _REFERENCE.fullmatch(value):
        return False
    return bool(_IS_NAME.search(name) or (_IS_NAME_WITH_SUFFIX.search(name) and re.match(_LOOKS_SECRET, value)))


def find_in_pairs(pairs: Mapping[str, Any]) -> Iterator[str]:
    """Yield the credentials in variables or labels: the whole value if its name suggests one, else any within it."""
    for name, value in pairs.items():
        if is_credential_pair(name, str(value)):
            yield value
        else:
            yield from find_values(str(value))


def find_in_options(options: Mapping[str, Any]) -> Iterator[str]:
    """Yield the credentials in driver options. Also yield their comma-separated parts, which an error may quote."""
    for key, value in options.items():
        for option in _NEXT_OPTION.split(f"{key}={value}"):
            name, _, text = option.partition("=")
            # Mount options, as in `o=password=…`.
            if name == key and not is_credential_option(name, "") and "=" in text:
                name, _, text = text.partition("=")
            if is_credential_option(name, ""):
                yield text
                yield from text.split(",")
            else:
                yield from find_values(text)


def find_in_command(words: Sequence[str]) -> Iterator[str]:
    """Yield the credentials in a command. An argument is a whole value, even if it contains spaces."""
    pairs = list(pairwise(words))  # as in `--password secret`
    for word in words:  # as in `--password=secret`
        flag, _, value = word.partition("=")
        pairs.append((flag, value))
    for flag, value in pairs:
        if flag.startswith("-") and not value.startswith("-") and is_credential_pair(flag, value):
            yield value
    for text in (*words, " ".join(map(_as_shell_word, words))):
        yield from find_values(text)


def _as_shell_word(word: str) -> str:
    """Quote an argument at which a pattern would stop early. An option, or one that has quotes, stays as it is."""
    return f"'{word}'" if re.search(r"[\s&;]", word) and not re.search(r"""^-|["']""", word) else word


def find_values(text: str) -> Iterator[str]:
    """Yield each credential in the text, and also its `_shortest_value`, because its end may be unclear."""
    for match in find_in_text(text):
        yield _unquoted(match["value"])
        yield _shortest_value(match)


def _shortest_value(match: re.Match[str]) -> str:
    """Return the value without quotes. If it has none, return its first word, as the rest may not belong to it."""
    value = _unquoted(match["value"])
    return value.partition(" ")[0] if value == match["value"] else value


def _unquoted(value: str) -> str:
    if value.startswith('\\"'):
        return value[2:-1].removesuffix("\\") or value
    return value.strip("\"'") or value
