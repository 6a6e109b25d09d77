"""Encodes and decodes objects with cattrs: as msgpack, or as JSON for files that people read.

An object is a map of its fields. Fields at their default are omitted, so defaults are part of the format and must never
change. Unknown keys are ignored, so newer versions can add fields. A member of a union also stores its class name under
the key `is`, which cannot be a field name. A transaction of a single Put has a shorter form (`OnePut`), and
a service's `run_state` is stored as flags (`objects.run_state`).

Decoding is strict and never coerces types, because all replicas must read the same values. After a failure, the data is
decoded again with a slower converter that reports the path of the error. `fast_converter` has the tuning.
"""

import base64
import enum
from functools import cache, partial
from operator import itemgetter
from types import NoneType, UnionType
from typing import Any, Union, cast, get_args, get_origin

import attrs
import cattrs
import msgspec

from swarmtui.objects.dispatch import DispatchMessage
from swarmtui.objects.encoding.fast_converter import Decoder, Encoder, FastConverter
from swarmtui.objects.encoding.one_put import OnePut, as_one_put, as_transaction, decode_one_put
from swarmtui.objects.operations import Operation, Transaction
from swarmtui.objects.records import AnyRecord, KeyValue, Service
from swarmtui.objects.run_state import state_from_flags, with_flags
from swarmtui.objects.specs import ServiceMode, TaskSpec

TAG = "is"


class MalformedObject(ValueError):
    """The data is not a valid encoding of the expected class, or the object cannot be encoded."""


# ---- the converter ----


def _make_strict_hook(*kinds: type) -> Decoder:
    """Return a decoding hook that accepts only these exact types. cattrs would convert, as from "1" to 1."""

    def structure(value: Any, _: Any) -> Any:
        if type(value) in kinds:
            return value
        raise TypeError(f"{kinds[0].__name__} expected, not {type(value).__name__}")

    return structure


def _decode_float(value: Any, _: Any) -> float:
    if type(value) is float:
        return value
    if type(value) is int:
        return float(value)
    raise TypeError(f"float expected, not {type(value).__name__}")


def _decode_bytes(value: Any, _: Any) -> bytes:
    if type(value) is bytes:
        return value
    if type(value) is str:  # JSON carries bytes as base64.
        return base64.b64decode(value, validate=True)
    raise TypeError(f"bytes expected, not {type(value).__name__}")


def _decode_enum(value: Any, cls: Any) -> Any:
    return cls(value)


def _make_tuple_hook(cls: Any) -> Decoder:
    """Build the hook for `tuple[X, ...]`. It accepts only lists and tuples; cattrs would also split a string."""
    member = get_args(cls)[0]
    hook = converter.defer(lambda: converter.get_structure_hook(member))

    def structure(value: Any, _: Any) -> Any:
        if type(value) is not list and type(value) is not tuple:
            raise TypeError(f"list expected, not {type(value).__name__}")
        return tuple([hook()(item, member) for item in value])

    return structure


def _is_optional(cls: Any) -> bool:
    return get_origin(cls) in (Union, UnionType) and get_args(cls)[1:] == (NoneType,)


def _make_optional_hook(cls: Any) -> Decoder:
    """Build the hook for `X | None`. Unlike cattrs' own, it defers building the hook for X."""
    member = get_args(cls)[0]
    hook = converter.defer(lambda: converter.get_structure_hook(member))
    return lambda value, _: None if value is None else hook()(value, member)


_KEY_DEFAULTS = {"version": 0, "created_at": 0.0, "updated_at": 0.0, "value": b"", "lease": ""}
"""The fields of a KeyValue that are omitted from its map form when they have these values."""
_get_key_row = itemgetter("id", *_KEY_DEFAULTS)


def _key_to_fields(key: KeyValue) -> dict[str, Any]:
    """Encode a single KeyValue as a map, like other objects. The array form is only for bulk data."""
    fields: dict[str, Any] = {"id": key.id}
    for name, default in _KEY_DEFAULTS.items():
        value = getattr(key, name)
        if value != default:
            fields[name] = value
    return fields


