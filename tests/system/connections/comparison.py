"""Plays the same conversations directly and through swarmtui, and compares what the callers and the servers saw."""

from collections import Counter
from collections.abc import Sequence
from concurrent.futures import ThreadPoolExecutor, wait

from tests.system.cluster.real_cluster import RealCluster
from tests.system.connections.conversations import NOBODY, Conversation
from tests.system.connections.servers import Server, Servers

OBSERVE_INTERVAL_S = 3.0


def find_differences(real: RealCluster, servers: Servers, conversations: Sequence[Conversation]) -> list[str]:
    """Start new tasks, call them while `up`, `status` and `wait_healthy` run, and describe each difference."""
    conversations = [*filter(servers.is_repeatable, conversations), NOBODY]
    everyone = [servers.direct, *servers.services]
    for server in everyone:
        server.clear()
    real.run("up", "-d", "--force-recreate")
    with ThreadPoolExecutor() as pool:
        calls = {server: pool.submit(_call, server, conversations) for server in everyone}
        _observe(real)
        while wait(calls.values(), OBSERVE_INTERVAL_S).not_done:
            _observe(real)
    _observe(real)

    def describe(server: Server, conversation: Conversation) -> str:
        callers = calls[server].result()[conversation.name]
        return f"callers saw {_count(callers)}; the server saw {_count(server.outcomes(conversation))}"

    differences = []
    for conversation in conversations:
        expected = describe(servers.direct, conversation)
        for server in servers.services:
            actual = describe(server, conversation)
            if actual != expected:
                differences.append(f"{conversation}\n  direct: {expected}\n  {server.name}: {actual}")
    return differences


def _call(server: Server, conversations: Sequence[Conversation]) -> dict[str, list[str]]:
    return {conversation.name: server.call(conversation) for conversation in conversations}


def _observe(real: RealCluster) -> None:
    real.run("up", "-d")
    real.run("status", expect=None)  # it may report the callers of a busy server
    real.ask(lambda cluster: cluster.services.wait_healthy())


def _count(outcomes: list[str]) -> str:
    return " and ".join(f"{count} × {outcome}" for outcome, count in sorted(Counter(outcomes).items())) or "nothing"
