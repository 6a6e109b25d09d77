"""Parses a Procfile: one shell command per line, such as `web: python app.py`.

As in foreman, `PORT` is 5000 (or the shell's `PORT`) for the first line, and rises by 100 per line and by 1 per task.
`PS` is the name and number of the task, such as `web.1`.
"""

import posixpath
import re

from swarmtui.objects.notations import parse_port_number
from swarmtui.objects.templates import as_plain_text
from swarmtui.parsing.located import Located, SourceFile, locate
from swarmtui.parsing.tables import InvalidClusterFile
from swarmtui.project.file_text import FileText, is_yaml

PORT_FIRST = 5000
PORT_STEP = 100
LINES_MAX = 10_000

_LINE = re.compile(r"([A-Za-z0-9_.-]+)\s*:\s*(\S.*)")  # for a stripped line; matching its end here takes quadratic time
_COMPOSE_SERVICES = re.compile(r"^services: *($|[{#\r])", re.MULTILINE)


def is_procfile(file: FileText) -> bool:
    """Whether the file has a name like `Procfile`, `Procfile.dev` or `dev.procfile`, or else a Procfile's text.

    honcho accepts any name. No TOML file begins with `NAME: COMMAND`, but a Compose file may.
    """
    base = posixpath.basename(file.name).lower()
    if base.partition(".")[0] == "procfile" or base.endswith(".procfile"):
        return True
    if is_yaml(base) or base.endswith(".toml") or _COMPOSE_SERVICES.search(file.text):
        return False
    lines = (line.strip() for line in file.text.split("\n"))
    first = next((line for line in lines if line and not line.startswith("#")), "")
    return _LINE.fullmatch(first) is not None


def read_procfile(text: str, source: SourceFile) -> Located:
    """Convert a Procfile to services. Raises InvalidClusterFile, listing every invalid line."""
    services: dict[str, Located] = {}
    errors: list[InvalidClusterFile] = []

    def refuse(line: int, why: str) -> None:
        errors.append(InvalidClusterFile("", why, line=line, file=source.name))

    lines = text.split("\n")
    if len(lines) > LINES_MAX:
        raise InvalidClusterFile("", f"has more than {LINES_MAX} lines", file=source.name)
    for number, line in enumerate(lines, 1):
        if not line.strip() or line.lstrip().startswith("#"):
            continue
        match = _LINE.fullmatch(line.strip())
        if match is None:
            refuse(number, _invalid_line_message(line.strip()))
        elif match[1] in services:
            refuse(number, f"{match[1]!r} is defined twice; keep one")
        else:
            port = _first_port(source) + PORT_STEP * len(services)
            name, command = match.groups()
            command = as_plain_text(command).replace("$", "$$")  # the shell must receive the command unchanged
            service = {
                "command": ["sh", "-c", command],
                # Templates that each task fills in. Slots start at 1, so the first task gets `port`.
                "environment": {"PORT": f"{{{{add {port - 1} .Task.Slot}}}}", "PS": f"{name}.{{{{.Task.Slot}}}}"},
                "stdin_open": True,  # asset watchers such as `esbuild --watch` exit at the end of their input
            }
            services[name] = locate(service, source, number)
    if errors:
        raise InvalidClusterFile("", errors[0].message, line=errors[0].line, file=source.name, others=tuple(errors[1:]))
    return Located({"services": Located(services, source, 1)}, source, 1)


def _invalid_line_message(line: str) -> str:
    name, colon, command = line.partition(":")
    if colon and command.strip() and not re.search(r"\s", name.strip()):
        return f"invalid process name {name.strip()[:40]!r}: expected letters, digits, dots, - and _"
    return f"invalid entry {line[:40]!r}: expected NAME: COMMAND"


def _first_port(source: SourceFile) -> int:
    text = source.environment.get("PORT", "").strip()
    try:
        return parse_port_number(text)
    except ValueError:
        return PORT_FIRST
