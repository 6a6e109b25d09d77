"""Events across a change of manager, and logs for a client that reads slowly."""

import struct

import trio

from swarmtui.commands.docker_api import logs
from swarmtui.commands.docker_api.events import ChangeTracker
from swarmtui.commands.framework.output import Document
from swarmtui.docker_swarm.api_messages import HttpRequest
from swarmtui.objects.records import Config
from swarmtui.wire.node_calls import RecordsChanged


def test_a_change_of_manager_repeats_and_invents_no_event():
    a, b, c = (Config(id=name, name=name) for name in "abc")
    tracker = ChangeTracker()

    def events(index, reset, *records, more=False):
        return [(one.action, one.name) for one in tracker.changes(RecordsChanged(index, reset, records, more=more), 9)]

    assert events(5, True, a, b) == [("create", "a"), ("create", "b")]
    assert events(4, True, a) == events(5, False, b) == []
    assert events(7, True, c, more=True) == []
    assert events(7, False, a) == [("create", "c"), ("remove", "b")]


async def test_logs_that_nobody_reads_end_with_an_error(monkeypatch):
    monkeypatch.setattr(logs, "UNSENT_BYTES_MAX", 20)
    lines = logs._LogBuffer(None, HttpRequest("GET", "/", {"stdout": "1"}), "service", is_terminal=False)
    with lines.reading:
        for _ in range(10):
            lines.show(Document({"task_id": "task"}, "line"))
            await trio.lowlevel.checkpoint()
    lines.finish()
    send, receive = trio.open_memory_channel(1)
    await lines.send_all(send.send)
    assert receive.receive_nowait().startswith((struct.pack(">BxxxI", 1, 5) + b"line\n") * 2 + b"\x03")
