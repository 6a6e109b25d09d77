"""Loads a project's files and merges them into one table.

Each document goes through Compose's steps: interpolate its variables, merge it over the files that it includes, resolve
`extends`, and merge the result over the earlier documents.

Compose files and Procfiles are converted to the layout of `cluster.toml`, so that one parser validates all three.
"""

import posixpath
from collections.abc import Callable, Hashable, Iterator, Mapping, Sequence
from contextlib import AbstractContextManager, suppress
from functools import reduce
from typing import Any

import attrs
from msgspec.structs import replace

from swarmtui.parsing.env_file import read_env_file
from swarmtui.parsing.interpolation import InvalidInterpolation, interpolate
from swarmtui.parsing.located import Located, Merge, SourceFile, locate
from swarmtui.parsing.merging import EXTENSION_KEY, merged, without_duplicates, without_overridden, without_tags
from swarmtui.parsing.tables import InvalidClusterFile, Problems, describe_value, error_at, typo_hint
from swarmtui.parsing.text_files import invalid_utf8_message
from swarmtui.parsing.toml import read_located_toml
from swarmtui.parsing.yaml import read_yaml
from swarmtui.project.extends import ChainTooLong, ExtendsScope, resolve_extends
from swarmtui.project.file_text import FileText, is_yaml
from swarmtui.project.key_case import with_lowercase_keys
from swarmtui.project.procfile import is_procfile, read_procfile

FILES_MAX = 5000  # per project; a file counts again if it is included with another directory or other variables
INCLUDE_DEPTH_MAX = 100
ENV_FILE = ".env"

_SECTIONS = ("services", "jobs", "networks", "volumes", "secrets", "configs")  # those taken from an included file
_COMPOSE_KEYS = ("name", "version", "include", "models", *_SECTIONS)
_REMOTE_PREFIXES = ("https://", "http://", "git://", "ssh://", "oci://", "git@")
_COMMANDS = ("command", "entrypoint", "healthcheck.test")
_COMMAND_PATHS = {*_COMMANDS, *(f"{EXTENSION_KEY}.{key}" for key in _COMMANDS)}
"""Service keys that are interpolated later, because the meaning of `$PORT` depends on the service's ports."""

ReadFile = Callable[[str], str]
"""Returns the text of a file, given its path relative to the project. Raises OSError."""


def is_cluster_file(source: SourceFile) -> bool:
    """Whether the file is in `cluster.toml` format, which is assumed for all but YAML files and Procfiles."""
    return not is_yaml(source.name) and not source.is_procfile


