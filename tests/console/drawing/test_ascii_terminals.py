"""Which terminals get only ASCII."""

import locale

import pytest

from swarmtui.console.drawing.ink import needs_ascii


@pytest.mark.parametrize(
    ("variables", "encoding", "expected"),
    [
        ({"LANG": "en_US.UTF-8"}, "UTF-8", False),
        ({"LANG": "de_DE.ISO-8859-1"}, "ISO-8859-1", True),
        ({"LANG": "en_US.UTF-8", "TERM": "linux"}, "UTF-8", True),
        ({"LC_ALL": "C"}, "ANSI_X3.4-1968", True),
        ({"LANG": "C", "LC_CTYPE": "C.UTF-8"}, "UTF-8", True),  # Python has added LC_CTYPE
        ({"LANG": "C", "LC_CTYPE": "en_US.UTF-8"}, "UTF-8", False),
        ({"LANG": "C", "LC_ALL": "C.UTF-8"}, "UTF-8", False),
        ({"LC_CTYPE": "C.UTF-8"}, "UTF-8", False),  # no locale at all, as in a container
    ],
)
def test_the_locale_decides_although_python_always_uses_utf_8(monkeypatch, variables, encoding, expected):
    for name in ("LANG", "LC_ALL", "LC_CTYPE", "TERM", "SWARMTUI_ASCII"):
        monkeypatch.delenv(name, raising=False)
    for name, value in variables.items():
        monkeypatch.setenv(name, value)
    monkeypatch.setattr(locale, "getencoding", lambda: encoding)
    assert needs_ascii() is expected
