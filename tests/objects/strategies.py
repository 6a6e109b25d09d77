"""Generates stored objects for property tests."""

from __future__ import annotations

from typing import Any

import attrs
from hypothesis import strategies as st

from swarmtui.objects.specs import ContainerSpec, Mount

_ENGINE_OPTIONS = st.fixed_dictionaries(
    {},
    optional={
        "Domainname": st.from_type(str),
        "HostConfig.Init": st.booleans(),
        "HostConfig.Ulimits": st.lists(st.fixed_dictionaries({"Soft": st.integers(-1, 2**63 - 1)}), max_size=2),
    },
)


def _with_engine_options(cls: type) -> st.SearchStrategy[Any]:
    """Hypothesis cannot infer the values of `engine_options`, which are any JSON."""
    inferred = dict.fromkeys(attrs.fields_dict(cls), ...)
    return st.builds(cls, **{**inferred, "engine_options": _ENGINE_OPTIONS})


def stored(cls: Any) -> st.SearchStrategy[Any]:
    """Return `st.from_type(cls)`. Importing this function registers the strategies that container specs need."""
    return st.from_type(cls)


st.register_type_strategy(ContainerSpec, _with_engine_options)
st.register_type_strategy(Mount, _with_engine_options)
