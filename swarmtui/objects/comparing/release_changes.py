"""Names a release by what it changes, as in `image: shop:1 → shop:2` or `variable DEBUG changed`.

The words get into events and recordings. So they quote only the image and the command line, which an observer may see
too, and never the value of a variable.
"""

import shlex
from collections.abc import Sequence
from typing import Any

from swarmtui.objects.comparing.spec_changes import Leaf, setting_changes, setting_name
from swarmtui.objects.records import Service
from swarmtui.objects.specs import TaskSpec

CHANGES_NAMED_MAX = 3
VALUE_LENGTH_MAX = 30  # characters
ELLIPSIS = "…"
QUOTED = ("image", "args", "command")  # in the order in which they are named, before all others
KEYED_NAMES = {"env": "variable", "secrets": "secret", "configs": "config", "labels": "label"}


def release_changes(before: Service, after: Service) -> list[str]:
    """Return what a change of a service changes for its tasks. A scale or a restart changes nothing."""
    old = before.spec.task_template
    new = after.spec.task_template
    if old == new:
        return []
    image = new.container_spec.image
    is_rebuilt = bool(before.image_id and after.image_id) and before.image_id != after.image_id
    if is_rebuilt and image == old.container_spec.image:
        return _limited([_new_contents(image), *_describe_all(old, new)])
    return task_changes(old, new)


def task_changes(before: TaskSpec, after: TaskSpec) -> list[str]:
    """Return the first few differences between two specs, and a count of the others."""
    return _limited(_describe_all(before, after))


def _limited(changes: list[str]) -> list[str]:
    if len(changes) <= CHANGES_NAMED_MAX:
        return changes
    named = changes[: CHANGES_NAMED_MAX - 1]
    return [*named, f"and {len(changes) - len(named)} more"]


def _describe_all(before: TaskSpec, after: TaskSpec) -> list[str]:
    changes = sorted(setting_changes(before, after), key=lambda change: _rank(change[0]))
    return list(dict.fromkeys(_describe(*change) for change in changes))


def _rank(path: Leaf) -> int:
    return QUOTED.index(path[0]) if path[0] in QUOTED else len(QUOTED)


def _describe(path: Leaf, old: Any, new: Any) -> str:
    field = path[0]
    if field in KEYED_NAMES:
        verb = "changed"
        if old is None:
            verb = "added"
        elif new is None:
            verb = "removed"
        return f"{KEYED_NAMES[field]} {_shortened(path[1])} {verb}"
    name = setting_name(field)
    if field == "image":
        return _describe_image(old, new)
    if field in QUOTED:
        return _with_values(name, *_differing_words(old, new))
    return f"{name} changed"


def _describe_image(old: str, new: str) -> str:
    old_name = old.partition("@")[0]
    new_name = new.partition("@")[0]
    if old_name == new_name:
        return _new_contents(new_name)
    old_repository, _, old_short = old_name.rpartition("/")
    new_repository, _, new_short = new_name.rpartition("/")
    if old_repository == new_repository:
        return _with_values("image", old_short, new_short)
    return _with_values("image", old_name, new_name)


def _new_contents(image: str) -> str:
    return f"image {_shortened(image.rpartition('/')[2])} has new contents"


def _differing_words(old: Sequence[str], new: Sequence[str]) -> tuple[str, str]:
    """Return two command lines. If either is long, leave out the beginning that they share, but for its last word."""
    old_text = shlex.join(old)
    new_text = shlex.join(new)
    if max(len(old_text), len(new_text)) <= VALUE_LENGTH_MAX:
        return old_text, new_text
    old_words = old_text.split()
    new_words = new_text.split()
    shared_count = 0
    for old_word, new_word in zip(old_words, new_words, strict=False):
        if old_word != new_word:
            break
        shared_count += 1
    if shared_count <= 1:
        return old_text, new_text
    start = shared_count - 1
    return " ".join([ELLIPSIS, *old_words[start:]]), " ".join([ELLIPSIS, *new_words[start:]])


def _with_values(name: str, old: str, new: str) -> str:
    """Quote both values, unless they would look the same."""
    old = _shortened(old) or "none"
    new = _shortened(new) or "none"
    return f"{name} changed" if old == new else f"{name}: {old} → {new}"


def _shortened(text: str) -> str:
    line = " ".join(text.split())
    return line if len(line) <= VALUE_LENGTH_MAX else line[: VALUE_LENGTH_MAX - 1] + ELLIPSIS
