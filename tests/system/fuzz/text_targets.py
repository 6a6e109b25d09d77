"""Fuzz targets for the parsers of user files: any input parses or gives an error, in bounded time and memory."""

import codecs
import re
import tomllib
from contextlib import suppress

from swarmtui.parsing.env_file import CHARACTERS_MAX, FAULTS_MAX, read_env_file
from swarmtui.parsing.text_files import decode_text, invalid_utf8_message
from swarmtui.parsing.toml import key_lines, line_of
from swarmtui.project.cluster_file import InvalidClusterFile, parse_project
from swarmtui.project.export.cluster_toml import as_toml
from swarmtui.project.file_text import FileText

TEXT = "# Grüße\r\nname = 'x'\r\n"
SHELL = {"HOME": "/home/x", "LONG": "x" * 1000}
PLAIN_KEY = re.compile(r"[a-z0-9_-]+")


def text_file(data: bytes) -> None:
    """Any bytes decode to text without carriage returns, and invalid UTF-8 is reported."""
    text = decode_text(data)
    assert "\r" not in text
    try:
        text.encode()
        assert invalid_utf8_message(text) == ""
    except UnicodeEncodeError:
        assert re.match(r"line \d+ contains invalid UTF-8 \(0x[89a-f][0-9a-f]\)", invalid_utf8_message(text))
    assert decode_text(codecs.BOM_UTF8 + text.encode(errors="surrogateescape")) == text


def text_file_seeds() -> list[bytes]:
    return [
        TEXT.encode(name) for name in ("utf-8", "utf-8-sig", "utf-16", "utf-16-le", "utf-16-be", "utf-32", "latin-1")
    ]


def env_file(data: bytes) -> None:
    """Errors and values are bounded in size, and parsed variables survive a round trip."""
    read = read_env_file(decode_text(data), SHELL)
    assert len(read.faults) <= FAULTS_MAX + 1
    assert sum(map(len, read.variables.values())) <= CHARACTERS_MAX
    written = "".join(f'{name}="{_escaped(value)}"\n' for name, value in read.variables.items())
    again = read_env_file(written)
    assert again.variables == read.variables
    assert not again.faults


def _escaped(value: str) -> str:
    return re.sub(r'(["\\$])', r"\\\1", value)


def env_file_seeds() -> list[bytes]:
    return [
        b"A=1 # one\nexport B: two\nC='it\\'s'\nD=\"${B:-x}\\n$A\"\nHOME\n",
        b'KEY="-----BEGIN\nx\n-----END"\nE=${A?must be}\nF=$$5\n',
        b"A=$LONG$LONG\n" + b"A=$A$A\n" * 6,
    ]


def compose_file(data: bytes) -> None:
    """A Compose file, even one that includes itself, is rejected or converts to a valid cluster.toml."""
    _project("compose.yaml", decode_text(data))


def _project(name: str, text: str) -> None:
    def read_file(named: str) -> str:
        if named.endswith(".env"):
            return "A=1\n"
        if named.endswith("yaml"):
            return text
        raise FileNotFoundError(2, "No such file or directory")

    with suppress(InvalidClusterFile):
        file = parse_project([FileText(name, text)], environment=SHELL, name="x", named=("web",), read_file=read_file)
        tomllib.loads(as_toml(file))


def compose_file_seeds() -> list[bytes]:
    return [
        b"include: [{path: lib.yaml, env_file: a.env}]\nservices: {web: {command: serve $PORT, ports: [80, 81:81]}}\n",
        b"x-a: &a {environment: {A: 1, B: }}\nservices:\n"
        b"  web: {<<: *a, command: x, extends: {service: db, file: b.yaml}}\n"
        b"  db: {command: [a, b], profiles: [p], depends_on: {web: {required: false}}, env_file: c.env}\n",
        b"name: x\nx-swarmtui: {managers: 3}\nservices:\n"
        b"  web:\n    image: x\n    x-swarmtui: {command: y}\n    restart: no\n",
    ]


def procfile(data: bytes) -> None:
    _project("Procfile", decode_text(data))


def procfile_seeds() -> list[bytes]:
    return [b"# all\nweb: serve $PORT '{{x}}'\nworker: a && b\n"]


def toml_line(data: bytes) -> None:
    """`line_of` returns a line within the file, and finds every key that the file sets."""
    text = decode_text(data)
    lines = text.count("\n") + 1
    assert 0 <= line_of(key_lines(text), text[:20]) <= lines
    try:
        found = tomllib.loads(text)
    except ValueError, RecursionError:
        return
    for key in filter(PLAIN_KEY.fullmatch, found):
        assert 1 <= line_of(key_lines(text), key) <= lines


def toml_line_seeds() -> list[bytes]:
    return [b"a.b = 1\n[c]\nd = {e = 2}\n[[f.'g h'.i]]\nj = [\n 3]\n[ \"k\" . l ]\n"]
