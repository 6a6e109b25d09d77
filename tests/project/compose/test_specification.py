"""No service key of the Compose specification is dropped silently: each is applied, harmless, or reported.

A key counts as applied if leaving it out changes the result. `specification.yaml` has a sample of every key, and is
checked against the schema inside Docker Compose.
"""

import json
import re
import shutil
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest
from ruamel.yaml import YAML

from swarmtui.project.cluster_file import ClusterFile, InvalidClusterFile, parse_project
from swarmtui.project.compose.container_options import CONTAINER_KEYS
from swarmtui.project.compose.ignored import HARMLESS, RUNS_AS_PROCESS, UNSUPPORTED
from swarmtui.project.compose.watch import watch_rules
from swarmtui.project.export.cluster_toml import as_toml
from swarmtui.project.file_text import FileText

SAMPLES = YAML(typ="safe").load(Path(__file__).with_name("specification.yaml"))
FILES = {"a.env": 'A="1"\n', "base.yaml": "services: {base: {user: base}}", "value": "x"}
DECLARED = {"secrets": {"s": {"file": "value"}}, "configs": {"c": {"file": "value"}}, "networks": {"n": {}}}
REMOVED = object()


def read_file(name: str) -> str:
    if name not in FILES:
        raise FileNotFoundError(name)
    return FILES[name]


def parse_text(name: str, text: str) -> ClusterFile:
    return parse_project([FileText(name, text)], environment={}, name="shop", read_file=read_file)


def parse(keys: dict[str, Any]) -> ClusterFile:
    services = {"web": {"image": "web", **keys}, "db": {"image": "db"}}
    return parse_text("compose.yaml", json.dumps({"services": services, **DECLARED}))


def result(keys: dict[str, Any]) -> object:
    try:
        file = parse(keys)
        return file.services, file.builds, watch_rules(file.tables)
    except InvalidClusterFile as error:
        return str(error)


def variants(value: Any, new: object = REMOVED) -> Iterator[tuple[str, Any]]:
    """Yield each key at any depth, with a copy of `value` in which that key is removed or set to `new`."""
    if isinstance(value, list):
        for index, item in enumerate(value):
            yield from ((path, [*value[:index], one, *value[index + 1 :]]) for path, one in variants(item, new))
    elif isinstance(value, dict):
        for key, item in value.items():
            yield key, {name: one for name, one in {**value, key: new}.items() if one is not REMOVED}
            yield from ((f"{key}.{path}", {**value, key: one}) for path, one in variants(item, new))


def reported(file: ClusterFile) -> list[str]:
    notes = [re.fullmatch(r"web: ignored (.+?): (.+)", re.sub(r"\[\d+\]", "", note)) for note in file.notes]
    return [key for note in notes if note and note[2] != UNSUPPORTED for key in note[1].split(", ")]


every_sample = pytest.mark.parametrize("sample", SAMPLES, ids=lambda sample: next(iter(sample)))


@every_sample
def test_each_key_is_applied_harmless_or_reported(sample: dict[str, Any]) -> None:
    excused, whole = (*reported(parse(sample)), *HARMLESS), result(sample)
    assert not isinstance(whole, str)
    unused = [path for path, without in variants(sample) if result(without) == whole]
    leaves = [path for path in unused if not any(other.startswith(f"{path}.") for other in unused)]
    assert [path for path in leaves if not any(f"{path}.".startswith(f"{key}.") for key in excused)] == []


@every_sample
def test_config_prints_a_file_with_the_same_meaning(sample: dict[str, Any]) -> None:
    file = parse(sample)
    assert parse_text("cluster.toml", as_toml(file)).services == file.services


def test_a_process_reports_every_container_key() -> None:
    keys = {key: value for sample in SAMPLES for key, value in sample.items() if key in CONTAINER_KEYS}
    file = parse({**keys, "image": None, "command": "x"})
    assert {key.partition(".")[0] for key in reported(file)} == keys.keys() - HARMLESS
    assert file.notes[-2].endswith(RUNS_AS_PROCESS)
    assert file.notes[-1].startswith("web: ignored pre_start: these commands do not run")


@pytest.mark.slow
@pytest.mark.parametrize("bad", [[[None]], {"?": []}, "\0?", -1e99, True], ids=repr)
def test_a_value_of_any_type_is_accepted_or_refused_with_its_line(bad: object) -> None:
    for sample in (one for one in SAMPLES if "develop" not in one):  # `develop` is validated only by `watch`
        for path, keys in variants(sample, bad):
            outcome = result(keys)
            assert not isinstance(outcome, str) or "line 1: " in outcome, path


def schema_keys(node: dict[str, Any], definitions: dict[str, Any]) -> Iterator[str]:
    """Yield a regular expression for each key of the schema."""
    if "$ref" in node:
        node = definitions[node["$ref"].rpartition("/")[2]]
    for inner in filter(None, (*node.get("oneOf", ()), *node.get("allOf", ()), node.get("items"))):
        yield from schema_keys(inner, definitions)
    for key, inner in node.get("properties", {}).items():
        yield key
        yield from (rf"{key}\.{path}" for path in schema_keys(inner, definitions))
    for inner in node.get("patternProperties", {}).values():
        yield from (rf"\w+\.{path}" for path in schema_keys(inner, definitions))


@pytest.mark.skipif(not shutil.which("docker-compose"), reason="not installed: docker-compose")
def test_the_samples_cover_the_schema_of_docker_compose() -> None:
    program = Path(shutil.which("docker-compose") or "").read_bytes()
    start = program.rindex(b"{", 0, program.index(b'"title": "Compose Specification"'))
    schema, _ = json.JSONDecoder().raw_decode(program[start : start + 2**20].decode(errors="replace"))
    definitions = schema.get("$defs") or schema["definitions"]
    keys = set(schema_keys(definitions["service"], definitions))
    sampled = "\n".join(path for path, _ in variants(SAMPLES))
    assert len(keys) > 200
    assert [key for key in keys if not re.search(f"^{key}$", sampled, re.MULTILINE)] == []
