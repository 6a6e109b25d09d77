"""Generates stored objects for property tests."""

from typing import Any

import attrs
from hypothesis import strategies as st

from swarmtui.objects.specs import ContainerSpec, Mount, Placement, TaskSpec

_ENGINE_OPTIONS = st.fixed_dictionaries(
    {},
    optional={
        "Domainname": st.from_type(str),
        "HostConfig.Init": st.booleans(),
        "HostConfig.Ulimits": st.lists(st.fixed_dictionaries({"Soft": st.integers(-1, 2**63 - 1)}), max_size=2),
    },
)


_OTHER_FIELDS = st.dictionaries(st.from_type(str), _ENGINE_OPTIONS, max_size=2)


def _with_json_fields(cls: type, **json_fields: st.SearchStrategy[Any]) -> st.SearchStrategy[Any]:
    """Hypothesis cannot infer the values of fields that hold any JSON."""
    inferred = dict.fromkeys(attrs.fields_dict(cls), ...)
    return st.builds(cls, **{**inferred, **json_fields})


def stored(cls: Any) -> st.SearchStrategy[Any]:
    """Return `st.from_type(cls)`. Importing this function registers the strategies that specs need."""
    return st.from_type(cls)


for _spec in (ContainerSpec, Mount):
    st.register_type_strategy(_spec, lambda cls: _with_json_fields(cls, engine_options=_ENGINE_OPTIONS))
for _spec in (Placement, TaskSpec):
    st.register_type_strategy(_spec, lambda cls: _with_json_fields(cls, other_fields=_OTHER_FIELDS))
