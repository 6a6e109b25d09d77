"""Maps `build` keys to flags of `docker build`. To support a new key, add a row to the table."""

import posixpath
from collections.abc import Callable, Iterator, Mapping
from typing import Any

from msgspec import Struct, field

from swarmtui.parsing.located import Located
from swarmtui.parsing.merging import as_table
from swarmtui.parsing.tables import as_flag, as_pairs, as_scalar_text, error_at
from swarmtui.project.compose import engine_values
from swarmtui.project.compose.engine_values import as_list, check_table, list_of, platform, read_text, texts
from swarmtui.project.loader import ProjectReader


def is_url(context: str) -> bool:
    """Whether the builder must fetch the context, as for a Git repository."""
    return "://" in context or context.startswith(("git@", "github.com/"))


def _value_if_true(word: str) -> Callable[[Any], list[str]]:
    """Return a reader for a boolean key, which gives the flag the value `word` if it is true and omits it otherwise."""
    return lambda value: [word] if as_flag(value) else []


def _platform_if_single(value: Any) -> list[str]:
    """Return the platform if there is exactly one. With several, Compose builds for the engine's platform."""
    platforms = list_of(platform)(value)
    return platforms if len(platforms) == 1 else []


# For each key, the reader of its values and the flag that is passed once per value.
BUILD_FLAGS: Mapping[str, tuple[Callable[[Any], list[str]], str]] = {
    "cache_from": (texts, "--cache-from"),
    "cache_to": (texts, "--cache-to"),
    "entitlements": (texts, "--allow"),
    "extra_hosts": (engine_values.read_hosts, "--add-host"),
    "isolation": (texts, "--isolation"),
    "labels": (lambda value: ["=".join(pair) for pair in as_pairs(value).items()], "--label"),
    "network": (texts, "--network"),
    "no_cache": (_value_if_true("true"), "--no-cache"),
    "no_cache_filter": (texts, "--no-cache-filter"),
    "platforms": (_platform_if_single, "--platform"),
    "privileged": (_value_if_true("security.insecure"), "--allow"),
    "provenance": (lambda value: [as_scalar_text(value)], "--provenance"),
    "pull": (_value_if_true("true"), "--pull"),
    "sbom": (lambda value: [as_scalar_text(value)], "--sbom"),
    "shm_size": (lambda value: [str(engine_values.read_size(value))], "--shm-size"),
    "tags": (texts, "--tag"),
    "ulimits": (
        lambda value: ["{Name}={Soft}:{Hard}".format(**ulimit) for ulimit in engine_values.read_ulimits(value)],
        "--ulimit",
    ),
}
CONTEXT_FLAG = "--build-context"
# The optional flags that are dropped if buildx is not available.
BUILDX_EXTRAS = {"--allow", "--cache-to", "--no-cache-filter", "--provenance", "--sbom"}


class BuildFlag(Struct, frozen=True):
    """A flag of `docker build`. `path` is relative to the project and is appended to `value`."""

    name: str
    value: str
    path: str = ""

    def as_argument(self, directory: str) -> str:
        return f"{self.name}={self.value}{self.path_in(directory)}"

    def path_in(self, directory: str) -> str:
        """Return `path` joined to the project's `directory`, or "" if the flag has no path."""
        if not self.path:
            return ""
        return posixpath.join(directory, posixpath.expanduser(self.path))


class References(Struct):
    """Resolves the secrets and services that a build refers to, and collects what the build depends on."""

    root: Located
    default_image: Callable[[str], str]  # returns the name of a service's built image
    variables: dict[str, str] = field(default_factory=dict)  # the values of the variables that the build needs
    services: list[str] = field(default_factory=list)  # the services whose images it needs

    def find(self, kind: str, name: str) -> Located:
        """Return the definition of the project's secret or service of this name. Raises ValueError."""
        section = self.root.get(f"{kind}s")
        definition = section.get(name) if section else None
        if definition is None:
            raise ValueError(f"no such {kind}: {name}")
        return definition


def read_flags(name: str, item: Located, key: str, reader: ProjectReader, references: References) -> list[BuildFlag]:
    """Return the flags for the build key `name`. `key` is its full path, for errors. Raises InvalidClusterFile."""
    if item.value is None or name.startswith("x-"):
        return []
    try:
        if name in BUILD_FLAGS:
            read, flag = BUILD_FLAGS[name]
            return [BuildFlag(flag, read_text(value)) for value in read(item.plain())]
        if name == "secrets":
            for secret in as_list(item.plain()):
                if isinstance(secret, dict):
                    for ignored in secret.keys() & {"uid", "gid", "mode"}:
                        reader.record_ignored_key(f"{key}.{ignored}")
            return [_secret_flag(secret, references) for secret in as_list(item.plain())]
        if name == "additional_contexts":
            return list(_context_flags(item, references))
        if name == "ssh":
            return [
                BuildFlag("--ssh", f"{id}=" if path else id, _project_path(path, entry))
                for id, path, entry in _located_pairs(item)
            ]
    except ValueError as error:
        raise error_at(item, key, str(error)) from None
    reader.record_ignored_key(key)
    return []


def _located_pairs(item: Located) -> list[tuple[str, str, Located]]:
    """Return (name, value, entry) for each pair, including names without a value. `entry` knows its source file."""
    pairs = as_pairs(item.plain())
    return [
        (read_text(name), read_text(pairs.get(name, "")), entry)
        for name, entry in as_table(item, "args").table().items()
    ]


def _project_path(path: str, written_at: Located) -> str:
    return posixpath.normpath(written_at.source.path(path)) if path else ""


def _secret_flag(value: Any, references: References) -> BuildFlag:
    long_syntax = value if isinstance(value, dict) else {"source": value}
    check_table(long_syntax, ("source", "target", "uid", "gid", "mode"), ["source"])
    name = read_text(long_syntax["source"])
    secret = references.find("secret", name)
    id = read_text(long_syntax.get("target", name))
    if file := secret.get("file"):
        return BuildFlag("--secret", f"id={id},src=", _project_path(read_text(file.plain()), file))
    if not (environment := secret.get("environment")):
        raise ValueError(f"secret {name} needs file or environment to be used in a build")
    variable = read_text(environment.plain())
    if variable in secret.source.environment:
        references.variables[variable] = secret.source.environment[variable]
    return BuildFlag("--secret", f"id={id},env={variable}")


def _context_flags(item: Located, references: References) -> Iterator[BuildFlag]:
    """Yield a flag for each of the `additional_contexts`: a service's image, a URL or a local path."""
    for name, place, entry in _located_pairs(item):
        if not place:
            raise ValueError(f"{name} has no value: expected NAME=PATH")
        if place.startswith("service:"):
            service = place.removeprefix("service:")
            image = references.find("service", service).get("image")
            references.services.append(service)
            tag = image.value if image else references.default_image(service)
            yield BuildFlag(CONTEXT_FLAG, f"{name}=docker-image://{tag}")
        elif is_url(place):
            yield BuildFlag(CONTEXT_FLAG, f"{name}={place}")
        else:
            yield BuildFlag(CONTEXT_FLAG, f"{name}=", _project_path(place, entry))
