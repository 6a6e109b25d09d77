"""Every mapping that the Python API returns is a dict, so that programs can copy and change it."""

from collections.abc import Iterator, Mapping
from typing import get_origin

import attrs
import msgspec
import pytest

from swarmtui.objects.encoding.codec import decode, encode
from swarmtui.objects.records import TABLES
from swarmtui.storage.sealer import Sealer
from swarmtui.storage.secrets_key import Keyring, SecretsKey
from tests.support.marked_records import marked
from tests.system.promises.record_fields import fields_of, record_classes
from tests.system.promises.surface import documented_methods


def default_of(cls: type, name: str) -> object:
    """Return what a field holds if its message omits it, or a dict if it is required."""
    if attrs.has(cls):
        default = attrs.fields_dict(cls)[name].default
        if isinstance(default, attrs.Factory):
            return default.factory()
        return {} if default is attrs.NOTHING else default
    field = next(field for field in msgspec.structs.fields(cls) if field.name == name)
    if field.default_factory is not msgspec.NODEFAULT:
        return field.default_factory()
    return {} if field.required else field.default


def mappings_in(value: object) -> Iterator[Mapping]:
    if isinstance(value, Mapping):
        yield value
    elif attrs.has(type(value)):
        yield from mappings_in(attrs.astuple(value, recurse=False))
    elif isinstance(value, tuple):
        for item in value:
            yield from mappings_in(item)


def test_an_empty_mapping_is_a_dict():
    fields = [(cls, *fields_of(cls).items()) for cls in record_classes(documented_methods())]
    types = {
        f"{cls.__name__}.{name}": type(default_of(cls, name))
        for cls, *items in fields
        for name, kind in items
        if get_origin(kind) in (Mapping, dict)
    }
    assert "ServiceSpec.labels" in types
    assert {name: kind for name, kind in types.items() if kind is not dict} == {}


@pytest.mark.parametrize("cls", TABLES.values())
def test_a_filled_mapping_is_a_dict(cls):
    sealer = Sealer(Keyring((SecretsKey(),)))
    record = marked(cls)
    returned = decode(encode(sealer.open(sealer.seal(record))), cls)
    assert [type(mapping) for mapping in mappings_in(returned)] == [dict for _ in mappings_in(record)]
