"""The replies of a temporary cluster's owner, which a running program of an earlier release must still understand."""

import json

import pytest

from swarmtui.client.start_protocol import OwnerFailed, Started, StartReply, StartWarning, decode_reply, encode_reply

EMPTY_LINE = {
    "directory": "",
    "error": "",
    "warning": None,
    "fixed_ports": [],
    "replaced_ports": [],
    "notes": [],
    "cautions": [],
}


@pytest.mark.parametrize(
    ("reply", "fields"),
    [
        (OwnerFailed("web failed\nexit 1"), {"error": "web failed\nexit 1"}),
        (Started(directory="/shop", fixed_ports=(80,)), {"directory": "/shop", "fixed_ports": [80]}),
        (
            StartWarning("in use", 80, (80,)),
            {"warning": {"text": "in use", "port": 80, "served_ports": [80], "is_allowed_use": False}},
        ),
    ],
)
def test_a_reply_is_one_line_in_the_released_format(reply: StartReply, fields: dict):
    (line,) = encode_reply(reply).splitlines()
    assert json.loads(line) == EMPTY_LINE | fields
    assert decode_reply(line) == reply
