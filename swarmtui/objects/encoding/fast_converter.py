"""Makes cattrs quicker to start and to run. Nothing here changes what is encoded; `codec` defines that."""

from collections.abc import Callable
from functools import cache, lru_cache
from typing import Any

import attrs
import cattrs
import msgspec

Decoder = Callable[[Any, Any], Any]
Encoder = Callable[[Any], Any]

SHARED_OBJECTS_MAX = 256  # how many decoded objects `share_equal` keeps
SHARED_OBJECT_BYTES_MAX = 16 * 1024  # a larger one is not kept


class Hooks[T](dict[Any, T]):
    """Hooks by class, each made at its first use. Looking one up here is faster than cattrs' dispatch."""

    def __init__(self, make: Callable[[Any], T]) -> None:
        self._make = make

    def __missing__(self, key: Any) -> T:
        self[key] = self._make(key)
        return self[key]


class FastConverter(cattrs.Converter):
    """A converter that builds each hook once, and only when it is needed.

    Building a hook takes a millisecond, and a short command needs few of them.
    """

    def __init__(self, *, omit_if_default: bool, detailed_validation: bool) -> None:
        # cattrs would generate a class's hooks again for each field of that type.
        self._field_decoders: Hooks[Decoder] = Hooks(super().gen_structure_attrs_fromdict)
        self._field_encoders: Hooks[Encoder] = Hooks(super().gen_unstructure_attrs_fromdict)
        self._deferred: list[Callable[[], object]] = []
        self.decoders: Hooks[Decoder] = Hooks(self.get_structure_hook)
        self.encoders: Hooks[Encoder] = Hooks(self.get_unstructure_hook)
        super().__init__(omit_if_default=omit_if_default, detailed_validation=detailed_validation)
        # Skip the default lookup of cattrs: it tries about twenty ABCs, and each keeps a cache entry for every class.
        self.register_structure_hook_factory(attrs.has, self.gen_structure_attrs_fromdict)
        self.register_unstructure_hook_factory(attrs.has, self.gen_unstructure_attrs_fromdict)

    def gen_structure_attrs_fromdict(self, cl: Any) -> Any:
        return self._field_decoders[cl]

    def gen_unstructure_attrs_fromdict(self, cl: Any) -> Any:
        return self._field_encoders[cl]

    def forget_hooks(self) -> None:
        """Drop the cached hooks, which do not know of those that were registered since."""
        for hooks in (self._field_decoders, self._field_encoders, self.decoders, self.encoders):
            hooks.clear()

    def defer[T](self, build: Callable[[], T]) -> Callable[[], T]:
        """Return a getter for a hook, which is built at its first use or by `build_deferred_hooks`."""
        getter = cache(build)
        self._deferred.append(getter)
        return getter

    def build_deferred_hooks(self) -> None:
        """Build all deferred hooks now. Otherwise each delays the first object of its class by milliseconds."""
        for getter in self._deferred:  # Building a hook can defer more of them.
            getter()

    def share_equal(self, cls: type) -> None:
        """Decode equal objects of this frozen class only once, and let them share their memory."""
        decoder = self.defer(lambda: self._field_decoders[cls])
        pack = msgspec.msgpack.Encoder().encode

        @lru_cache(SHARED_OBJECTS_MAX)
        def decode_packed(packed: bytes) -> Any:
            return decoder()(msgspec.msgpack.decode(packed), cls)

        def decode(fields: Any, _: Any) -> Any:
            packed = pack(fields)
            return decode_packed(packed) if len(packed) <= SHARED_OBJECT_BYTES_MAX else decoder()(fields, cls)

        self.register_structure_hook(cls, decode)