@attrs.define
class ProjectReader:
    """Reads the files of one project. `missing` collects the unset variables, and `names` the files read."""

    environment: Mapping[str, str]
    _read_file: ReadFile | None
    _problems: Problems
    _unquoted: Callable[[str], str] | None = None  # see `read_yaml`
    missing: set[str] = attrs.field(factory=set, init=False)
    names: list[str] = attrs.field(factory=list, init=False)
    documents: list[Located] = attrs.field(factory=list, init=False)  # each document before merging
    # Cache of the files named in `extends`.
    _scopes: dict[tuple[SourceFile, str], ExtendsScope] = attrs.field(factory=dict, init=False)
    # Cache of the includes. Without it, files that each include the next one twice would take exponential time.
    _includes: dict[Hashable, Located] = attrs.field(factory=dict, init=False)
    _unresolved: Problems = attrs.field(factory=Problems, init=False)  # errors in `include` and `extends`

    @property
    def notes(self) -> list[str]:
        return [f"variable {variable} is not set and defaults to an empty string" for variable in sorted(self.missing)]

    def read(self, files: Sequence[FileText]) -> Located:
        """Merge the files in order.

        Raises InvalidClusterFile if part of the project is missing, since validating the rest would only add noise.
        """
        with self._unresolved.collecting():
            root = self._merge_files(files, "", self.environment, ())
        if self._unresolved.errors:
            *others, last = self._unresolved.errors
            self._problems.errors += others
            raise last
        return root

    def _merge_files(
        self, files: Sequence[FileText], directory: str, environment: Mapping[str, str], including: tuple[str, ...]
    ) -> Located:
        """Merge files with their includes and bases. `including` is the chain of files that included them."""
        root: Located | None = None
        for file in files:
            for document in self._parse_documents(file, directory, environment):
                self.documents.append(document)
                included = self._included_definitions(document, (*including, file.name))
                resolved = self._resolve_all_extends(merged(included, document.without("include")), document, root)
                root = resolved if root is None else merged(without_overridden(root, document), resolved)
        assert root is not None
        return root

    def _parse_documents(
        self, file: FileText, directory: str, environment: Mapping[str, str], *, only_services: bool = False
    ) -> list[Located]:
        """Parse a file into documents, and interpolate their variables except in commands.

        With `only_services`, the other top-level keys of a YAML file are dropped, as `extends` needs nothing else.
        """
        source = SourceFile(file.name, directory, environment, is_procfile(file))
        self.names.append(file.name)
        if source.is_procfile:
            return [read_procfile(file.text, source)]
        if not is_yaml(file.name):
            root = with_lowercase_keys(_read_cluster_file(file, source), at_top=True)
            return [_mark_profiles_as_override(self._interpolate_tree(root, ()))]
        roots = [with_lowercase_keys(root) for root in read_yaml(file.text, source, self._unquoted)]
        if only_services:
            roots = [root.with_value({}).with_entries(services=root.get("services")) for root in roots]
        return [without_duplicates(self._to_cluster_file_layout(self._interpolate_tree(root, ()))) for root in roots]

    def _to_cluster_file_layout(self, root: Located) -> Located:
        """Convert a Compose document to the layout of `cluster.toml`: `name` and `x-swarmtui` become `[cluster]`."""
        if not isinstance(root.value, dict):
            raise error_at(root, "", f"must be a table with keys such as services, not {describe_value(root.plain())}")
        for key, item in root.table().items():
            if key not in _COMPOSE_KEYS and not key.startswith("x-"):
                self.refuse(item, key, "unknown key", typo_hint(key, sorted(_COMPOSE_KEYS)))
        extension = root.get(EXTENSION_KEY) or locate({}, root.source)
        if not isinstance(extension.value, dict):
            self.refuse(
                extension,
                EXTENSION_KEY,
                f"must be a table such as {{managers: 3}}, not {describe_value(extension.plain())}",
            )
        cluster = extension.without("raft", "nodes")
        if name := root.get("name"):
            cluster = cluster.with_value({"name": name, **cluster.table()})
        tables = {"cluster": cluster, "raft": extension.get("raft"), "nodes": extension.get("nodes")}
        tables |= {key: root.get(key) for key in ("include", *_SECTIONS)}
        return root.with_value({key: item for key, item in tables.items() if item is not None})

    # ---- variables ----

    def _interpolate_tree(self, entry: Located, path: tuple[str, ...]) -> Located:
        is_command = path[:1] in (("services",), ("jobs",)) and ".".join(path[2:]) in _COMMAND_PATHS
        if entry.merge is Merge.REMOVE or is_command:
            return entry
        if isinstance(entry.value, dict):
            return entry.with_value(
                {key: self._interpolate_tree(item, (*path, key)) for key, item in entry.value.items()}
            )
        if isinstance(entry.value, list):
            return entry.with_value([self._interpolate_tree(item, path) for item in entry.value])
        return self.interpolate_value(entry, ".".join(path), entry.source.environment)

    def interpolate_value(self, entry: Located, key: str, environment: Mapping[str, str]) -> Located:
        """Interpolate a string value. Any other value is returned unchanged."""
        if not isinstance(entry.value, str):
            return entry
        if message := invalid_utf8_message(entry.value):
            # Quote only the end of the message, which has the invalid byte and the advice, but not the line.
            self.refuse(entry, key, f"contains invalid UTF-8 {message[message.rindex('(') :]}")
            return entry
        try:
            return entry.with_value(interpolate(entry.value, environment, self.missing))
        except InvalidInterpolation as error:
            self.refuse(entry, key, str(error))
            return entry

    def record_ignored_key(self, name: str) -> None:
        """Record a key as ignored, so that the user gets a warning."""
        self._problems.skipped.add(name)

    def collecting(self) -> AbstractContextManager[None]:
        """Return a context that records an InvalidClusterFile and continues after the block."""
        return self._problems.collecting()

    def refuse(self, entry: Located, key: str, message: str, hint: str = "") -> None:
        self._problems.errors.append(error_at(entry, key, message, hint))

    # ---- extends and include ----

    def _resolve_all_extends(self, root: Located, document: Located, earlier: Located | None) -> Located:
        """Resolve `extends` in `root`, which is `document` plus its includes. A base may be in an `earlier` file."""
        services = _section(root, "services")
        scope = ExtendsScope(_section(earlier or root, "services") | services, _section(document, "services"))
        extended = dict(services)
        for name in services:
            try:
                extended[name] = resolve_extends(name, scope, self._load_extends_scope)
            except ChainTooLong:
                raise  # reported once, not for each service of the chain
            except InvalidClusterFile as error:
                self._unresolved.errors.append(error)
        return root.with_entries(services=root.table()["services"].with_value(extended)) if services else root

    def _load_extends_scope(self, name: Located, key: str) -> ExtendsScope:
        """Load the services of the file that `name`, the `file` of an `extends`, refers to. `key` is for errors."""
        path = _project_path(name.source, str(name.plain()))
        if (name.source, path) not in self._scopes:
            file = self._load_file(path, name, key)
            documents = self._parse_documents(
                file, posixpath.dirname(path), name.source.environment, only_services=True
            )
            root = reduce(merged, documents[1:], without_tags(documents[0]))
            self._scopes[name.source, path] = ExtendsScope(
                _section(root, "services"), _section(documents[-1], "services")
            )
        return self._scopes[name.source, path]

    def _included_definitions(self, document: Located, including: tuple[str, ...]) -> Located:
        """Return the definitions that `document` includes. As in Compose, an earlier entry overrides a later one."""
        sections: dict[str, dict[str, Located]] = {key: {} for key in _SECTIONS}
        for reference in _include_entries(document):
            with self._unresolved.collecting():
                included = self._read_include(reference, including)
                for key, section in sections.items():
                    for name, item in _section(included, key).items():
                        first = section.setdefault(name, item)
                        if not _is_same_definition(first, item):
                            section[name] = merged(item, first, (key, name))
        tables = {key: Located(section, document.source) for key, section in sections.items() if section}
        return document.with_value(tables)

    def _read_include(self, reference: Located, including: tuple[str, ...]) -> Located:
        """Read one entry of `include`, with its own directory and variables."""
        source = reference.source
        fields = {"path": reference.value} if isinstance(reference.value, str) else reference.plain()
        paths = []
        if isinstance(fields, dict):
            paths = [_project_path(source, path) for path in _as_strings(fields.get("path"))]
        if not paths or set(fields) - {"path", "project_directory", "env_file"}:
            raise error_at(reference, "include", "must be a file, or {path: FILE, project_directory: …, env_file: …}")
        if any(path in including for path in paths):
            raise error_at(reference, "include", "circular reference")
        if len(including) > INCLUDE_DEPTH_MAX:
            raise error_at(reference, "include", f"is nested more than {INCLUDE_DEPTH_MAX} deep")
        project_directory = fields.get("project_directory")
        directory = _project_path(source, str(project_directory)) if project_directory else posixpath.dirname(paths[0])
        variables = self._include_variables(reference, list(_as_strings(fields.get("env_file"))), directory)
        environment = {**variables, **source.environment}
        key = (tuple(paths), directory, frozenset(environment.items()))
        if key not in self._includes:
            files = [self._load_file(path, reference, "include") for path in paths]
            self._includes[key] = self._merge_files(files, directory, environment, including)
        return self._includes[key]

    def _include_variables(self, reference: Located, env_files: Sequence[str], directory: str) -> dict[str, str]:
        """Read an include's variables from `env_files`, or else from the `.env` in `directory`, if there is one."""
        texts = [
            self._load_file(_project_path(reference.source, name), reference, "include").text for name in env_files
        ]
        if not env_files and self._read_file is not None:
            with suppress(OSError):
                texts = [self._read_file(posixpath.join(directory, ENV_FILE))]
        variables: dict[str, str] = {}
        for text in texts:
            variables |= read_env_file(text, reference.source.environment, variables).variables
        return variables

    def _load_file(self, name: str, reference: Located, key: str) -> FileText:
        if name.startswith(_REMOTE_PREFIXES):
            raise error_at(reference, key, "remote files are not supported", "download the file and use its path")
        if len(self.names) >= FILES_MAX:
            raise error_at(reference, key, f"the project refers to more than {FILES_MAX} files")
        if self._read_file is None:
            raise error_at(reference, key, f"{name!r} cannot be read here")
        try:
            return FileText(name, self._read_file(name))
        except OSError as error:
            raise error_at(reference, key, f"{name!r} cannot be read: {error.strerror or error}") from None


