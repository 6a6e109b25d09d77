"""Which of the host's notes are shown, and in which words."""

import attrs
import pytest

from swarmtui.health.notes import find_notes
from swarmtui.wire.host_calls import HostReport, PortNote, PublishedPort, SilentPort, WrongConnection


def texts(*notes, published=(), silent=(), wrong=(), now=40):
    host = HostReport("shop", "id", 1, (), (), {}, published, "", silent_ports=silent, port_notes=notes)
    host = attrs.evolve(host, wrong_connections=wrong)
    return [note.text for note in find_notes(host, now)]


@pytest.mark.parametrize(
    ("fields", "now", "fact"),
    [
        ({}, 40, "closed 40 s ago"),
        ({}, 200, "closed 3 min ago"),
        ({}, 8000, "closed 2 h ago"),
        ({"connections": 1}, 40, "closed 40 s ago; 1 connection is still open"),
        ({"unreachable_address": "127.0.0.1"}, 40, "listens only on 127.0.0.1"),
        ({"unreachable_address": "::"}, 40, "listens only on IPv6"),
    ],
)
def test_a_note_states_its_fact(fields, now, fact):
    assert texts(PortNote("api", 80, 0, **fields), now=now) == [f"api: port 80 {fact}"]


def test_replicas_share_a_note_and_the_newest_comes_first():
    replicas = [PortNote("api", 80, since, connections=1) for since in (0, 2)]
    assert texts(*replicas, PortNote("ui", 80, 30)) == [
        "ui: port 80 closed 10 s ago",
        "api: port 80 closed 38 s ago; 2 connections are still open",
    ]


def test_only_the_port_that_the_problem_names_has_no_note():
    notes = [PortNote("api", port, 0) for port in (80, 81)]
    silent = (SilentPort("api", "api.1", 80),)
    assert texts(*notes, silent=silent) == ["api: port 81 closed 40 s ago"]
    refusing = (PublishedPort(8081, "api", listening=True, trouble="closed", refusing_port=81),)
    assert texts(*notes, silent=silent, published=refusing) == ["api: port 80 closed 40 s ago"]


@pytest.mark.parametrize(
    ("fields", "advice"),
    [
        ({"new_port": 14231}, "db has moved to port 14231, so have the program read localhost:5432 from a variable"),
        ({}, "free that port, or give this project its own ports with: swarmtui down && swarmtui up --free-ports"),
        ({"can_move": False}, "free that port, or give db another one"),
    ],
)
def test_a_wrong_connection_names_the_task_the_holder_and_the_service_that_was_meant(fields, advice):
    (text,) = texts(wrong=(WrongConnection("web", "web.1", 5432, "db", "the cluster in /shop", 0, **fields),))
    fact = "web: wrong server on port 5432: web.1 has connected to the cluster in /shop, and not to this project's db"
    assert text.startswith(f"{fact}; {advice}")


def test_replicas_share_the_note_on_a_wrong_connection():
    replicas = tuple(WrongConnection("web", f"web.{slot}", 5432, "db", "postgres", since=slot) for slot in (3, 1, 2))
    newer, wrong, older = texts(PortNote("api", 80, 0), PortNote("ui", 80, 9), wrong=replicas)
    assert (newer[:3], older[:4]) == ("ui:", "api:")
    assert "web.1 and 2 more have connected to postgres" in wrong
