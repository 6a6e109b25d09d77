"""Loads a project's files and merges them into one table.

    text  --by its format-->  tables with their lines  --variables filled in-->  --extends, later files, include-->  one tree

Three formats say the same: `cluster.toml`, a Compose file and a Procfile. What only a Compose file has is put into the words of
`cluster.toml` here, so that one reader (`cluster_file`, `compose`) checks them all.
"""

from __future__ import annotations

import posixpath
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import AbstractContextManager
from typing import Any

import attrs

from swarmtui.parsing.env_file import read_env_file
from swarmtui.parsing.interpolation import InvalidInterpolation, interpolate
from swarmtui.parsing.located import Source, Written, written
from swarmtui.parsing.merging import merged
from swarmtui.parsing.tables import InvalidClusterFile, Problems, nearest, shown
from swarmtui.parsing.text_files import foreign_byte
from swarmtui.parsing.toml import read_written_toml
from swarmtui.parsing.yaml import read_yaml
from swarmtui.project.procfile import is_procfile, read_procfile

FILES_MAX = 100  # of one project, with those that it includes and extends
EXTENDS_MAX = 100  # services in one chain of `extends`
ENV_FILE = ".env"

_COMPOSE_KEYS = ("name", "version", "services", "include", "networks", "volumes", "secrets", "configs", "models")
PASSED = ("services", "include", "networks", "volumes", "secrets", "configs")
"""Of these, what the services need to be read."""
_CHAIN_TOO_LONG = f"forms a chain of more than {EXTENDS_MAX} services"
_OWN_KEY = "x-swarmtui"
_COMMANDS = ("command", "entrypoint", "healthcheck.test")
_OF_COMMANDS = {*_COMMANDS, *(f"{_OWN_KEY}.{key}" for key in _COMMANDS)}
"""Of a service: `$PORT` in them is the task's own, which takes a look at the whole service."""

ReadFile = Callable[[str], str]
"""Gives the text of a file by its path from the project's directory; raises OSError."""


@attrs.frozen
class FileText:
    """A file that was chosen. `name` is its path from the project's directory."""

    name: str
    text: str


def is_yaml(name: str) -> bool:
    return name.lower().endswith((".yaml", ".yml"))


def is_cluster_file(name: str) -> bool:
    """It is written in the words of `cluster.toml`, whatever it is called."""
    return not is_yaml(name) and not is_procfile(name)