def _read_cluster_file(file: FileText, source: SourceFile) -> Located:
    """Parse a file as TOML. If its name does not say that it is TOML, an error explains why it was read so."""
    try:
        return read_located_toml(file.text, source)
    except InvalidClusterFile as error:
        if not file.name.lower().endswith(".toml"):
            error.hint = "only a file whose name ends in .yaml or .yml is read as YAML"
        raise


def _section(root: Located, key: str) -> dict[str, Located]:
    section = root.get(key)
    return section.table() if section else {}


def _include_entries(document: Located) -> list[Located]:
    references = without_tags(document.with_value({}).with_entries(include=document.get("include"))).get("include")
    if references is None or references.value is None:
        return []
    return references.value if isinstance(references.value, list) else [references]


def _is_same_definition(first: Located, second: Located) -> bool:
    """Whether both definitions come from one file included twice. Merging them would duplicate their lists."""
    return first.source.name == second.source.name and first.plain() == second.plain()


def _mark_profiles_as_override(root: Located) -> Located:
    """Make a TOML file's `profiles` replace the inherited ones, since TOML has no `!override`."""
    services = {}
    for name, service in _section(root, "services").items():
        if profiles := service.get("profiles"):
            services[name] = service.with_entries(profiles=replace(profiles, merge=Merge.REPLACE))
    if not services:
        return root
    return root.with_entries(services=root.table()["services"].with_value(_section(root, "services") | services))


def _as_strings(value: Any) -> Iterator[str]:
    """Yield the non-empty strings of a value that is a string or a list."""
    items = value if isinstance(value, list) else [value]
    for item in items:
        if isinstance(item, str) and item:
            yield item


def _project_path(source: SourceFile, path: str) -> str:
    """Return the normalized path relative to the project's directory, or "" for that directory itself."""
    if path.startswith(_REMOTE_PREFIXES):
        return path
    normal = posixpath.normpath(source.path(path))
    return "" if normal == "." else normal
