"""Every message names the holder of a port in the same words."""

import os
import pwd
import socket
from pathlib import Path

import pytest

from swarmtui.inspection import port_lookup
from swarmtui.inspection.port_holder import UNKNOWN_HOLDER, PortHolder
from swarmtui.platforms import IS_LINUX

SHOP = Path("/shop/.swarmtui")
SERVER = PortHolder(7, "postgres", "/data")
TASK = PortHolder(7, "flask", "/shop", cluster=SHOP)
HOST = PortHolder(7, "python", "/shop", cluster=SHOP, is_host=True)


@pytest.mark.parametrize(
    ("holder", "options", "text"),
    [
        (SERVER, {}, "postgres, process 7, in /data"),
        (SERVER, {"is_brief": True}, "postgres (pid 7)"),
        (TASK, {}, "the cluster in /shop"),
        (TASK, {"own_cluster": Path("/blog/.swarmtui")}, "the cluster in /shop"),
        (TASK, {"own_cluster": SHOP}, "flask, process 7, in /shop"),
        (HOST, {"own_cluster": SHOP}, "the cluster in /shop"),
        (PortHolder(user="postgres"), {}, "a program of the user postgres"),
        (UNKNOWN_HOLDER, {}, "another program"),
    ],
)
def test_a_holder_is_described_by_what_is_known_of_it(holder, options, text):
    assert holder.describe(**options) == text


@pytest.mark.skipif(not IS_LINUX, reason="only Linux lists the sockets of other users")
def test_a_holder_whose_process_is_hidden_is_named_by_its_user(monkeypatch):
    monkeypatch.setattr(port_lookup, "find_listener", lambda *_: None)
    with socket.create_server(("127.0.0.1", 0)) as server:
        port = server.getsockname()[1]
        assert port_lookup.find_port_holder(port) == PortHolder(user=pwd.getpwuid(os.getuid()).pw_name)
        assert port_lookup.find_port_holder(port, "127.0.0.2") == UNKNOWN_HOLDER
