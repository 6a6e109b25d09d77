"""Sends a request to several managers and uses the first acceptable response.

The request first goes only to the most promising manager. If no acceptable response arrives soon, it goes to all others
concurrently. A manager that is still sending data, or that answers a status request, is *busy* and worth waiting for.
Any other is *silent*, and is waited for only as long as no manager has responded.
"""

from collections.abc import Awaitable, Callable

import attrs
import trio

from swarmtui.client.errors import Refused
from swarmtui.client.routing.connections import NodeConnections
from swarmtui.util.exception_groups import open_unwrapping_nursery

QUIET_S = 0.25  # the other managers are tried after the first has been quiet for this long
SILENT_S = 0.3  # a manager that does not answer a status request in this time is treated as paused


async def wait_until_unresponsive(connections: NodeConnections, node: str) -> None:
    """Wait until the node has sent nothing for a moment and then also fails to answer a status request."""
    while True:
        await _wait_until_quiet(connections, node)
        if await connections.report(node, SILENT_S) is None:
            return


async def _wait_until_quiet(connections: NodeConnections, node: str) -> None:
    """Wait until the node has sent nothing for QUIET_S. Queued data is read first, in case this process stalled."""
    quiet_at = trio.current_time() + QUIET_S
    while trio.current_time() < quiet_at:
        await trio.sleep_until(quiet_at)
        await trio.lowlevel.checkpoint()
        quiet_at = max(quiet_at, connections.heard_at(node) + QUIET_S)


@attrs.define(eq=False)
class HedgedRequest[T]:
    """One request to the managers.

    `ask` sends it to the named manager and returns the response or None. `is_enough` says whether a response is
    acceptable. `first` overrides the choice of the first manager.
    """

    connections: NodeConnections
    ask: Callable[[str], Awaitable[T | None]]
    is_enough: Callable[[T], bool]
    first: str = ""
    _manager_names: list[str] = attrs.field(factory=list, init=False)
    _answers: dict[str, T | None] = attrs.field(factory=dict, init=False)
    _late_manager: str = attrs.field(default="", init=False)  # the first manager, if it exceeded QUIET_S
    _silent_managers: set[str] = attrs.field(factory=set, init=False)
    _refusal: Refused | None = attrs.field(default=None, init=False)
    _scope: trio.CancelScope = attrs.field(factory=trio.CancelScope, init=False)
    _is_hedged: bool = attrs.field(default=False, init=False)

    async def get_responses(self) -> list[T]:
        """Send the request and return all responses received up to the first acceptable one. Raises Refused."""
        names = [manager.name for manager in self.connections.managers()]
        self._manager_names = sorted(names, key=lambda name: name != self.first) if self.first else names
        async with open_unwrapping_nursery() as nursery:
            self._scope = nursery.cancel_scope
            if self._manager_names:
                first = self._manager_names[0]
                nursery.start_soon(self._hedge_when_quiet, first, nursery)
                await self._ask_one(first)
                if not self._scope.cancel_called:
                    self._ask_all_others(nursery)
        if self._refusal is not None:
            raise self._refusal
        responses = [answer for answer in self._answers.values() if answer is not None]
        self._mark_suspects(any(map(self.is_enough, responses)))
        if self._is_hedged:
            self._remember_relay()
        return responses

    def _ask_all_others(self, nursery: trio.Nursery) -> None:
        if self._is_hedged:
            return
        self._is_hedged = True
        for name in self._manager_names[1:]:
            nursery.start_soon(self._ask_one, name)
        for name in self._manager_names:
            nursery.start_soon(self._watch_for_silence, name)

    async def _ask_one(self, name: str) -> None:
        try:
            self._answers[name] = await self.ask(name)
        except Refused as error:
            self._refusal = error
            self._scope.cancel()
            return
        self._finish_if_done()

    def _finish_if_done(self) -> None:
        """End the request if a response is acceptable, or if no manager is left that is worth waiting for."""
        answers = [answer for answer in self._answers.values() if answer is not None]
        unanswered = set(self._manager_names) - self._answers.keys()
        only_silent_remain = bool(answers) and unanswered <= self._silent_managers
        if any(map(self.is_enough, answers)) or not unanswered or only_silent_remain:
            self._scope.cancel()

    async def _hedge_when_quiet(self, name: str, nursery: trio.Nursery) -> None:
        """Ask the others once the first one, `name`, has been quiet for a while, or at once if it is a suspect."""
        if name not in self.connections.suspects:
            await _wait_until_quiet(self.connections, name)
            self._late_manager = name
        self._ask_all_others(nursery)

    async def _watch_for_silence(self, name: str) -> None:
        """Mark the manager as silent if it stops responding before it has answered."""
        await wait_until_unresponsive(self.connections, name)
        if name not in self._answers:
            self._silent_managers.add(name)
            self._finish_if_done()

    def _remember_relay(self) -> None:
        """Have the next request try the manager that gave an acceptable answer before the others.

        Otherwise it would try them in the usual order, in which the next manager may have failed as well.
        """
        for name, answer in self._answers.items():
            if answer is not None and self.is_enough(answer):
                self.connections.relay = name
                return

    def _mark_suspects(self, was_enough: bool) -> None:
        """Mark the managers that gave no usable answer as suspects, so that the next request tries another first.

        `was_enough` says whether any manager gave an acceptable answer. If none did, a late or unacceptable answer is
        no sign of a fault in that manager, so only the silent ones are marked.
        """
        for name in self._manager_names:
            answer = self._answers.get(name)
            lags = answer is not None and not self.is_enough(answer)
            was_overtaken = name == self._late_manager and answer is None
            if name in self._silent_managers or (was_enough and (lags or was_overtaken)):
                self.connections.suspect(name)
