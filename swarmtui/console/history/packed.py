"""Stores objects compactly and restores copies of them. The bytes never leave this process."""

import contextlib
import gc
import io
import pickle
import zlib
from collections.abc import Iterator
from operator import attrgetter
from typing import Any, cast

import attrs

from swarmtui.console.model.observations import EventSeen, MarkSeen
from swarmtui.objects.entry_contents import EntryContents, KeyChange
from swarmtui.objects.events import Event
from swarmtui.objects.records import Service, Task
from swarmtui.wire.node_calls import LogLine, Mark

POINTER_BYTES = 8
SHARED = (Task, Service)  # these classes are not copied, because they are frozen, large and rarely change
# These classes are pickled as tuples, which is twice as fast.
TUPLE_GETTERS = {
    cls: attrgetter(*attrs.fields_dict(cls)) for cls in (Event, Mark, LogLine, MarkSeen, EntryContents, KeyChange)
}


class _Shared:
    """A placeholder in the pickle. Unpickling replaces it with a lookup in the list of shared objects."""


class Packed[T]:
    """A value that is pickled and compressed. `size` is its memory use in bytes."""

    def __init__(self, value: T) -> None:
        self._shared: list[object] = []
        file = io.BytesIO()
        pickler = pickle.Pickler(file, pickle.HIGHEST_PROTOCOL)
        pickler.dispatch_table = {
            **dict.fromkeys(SHARED, self._pickle_by_reference),
            **dict.fromkeys(TUPLE_GETTERS, _as_tuple),
            EventSeen: lambda seen: (EventSeen, (seen.event,)),
        }
        with gc_suspended():
            pickler.dump(value)
        self._data = zlib.compress(file.getbuffer(), 1)
        self.size = len(self._data) + POINTER_BYTES * len(self._shared)

    def _pickle_by_reference(self, value: object) -> Any:
        self._shared.append(value)
        return _Shared, (len(self._shared) - 1,)

    def unpack(self) -> T:
        unpickler = _Unpickler(io.BytesIO(zlib.decompress(self._data)))
        unpickler.shared = self._shared
        with gc_suspended():
            return cast(T, unpickler.load())


@contextlib.contextmanager
def gc_suspended() -> Iterator[None]:
    """Suspend garbage collection. Scanning thousands of new, live objects takes as long as creating them."""
    was_enabled = gc.isenabled()
    gc.disable()
    try:
        yield
    finally:
        if was_enabled:
            gc.enable()


def _as_tuple(value: Any) -> Any:
    return type(value), TUPLE_GETTERS[type(value)](value)


class _Unpickler(pickle.Unpickler):
    shared: list[object]

    def find_class(self, module: str, name: str) -> Any:
        cls = super().find_class(module, name)
        return self.shared.__getitem__ if cls is _Shared else cls
