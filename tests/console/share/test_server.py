"""The server of `--share`, over real sockets on loopback."""

import socket
from contextlib import ExitStack, suppress
from urllib.parse import urlsplit

import pytest
from rich.segment import Segment

from swarmtui.commands.framework.errors import CommandFailed
from swarmtui.commands.framework.options.share import ShareAddress, parse_share_address
from swarmtui.console.share import server
from swarmtui.console.share.frames import encode_screen
from swarmtui.console.share.session import serve_viewers
from tests.console.share.viewer import changes_until, request
from tests.support.waiting import wait_for
from tests.system.cluster.real_cluster import PATIENCE_S


@pytest.fixture
def share():
    with serve_viewers(ShareAddress()) as running:
        yield running


def frame(*rows: str):
    return encode_screen(80, [[Segment(row)] for row in rows])


def status(url: str, method: str = "GET", **headers: str) -> int:
    with request(url, method, **headers) as response:
        return response.status


def test_only_get_with_the_right_path_and_host_is_answered(share):
    root = share.url.rpartition("/")[0]
    assert root.startswith("http://127.0.0.1:")
    assert {status(url) for url in (f"{root}/", f"{root}/events", share.url[:-1], f"{share.url}/x")} == {404}
    for url in (share.url, f"{share.url}/", f"{share.url}/events"):
        assert status(url) == status(url, Host="localhost:9000") == 200
        assert status(url, Host="other.example") == status(url, Host="127.0.0.1.example") == 421
        assert status(url, "POST") == status(url, "HEAD") == status(url, "CONNECT") == 405


def test_a_late_viewer_gets_the_whole_screen_and_then_only_changed_rows(share):
    share.publish(frame("one", "two"))
    with request(f"{share.url}/events") as stream:
        assert [y for y, _ in changes_until(stream, "two")[-1]["rows"]] == [0, 1]
        share.publish(frame("one", "three"))
        assert [y for y, _ in changes_until(stream, "three")[-1]["rows"]] == [1]


def test_a_viewer_that_does_not_read_delays_nobody_and_skips_frames(share):
    with request(f"{share.url}/events") as stalled, request(f"{share.url}/events") as reading:
        for number in range(100):
            share.publish(frame(f"frame {number} ".ljust(20_000, "x")))
            changes_until(reading, f"frame {number} ")
        assert len(changes_until(stalled, "frame 99 ")) < 50


def test_a_viewer_beyond_the_limit_is_refused_until_another_leaves(share):
    url = f"{share.url}/events"
    with ExitStack() as stack:
        streams = [stack.enter_context(request(url)) for _ in range(server.VIEWERS_MAX)]
        assert (share.viewer_count, status(url)) == (100, 503)
        streams[0].close()
        wait_for(lambda: status(url) == 200, "a free place")


@pytest.mark.parametrize("sent", [b"", b"\x16\x03\x01", b"GET /" + b"x" * 20_000], ids=["idle", "tls", "long"])
def test_a_connection_without_a_valid_request_is_closed(share, monkeypatch, sent):
    address = ("127.0.0.1", urlsplit(share.url).port)
    with monkeypatch.context() as patch:
        patch.setattr(server, "REQUEST_TIMEOUT_S", 0.1)
        with socket.create_connection(address, PATIENCE_S) as peer, suppress(ConnectionError):
            peer.sendall(sent)
            assert peer.recv(100) == b""
    assert status(share.url) == 200


def test_stopping_does_not_wait_for_viewers_and_the_next_url_differs():
    with ExitStack() as stack:
        with serve_viewers(ShareAddress()) as first:
            first.publish(frame("x" * 1_000_000))
            stack.enter_context(request(f"{first.url}/events"))
        with serve_viewers(ShareAddress(port=urlsplit(first.url).port)) as second:
            assert (status(first.url), status(second.url)) == (404, 200)


def test_a_port_in_use_is_reported(share):
    port = urlsplit(share.url).port
    message = f"^cannot share on 127.0.0.1:{port}: address already in use$"
    with pytest.raises(CommandFailed, match=message), serve_viewers(ShareAddress(port=port)):
        pass


def test_share_addresses_are_parsed_and_validated():
    assert parse_share_address("0.0.0.0") == ShareAddress("0.0.0.0", 0)
    assert parse_share_address("Laptop.local:8000") == ShareAddress("laptop.local", 8000)
    assert parse_share_address("[::1]:80") == ShareAddress("::1", 80)
    for text in ("", "8000", ":8000", "::1", "host:70000", "http://host"):
        with pytest.raises(ValueError, match="expected HOST or HOST:PORT"):
            parse_share_address(text)


def test_an_address_with_a_typo_says_so_without_giving_the_right_one_away(share):
    with request(f"{share.url[:-1]}0", "GET") as response:
        text = response.read().decode()
    assert "typo" in text
    assert "never 0 or 1" in text
    assert share.url[-16:-1] not in text