def _key_from_fields(fields: Any, _: Any) -> KeyValue:
    return msgspec.convert(_get_key_row(_KEY_DEFAULTS | fields), KeyValue)


def _make_service_decoder(target: FastConverter) -> Decoder:
    decoder = target.defer(lambda: target.gen_structure_attrs_fromdict(Service))
    return lambda fields, _: decoder()({**fields, "run_state": state_from_flags(fields)}, Service)


def _make_fields_encoder(target: FastConverter, cls: type) -> Encoder:
    if cls is KeyValue:
        return _key_to_fields
    encoder: Encoder = target.gen_unstructure_attrs_fromdict(cls)
    if cls is Service:
        return lambda service: with_flags(encoder(service))
    return encoder


def _make_converter(detailed_validation: bool) -> FastConverter:
    result = FastConverter(omit_if_default=True, detailed_validation=detailed_validation)
    result.register_structure_hook(str, _make_strict_hook(str))
    result.register_structure_hook(int, _make_strict_hook(int))
    result.register_structure_hook(bool, _make_strict_hook(bool))
    result.register_structure_hook(float, _decode_float)
    result.register_structure_hook(bytes, _decode_bytes)
    result.register_structure_hook(enum.IntEnum, _decode_enum)  # or it would decode as a plain `int`
    result.register_structure_hook(enum.StrEnum, _decode_enum)
    result.register_structure_hook(KeyValue, _key_from_fields)
    result.register_structure_hook(Service, _make_service_decoder(result))
    return result


converter = _make_converter(detailed_validation=False)
"""The shared converter, on which `wire` registers more classes."""

# This predicate matches `tuple[X, ...]`.
converter.register_structure_hook_factory(lambda cls: get_args(cls)[1:] == (...,), _make_tuple_hook)
converter.register_structure_hook_factory(_is_optional, _make_optional_hook)
converter.share_equal(TaskSpec)  # the spec is half of a task's decoding time and most of its memory

_unions: list[Any] = []
_pack = msgspec.msgpack.Encoder().encode
_unpack = msgspec.msgpack.Decoder().decode


def register_union(union: Any) -> None:
    """Make a union of attrs classes decodable, by tagging each encoded member with its class name."""
    _register_union(converter, union)
    _unions.append(union)
    _detailed_converter.cache_clear()
    converter.forget_hooks()


def _register_union(target: FastConverter, union: Any) -> None:
    members = cast(tuple[type, ...], get_args(union))
    for member in members:
        target.register_unstructure_hook(member, _make_tagging_hook(target, member))
    target.register_unstructure_hook(union, lambda value: target.encoders[type(value)](value))
    target.register_structure_hook(union, _make_union_decoder(target, {member.__name__: member for member in members}))


@cache
def _detailed_converter() -> cattrs.Converter:
    """Return the slower converter, whose errors have the path of the invalid field."""
    result = _make_converter(detailed_validation=True)
    for union in _unions:
        _register_union(result, union)
    return result


def _make_tagging_hook(target: FastConverter, member: type) -> Encoder:
    """Return an encoding hook for a member of a union, which adds the member's class name under TAG."""
    name = member.__name__
    encoder = target.defer(lambda: _make_fields_encoder(target, member))  # by then, all unions are registered
    return lambda value: {TAG: name, **encoder()(value)}


def _make_union_decoder(target: FastConverter, members: dict[str, type]) -> Decoder:
    decoders = {name: target.defer(partial(target.get_structure_hook, cls)) for name, cls in members.items()}

    def structure(value: Any, _: Any) -> Any:
        name = value[TAG]
        if name not in members:
            raise ValueError(f"{name!r} is not one of {', '.join(sorted(members))}")
        return decoders[name]()(value, members[name])

    return structure


for _union in (AnyRecord, Operation, ServiceMode, DispatchMessage):
    register_union(_union)


# ---- encoding and decoding ----


def plain(value: object) -> Any:
    """Convert an object to dicts, lists, strings, numbers and bytes."""
    return converter.encoders[type(value)](value)


