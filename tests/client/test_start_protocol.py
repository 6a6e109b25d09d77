"""The replies of a temporary cluster's owner."""

import pytest

from swarmtui.client.start_protocol import OwnerFailed, Started, StartReply, StartWarning, decode_reply, encode_reply


@pytest.mark.parametrize(
    "reply",
    [
        OwnerFailed("web failed\nexit 1"),
        Started(directory="/shop", fixed_ports=(80,)),
        StartWarning("in use", 80, (80,)),
    ],
)
def test_a_reply_is_one_line(reply: StartReply):
    (line,) = encode_reply(reply).splitlines()
    assert decode_reply(line) == reply