@attrs.define
class ProjectReader:
    """Reads the files of one project. `missing` gathers the variables that are not set, `names` the files that were read."""

    _environment: Mapping[str, str]
    _read_file: ReadFile | None
    _problems: Problems
    missing: set[str] = attrs.field(factory=set, init=False)
    names: list[str] = attrs.field(factory=list, init=False)

    @property
    def notes(self) -> list[str]:
        return [f"variable {variable} is not set and defaults to an empty string" for variable in sorted(self.missing)]

    def read(self, files: Sequence[FileText]) -> Written:
        """All of them, the later over the earlier."""
        return self._joined(files, "", self._environment, ())

    def _joined(
        self, files: Sequence[FileText], directory: str, environment: Mapping[str, str], including: tuple[str, ...]
    ) -> Written:
        joined: Written | None = None
        for file in files:
            one = self._document(file, directory, environment)
            one = self._extended(one, joined)
            joined = one if joined is None else merged(joined, one)
        assert joined is not None
        return self._with_included(joined, (*including, *(file.name for file in files)))

    def _document(self, file: FileText, directory: str, environment: Mapping[str, str]) -> Written:
        """One file with its variables filled in, all but those of commands."""
        source = Source(file.name, directory, environment)
        self.names.append(file.name)
        if len(self.names) > FILES_MAX:
            raise InvalidClusterFile("", f"refers to more than {FILES_MAX} files", file=file.name)
        if is_procfile(file.name):
            return read_procfile(file.text, source)
        if not is_yaml(file.name):
            return self._filled(read_written_toml(file.text, source), ())
        root = self._filled(read_yaml(file.text, source), ())
        return self._in_words_of_cluster_file(root)

    def _in_words_of_cluster_file(self, root: Written) -> Written:
        """Compose's `name` and our `x-swarmtui` are what `[cluster]` is in a cluster.toml."""
        if not isinstance(root.value, dict):
            raise InvalidClusterFile(
                "",
                f"must be a table with keys such as services, not {shown(root.plain())}",
                line=root.line,
                file=root.source.name,
            )
        for key, item in root.table().items():
            if key not in _COMPOSE_KEYS and not key.startswith("x-"):
                self.refuse(item, key, "unknown key", nearest(key, sorted(_COMPOSE_KEYS)))
        own = root.get(_OWN_KEY) or written({}, root.source)
        if not isinstance(own.value, dict):
            self.refuse(own, _OWN_KEY, f"must be a table such as {{managers: 3}}, not {shown(own.plain())}")
        cluster = own.without("raft", "nodes")
        if name := root.get("name"):
            cluster = cluster.with_value({"name": name, **cluster.table()})
        tables = {"cluster": cluster, "raft": own.get("raft"), "nodes": own.get("nodes")}
        tables |= {key: root.get(key) for key in PASSED}
        return root.with_value({key: item for key, item in tables.items() if item is not None})

    # -------------------------------------------------------------------------------------------------------- variables

    def _filled(self, one: Written, path: tuple[str, ...]) -> Written:
        if path[:1] == ("services",) and ".".join(path[2:]) in _OF_COMMANDS:
            return one
        if isinstance(one.value, dict):
            return one.with_value({key: self._filled(item, (*path, key)) for key, item in one.value.items()})
        if isinstance(one.value, list):
            return one.with_value([self._filled(item, path) for item in one.value])
        return self.filled_text(one, ".".join(path), one.source.environment)

    def filled_text(self, one: Written, key: str, environment: Mapping[str, str]) -> Written:
        """A text with these variables in it; any other value as it is."""
        if not isinstance(one.value, str):
            return one
        if foreign := foreign_byte(one.value):
            self.refuse(one, key, f"contains invalid UTF-8 {foreign[foreign.rindex('(') :]}")
            return one
        try:
            return one.with_value(interpolate(one.value, environment, self.missing))
        except InvalidInterpolation as error:
            self.refuse(one, key, str(error))
            return one

    def skip(self, name: str) -> None:
        """It says nothing to a process, and is noted with what is so besides."""
        self._problems.skipped.add(name)

    def collecting(self) -> AbstractContextManager[None]:
        """What is refused in here ends this part alone."""
        return self._problems.collecting()

    def refuse(self, one: Written, key: str, message: str, valid: str = "") -> None:
        self._problems.found.append(InvalidClusterFile(key, message, valid, line=one.line, file=one.source.name))

    # ------------------------------------------------------------------------------------------------ extends and include

    def _extended(self, root: Written, earlier: Written | None) -> Written:
        services = root.get("services")
        if services is None or not isinstance(services.value, dict):
            return root
        known = {**(earlier.get("services") or services).table(), **services.table()} if earlier else services.table()
        extended = {}
        for name, service in services.table().items():
            extended[name] = service
            try:
                extended[name] = self._with_base(name, service, known, ())
            except InvalidClusterFile as error:
                if error.message == _CHAIN_TOO_LONG:  # reported once, not for each service of the chain
                    raise
                self._problems.found.append(error)
        return root.with_value({**root.table(), "services": services.with_value(extended)})

    def _with_base(
        self, name: str, service: Written, known: Mapping[str, Written], seen: tuple[tuple[str, str], ...]
    ) -> Written:
        """The service over the one that it extends, which may extend another one."""
        reference = service.get("extends")
        if reference is None or reference.value is None:
            return service
        key, place = f"services.{name}.extends", (service.source.name, name)
        said = {"service": reference.value} if isinstance(reference.value, str) else reference.plain()
        if len(seen) >= EXTENDS_MAX:
            raise self.refusal(reference, key, _CHAIN_TOO_LONG)
        if place in seen:
            raise self.refusal(reference, key, "circular reference")
        if not isinstance(said, dict) or not isinstance(said.get("service"), str) or set(said) - {"service", "file"}:
            raise self.refusal(
                reference, key, "must be {service: NAME}, plus file: FILE if the service is in another file"
            )
        if said.get("file"):
            path = _joined_path(reference.source.directory, str(said["file"]))
            other = self._document(
                self._file(path, reference, key), posixpath.dirname(path), reference.source.environment
            )
            known = (other.get("services") or other).table()
        base = known.get(said["service"])
        if base is None or not isinstance(base.value, dict):
            raise self.refusal(reference, key, f"no such service: {said['service']}", nearest(said["service"], known))
        base = self._with_base(said["service"], base, known, (*seen, place))
        own = service.without("extends")
        return own.with_value(merged(base, own).value)

    def _with_included(self, root: Written, including: tuple[str, ...]) -> Written:
        """What `include` names comes in as it is, each file with the variables and the paths of its own place."""
        references = root.get("include")
        if references is None:
            return root
        root = root.without("include")
        for reference in references.value if isinstance(references.value, list) else [references]:
            with self._problems.collecting():
                root = self._include(root, reference, including)
        return root

    def _include(self, root: Written, reference: Written, including: tuple[str, ...]) -> Written:
        said = {"path": reference.value} if isinstance(reference.value, str) else reference.plain()
        if not isinstance(said, dict) or not said.get("path") or set(said) - {"path", "project_directory", "env_file"}:
            raise self.refusal(
                reference, "include", "must be a file, or {path: FILE, project_directory: …, env_file: …}"
            )
        paths = [_joined_path(reference.source.directory, path) for path in _texts(said["path"])]
        if not paths or paths[0] in including:
            raise self.refusal(reference, "include", "circular reference")
        directory = posixpath.dirname(paths[0])
        if said.get("project_directory"):
            directory = _joined_path(reference.source.directory, str(said["project_directory"]))
        own = [_joined_path(reference.source.directory, path) for path in _texts(said.get("env_file"))]
        environment = self._beside(own or [posixpath.join(directory, ENV_FILE)], reference, bool(own))
        files = [self._file(path, reference, "include") for path in paths]
        other = self._joined(files, directory, {**environment, **reference.source.environment}, including)
        services = root.get("services") or written({}, root.source, root.line)
        for name, service in (other.get("services") or other.with_value({})).table().items():
            if name in services.table():
                self.refuse(
                    service, f"services.{name}", f"is also defined in {services.table()[name].source.name}; keep one"
                )
            services = services.with_value({name: service, **services.table()})
        for key in ("networks", "volumes", "secrets", "configs"):
            if theirs := other.get(key):
                root = root.with_keys(
                    **{key: theirs.with_value({**theirs.table(), **(root.get(key) or theirs).table()})}
                )
        return root.with_value({**root.table(), "services": services})

    def _beside(self, names: Sequence[str], reference: Written, must_be: bool) -> dict[str, str]:
        variables: dict[str, str] = {}
        for name in names:
            if must_be:
                variables |= read_env_file(
                    self._file(name, reference, "include").text, reference.source.environment
                ).variables
            elif self._read_file is not None:
                try:
                    variables |= read_env_file(self._read_file(name), reference.source.environment).variables
                except OSError:
                    continue  # there need be none
        return variables

    def _file(self, name: str, reference: Written, key: str) -> FileText:
        try:
            if self._read_file is None:
                raise self.refusal(reference, key, f"{name!r} cannot be read here")
            return FileText(name, self._read_file(name))
        except OSError as error:
            raise self.refusal(reference, key, f"{name!r} cannot be read: {error.strerror or error}") from None

    def refusal(self, one: Written, key: str, message: str, valid: str = "") -> InvalidClusterFile:
        return InvalidClusterFile(key, message, valid, line=one.line, file=one.source.name)


def _texts(value: Any) -> Iterator[str]:
    """One text or a list of them."""
    for item in value if isinstance(value, list) else [value]:
        if isinstance(item, str) and item:
            yield item


def _joined_path(directory: str, path: str) -> str:
    """As the project's directory sees it, which itself is ""."""
    joined = posixpath.normpath(posixpath.join(directory, path))
    return "" if joined == "." else joined