def from_plain(data: Any, cls: Any) -> Any:
    """Convert the result of `plain` back to an object of the class or union `cls`. Raises MalformedObject."""
    try:
        return converter.decoders[cls](data, cls)
    except Exception as error:
        raise MalformedObject(f"not a {_type_name(cls)}: {_describe_decode_error(data, cls, error)}") from None


def encode(value: object) -> bytes:
    """Encode an object as msgpack. Raises MalformedObject for a lone surrogate or an integer beyond 64 bits."""
    try:
        if type(value) is Transaction:
            one_put = as_one_put(value)
            if one_put is not None:
                return _pack(one_put)
        return _pack(plain(value))
    except (OverflowError, UnicodeError) as error:
        raise MalformedObject(f"cannot encode {_type_name(type(value))}: {error}") from None


def encode_request(transaction: Transaction | OnePut, session: int, serial: int, lowest: int, since: int) -> bytes:
    """Encode a transaction with these session fields filled in. Raises MalformedObject."""
    if isinstance(transaction, Transaction):
        return encode(attrs.evolve(transaction, session=session, serial=serial, lowest=lowest, since=since))
    try:
        return _pack(OnePut(transaction.key, transaction.value, transaction.expected, session, serial, lowest, since))
    except (OverflowError, UnicodeError) as error:
        raise MalformedObject(f"cannot encode Transaction: {error}") from None


def decode[T](data: bytes, cls: type[T]) -> T:
    """Decode the result of `encode` as the class or union `cls`. Raises MalformedObject."""
    if cls is Transaction:
        one_put = decode_one_put(data)
        if one_put is not None:
            return cast(T, as_transaction(one_put))
    try:
        body = _unpack(data)
    except Exception as error:
        raise MalformedObject(f"not a {_type_name(cls)}: {error}") from None
    return cast(T, from_plain(body, cls))


def decode_first_writes(data: bytes, count: int) -> tuple[Transaction, int]:
    """Decode only a transaction's first `count` writes and its conditions on keys, to save time.

    Return the shortened transaction and the number of omitted writes. Raises MalformedObject.
    """
    try:
        operations = _unpack(data)["operations"]
        writes = [operation for operation in operations if operation[TAG] != "Require"]
    except msgspec.DecodeError, TypeError, KeyError:
        writes = []  # a single Put, or malformed data
    if len(writes) <= count:
        return decode(data, Transaction), 0
    conditions = [
        operation
        for operation in operations
        if operation[TAG] == "Require" and operation.get("table") == KeyValue.TABLE
    ]
    return from_plain({"operations": conditions + writes[:count]}, Transaction), len(writes) - count


def encode_json(value: object) -> str:
    """Encode an object as indented JSON, with bytes as base64."""
    return msgspec.json.format(msgspec.json.encode(plain(value)), indent=2).decode() + "\n"


def decode_json[T](text: str | bytes, cls: type[T]) -> T:
    """Decode the result of `encode_json`. Raises MalformedObject."""
    try:
        body = msgspec.json.decode(text)
    except Exception as error:
        raise MalformedObject(f"not a {_type_name(cls)}: {error}") from None
    return cast(T, from_plain(body, cls))


def _type_name(cls: Any) -> str:
    return getattr(cls, "__name__", None) or " | ".join(member.__name__ for member in get_args(cls))


def _describe_decode_error(data: Any, cls: Any, fast_error: Exception) -> str:
    """Describe the first error with its path, as in `float expected, not str (at $.status.timestamp)`."""
    try:
        _detailed_converter().structure(data, cls)
    except cattrs.BaseValidationError as group:
        return cattrs.transform_error(group, format_exception=_format_error)[0].replace(" @ ", " (at ") + ")"
    except Exception as error:
        return _format_error(error, None)
    return _format_error(fast_error, None)


def _format_error(error: BaseException, _: type | None) -> str:
    if isinstance(error, KeyError):
        return f"{error.args[0]!r} is missing"
    return str(error)[:200] or type(error).__name__
