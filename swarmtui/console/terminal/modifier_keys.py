"""Recognises a modifier that is pressed alone, which is no key press.

Terminals with kitty's keyboard protocol report Shift before the K of Shift+K, and Cmd before a switch of windows.
"""

from textual import events
from textual.message import Message

MODIFIER_KEYS = frozenset(
    {
        "left_shift", "left_control", "left_alt", "left_super", "left_hyper", "left_meta",
        "right_shift", "right_control", "right_alt", "right_super", "right_hyper", "right_meta",
        "iso_level3_shift", "iso_level5_shift", "caps_lock", "num_lock", "scroll_lock",
    }
)  # fmt: skip


def is_modifier_alone(message: Message) -> bool:
    if not isinstance(message, events.Key):
        return False
    last_key = message.key.split("+")[-1]  # other modifiers may be held, as in `shift+caps_lock`
    return last_key in MODIFIER_KEYS
