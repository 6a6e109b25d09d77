"""Reads from a Dockerfile what its build takes from the context, and where that ends up. Does no I/O.

The builder reports every mistake, so this skips what it does not understand. If in doubt, it names more than is used.
"""

import json
import posixpath
import re
import shlex
from collections.abc import Iterator

from msgspec import Struct, field

WHOLE_CONTEXT = "."
_CONTINUATION = re.compile(r"\\[ \t]*\r?\n")
_COMMENT = re.compile(r"^[ \t]*#.*\n?", re.MULTILINE)
_HEREDOC = re.compile(r"""(?<![<\w])<<-?["']?([A-Za-z_]\w*)""")
_LEADING_FLAG = re.compile(r"--([\w-]+)(?:=(\S*))?\s+")


class Copy(Struct, frozen=True):
    """A path or pattern of the context that the build reads."""

    source: str
    # Its place in the final image, or "" if it is not there. It is relative if only the base image knows the rest.
    destination: str = ""


class BuildReads(Struct, frozen=True):
    copies: tuple[Copy, ...]
    images: tuple[str, ...]  # the other images that it builds on, or copies from


class _Stage(Struct):
    name: str
    base: str
    directory: str  # its WORKDIR
    copies: list[Copy] = field(default_factory=list)
    others: list[str] = field(default_factory=list)  # the stages and images from which it takes files


def read_dockerfile(text: str, target: str = "") -> BuildReads:
    """Return what the build of the `target` stage, or else of the last one, reads."""
    stages = _read_stages(text)
    if not stages:
        return BuildReads((), ())
    by_name = {str(number): stage for number, stage in enumerate(stages)} | {stage.name: stage for stage in stages}
    final = by_name.get(target.lower(), stages[-1]) if target else stages[-1]
    in_image = _reachable(final, by_name, follows_copies=False)
    needed = _reachable(final, by_name, follows_copies=True)
    if any("$" in name for stage in needed for name in (stage.base, *stage.others)):  # a variable may name any stage
        needed = stages
    copies = []
    for stage in needed:
        copies += stage.copies if stage in in_image else [Copy(copy.source) for copy in stage.copies]
    images = [name for stage in needed for name in (stage.base, *stage.others) if by_name.get(name, stage) is stage]
    return BuildReads(tuple(copies), tuple(images))


def _reachable(final: _Stage, by_name: dict[str, _Stage], *, follows_copies: bool) -> list[_Stage]:
    stages = [final]
    for stage in stages:  # the list grows during the loop
        for name in (stage.base, *stage.others) if follows_copies else (stage.base,):
            if name in by_name and by_name[name] not in stages:
                stages.append(by_name[name])
    return stages


def _read_stages(text: str) -> list[_Stage]:
    stages: list[_Stage] = []
    for keyword, flags, arguments in _instructions(text):
        if keyword == "FROM":
            stages.append(_begin_stage(arguments.lower().split(), stages))
        elif not stages:
            continue
        elif keyword == "WORKDIR":
            stages[-1].directory = posixpath.join(stages[-1].directory, arguments.strip("\"'"))
        elif keyword in ("COPY", "ADD"):
            _add_copy(stages[-1], dict(flags), _split(arguments))
        elif keyword == "RUN":
            for name, value in flags:
                if name == "mount":
                    _add_mount(stages[-1], value)
    return stages


def _instructions(text: str) -> Iterator[tuple[str, list[tuple[str, str]], str]]:
    """Yield each instruction's keyword, its flags with their values, and the rest of it."""
    lines = iter(_CONTINUATION.sub(" ", _COMMENT.sub("", text)).splitlines())
    for line in lines:
        words = line.split(maxsplit=1)
        if len(words) < 2:
            continue
        keyword, rest = words
        flags = []
        while flag := _LEADING_FLAG.match(rest):
            flags.append((flag[1], flag[2] or ""))
            rest = rest[flag.end() :]
        yield keyword.upper(), flags, rest.strip()
        for end in _HEREDOC.findall(rest):
            if re.search(rf"^\s*{end}\s*$", text, re.MULTILINE):
                next((inner for inner in lines if inner.strip() == end), None)


def _begin_stage(words: list[str], earlier: list[_Stage]) -> _Stage:
    base = words[0] if words else ""
    name = words[2] if len(words) > 2 else str(len(earlier))
    directory = next((stage.directory for stage in earlier if stage.name == base), ".")
    return _Stage(name, base, directory)


def _split(arguments: str) -> list[str]:
    try:
        words = json.loads(arguments) if arguments.startswith("[") else shlex.split(arguments)
    except ValueError:
        return arguments.split()
    return [str(word) for word in words]


def _add_copy(stage: _Stage, flags: dict[str, str], words: list[str]) -> None:
    if "from" in flags:
        stage.others.append(flags["from"].lower())
        return
    for source in words[:-1]:
        if not source.startswith("<<") and "://" not in source:
            destination = posixpath.normpath(posixpath.join(stage.directory, words[-1]))
            stage.copies.append(Copy(_in_context(source), destination))


def _add_mount(stage: _Stage, text: str) -> None:
    options = dict(option.partition("=")[::2] for option in text.split(","))
    if "from" in options:
        stage.others.append(options["from"].lower())
    elif options.get("type", "bind") == "bind":
        stage.copies.append(Copy(_in_context(options.get("source") or options.get("src") or WHOLE_CONTEXT)))


def _in_context(source: str) -> str:
    """Normalize a source. One with a variable may be any part of the context."""
    if "$" in source:
        return WHOLE_CONTEXT
    return posixpath.normpath(f"/{source}").lstrip("/") or WHOLE_CONTEXT
