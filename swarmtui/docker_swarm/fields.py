"""Reads Engine JSON the way Go does: names match in any case, and a missing or null field has its default."""

import enum
from datetime import datetime
from typing import Any

_TYPE_NAMES = {
    str: "a string",
    int: "an integer",
    float: "a number",
    bool: "a boolean",
    list: "an array",
    dict: "an object",
}


class JsonFields:
    """One JSON object; `fields["Name"]` is an object inside it.

    An invalid value counts as missing, so that a newer engine cannot break the display. With `strict` it raises
    ValueError instead, and `path`, the place of this object in the whole JSON, is used in the message.
    """

    def __init__(self, value: Any, strict: bool = False, path: str = "") -> None:
        self._strict = strict
        self._path = path
        self.json: dict[str, Any] = self._value_or_default("", value, {})
        self._values = {name.lower(): item for name, item in self.json.items()}

    def __contains__(self, name: str) -> bool:
        return self.raw_value(name) is not None

    def __getitem__(self, name: str) -> JsonFields:
        return JsonFields(self.raw_value(name), self._strict, f"{self._path}{name}.")

    def raw_value(self, name: str) -> Any:
        return self._values.get(name.lower())

    def get[T](self, name: str, default: T) -> T:
        """Return the field if it has the type of `default`, or else `default`."""
        return self._value_or_default(name, self.raw_value(name), default)

    def text(self, name: str) -> str:
        return self.get(name, "")

    def text_list(self, name: str) -> tuple[str, ...]:
        return tuple(self._value_or_default(name, item, "") for item in self.get(name, list[Any]()))

    def mapping(self, name: str) -> dict[str, str]:
        return {key: self._value_or_default(f"{name}.{key}", item, "") for key, item in self[name].json.items()}

    def object_list(self, name: str) -> list[JsonFields]:
        return [JsonFields(item, self._strict, f"{self._path}{name}.") for item in self.get(name, list[Any]())]

    def choice[E: enum.StrEnum](self, name: str, default: E) -> E:
        """Return the field as a member of the enum that `default` belongs to, or `default` if it is missing."""
        word = self.text(name).lower()
        try:
            return type(default)(word or default)
        except ValueError:
            self._reject(name, "one of " + ", ".join(filter(None, type(default))))
            return default

    def time(self, name: str) -> float:
        return parse_time(self.text(name))

    def _value_or_default[T](self, name: str, value: Any, default: T) -> T:
        result: T = value
        if type(value) is type(default) or (type(value), type(default)) == (int, float):
            return result
        if value is not None:
            self._reject(name, _TYPE_NAMES[type(default)])
        return default

    def _reject(self, name: str, expected: str) -> None:
        if self._strict:
            raise ValueError(f"invalid {(self._path + name).rstrip('.') or 'spec'}: expected {expected}")


def parse_time(text: str) -> float:
    """Convert RFC 3339 to seconds since the epoch. Go's zero time and invalid text give 0."""
    try:
        return max(0.0, datetime.fromisoformat(text).timestamp())
    except ValueError, OverflowError:
        return 0.0
