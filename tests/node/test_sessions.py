"""Agent sessions are relayed to the leader, end when it changes, and cannot use a false identity."""

import trio

from swarmtui.manager.leadership import SessionBroken, SessionKey
from swarmtui.node.sessions import SessionRouter
from swarmtui.objects.dispatch import Assignment, Beat, Register, Registered, Relay, ReportReceived, SessionEnded
from swarmtui.objects.records import NodeDescription

HERE, LEADER, WORKER = "here", "leader", "worker"


class RecordedSessions:
    """One manager's Sessions, with a record of everything that it sends."""

    def __init__(self, *, connected: bool = True) -> None:
        self.sent: list[tuple[str, object]] = []
        self.to_agent: list[object] = []
        self.connected = connected
        self.sessions = SessionRouter(HERE, self._send, self.to_agent.append, self._probe)

    def _send(self, peer: str, message: object) -> bool:
        if self.connected:
            self.sent.append((peer, message))
        return self.connected

    async def _probe(self, node_id: str, address: str) -> bool:
        return False


def register(node_id: str, session: str = "s") -> Register:
    return Register(node_id, session, NodeDescription(), "127.0.0.1:1")


def received(port) -> list:
    got = []
    while True:
        try:
            got.append(port.incoming.receive_nowait())
        except trio.WouldBlock:
            return got


async def test_the_leader_passes_its_own_agents_messages_to_the_dispatcher():
    wired = RecordedSessions()
    port = wired.sessions.open_leader_port()
    wired.sessions.on_agent_message(HERE, register(HERE))
    assert received(port) == [(SessionKey(HERE, "s", HERE), register(HERE))]
    port.send(SessionKey(HERE, "s", HERE), Registered("s", 1, 1.0, 3.0))
    assert wired.to_agent == [Registered("s", 1, 1.0, 3.0)]


async def test_a_follower_relays_in_both_directions():
    wired = RecordedSessions()
    wired.sessions.on_leader_changed(LEADER)
    wired.sessions.on_agent_message(WORKER, register(WORKER))
    assert wired.sent == [(LEADER, Relay(WORKER, register(WORKER)))]
    answer = Registered("s", 1, 1.0, 3.0)
    wired.sessions.on_relayed_message(LEADER, Relay(WORKER, answer))
    assert wired.sent[-1] == (WORKER, answer)


async def test_the_leader_answers_through_the_relaying_manager():
    wired = RecordedSessions()
    port = wired.sessions.open_leader_port()
    wired.sessions.on_relayed_message("n2", Relay(WORKER, register(WORKER)))
    ((key, _),) = received(port)
    assert key == SessionKey(WORKER, "s", "n2")
    port.send(key, ReportReceived("s", 1))
    assert wired.sent == [("n2", Relay(WORKER, ReportReceived("s", 1)))]


async def test_a_node_may_register_only_itself():
    wired = RecordedSessions()
    port = wired.sessions.open_leader_port()
    wired.sessions.on_agent_message(WORKER, register(HERE))
    assert received(port) == []
    assert isinstance(wired.sent[0][1], SessionEnded)


async def test_relayed_sessions_end_when_the_leader_changes():
    wired = RecordedSessions()
    wired.sessions.on_leader_changed(LEADER)
    wired.sessions.on_agent_message(HERE, register(HERE))
    wired.sessions.on_leader_changed("another")
    (ended,) = wired.to_agent
    assert isinstance(ended, SessionEnded)
    assert ended.leader_id == "another"


async def test_a_follower_that_loses_its_leader_does_not_say_that_the_leader_changed():
    wired = RecordedSessions()
    wired.sessions.on_leader_changed(LEADER)
    wired.sessions.on_agent_message(HERE, register(HERE))
    wired.sessions.on_leader_changed("")
    assert [ended.reason for ended in wired.to_agent] == ["lost contact with the leader"]


async def test_messages_from_a_deposed_leader_are_dropped():
    wired = RecordedSessions()
    wired.sessions.on_leader_changed(LEADER)
    wired.sessions.on_agent_message(HERE, register(HERE))
    wired.sessions.on_leader_changed("another")
    wired.to_agent.clear()
    wired.sessions.on_relayed_message(LEADER, Relay(HERE, Assignment("s", 1, 1, True, ())))
    assert wired.to_agent == []


async def test_an_agent_cannot_send_dispatcher_messages():
    wired = RecordedSessions()
    wired.sessions.on_leader_changed(LEADER)
    wired.sessions.on_agent_message(WORKER, Assignment("s", 9, 9, True, ()))
    assert wired.sent == []


async def test_all_sessions_end_with_the_leadership():
    wired = RecordedSessions()
    wired.sessions.open_leader_port()
    wired.sessions.on_agent_message(HERE, register(HERE))
    wired.sessions.on_relayed_message("n2", Relay(WORKER, register(WORKER, "w")))
    wired.sessions.close_leader_port()
    assert [type(message) for message in wired.to_agent] == [SessionEnded]
    ((peer, relay),) = wired.sent
    assert peer == "n2"
    assert isinstance(relay.message, SessionEnded)


async def test_a_lost_connection_breaks_the_sessions_that_it_carried_and_no_other():
    wired = RecordedSessions()
    port = wired.sessions.open_leader_port()
    wired.sessions.on_agent_message(WORKER, register(WORKER, "direct"))
    wired.sessions.on_relayed_message("n2", Relay("far", register("far", "relayed")))
    wired.sessions.on_agent_message(HERE, register(HERE, "own"))
    received(port)
    wired.sessions.on_disconnected("n2")
    assert received(port) == [(SessionKey("far", "relayed", "n2"), SessionBroken("connection closed"))]
    wired.sessions.on_disconnected(WORKER)
    assert [key.session for key, _ in received(port)] == ["direct"]


async def test_without_a_leader_the_session_ends_immediately():
    wired = RecordedSessions()
    wired.sessions.on_agent_message(HERE, Beat("s"))
    (ended,) = wired.to_agent
    assert isinstance(ended, SessionEnded)


async def test_a_relay_that_cannot_be_sent_ends_the_session():
    wired = RecordedSessions(connected=False)
    wired.sessions.on_leader_changed(LEADER)
    wired.sessions.on_agent_message(HERE, register(HERE))
    assert isinstance(wired.to_agent[0], SessionEnded)
