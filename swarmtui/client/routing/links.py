"""A connection to one node or the host, opened on first use and reopened when lost.

A dial continues after its caller has timed out. On a busy machine a handshake can take longer than one call's timeout,
and if each call started a new one, none would ever finish.
"""

import math
from collections.abc import Callable

import trio
from msgspec import Struct, field

from swarmtui.client.errors import ClientError, NotReached, Refused, Unknown
from swarmtui.wire.calls import Answer, Call
from swarmtui.wire.certificates import Credentials
from swarmtui.wire.dial import DialFailed, DialRefused, TooManyConnections, dial
from swarmtui.wire.host_calls import GetHost
from swarmtui.wire.key_calls import Attest, GetKeys
from swarmtui.wire.node_calls import GetKey, GetStatus, ListRecords, LogRange
from swarmtui.wire.rpc import Broken, Caller, CallRefused, NotSent

CONNECT_WAIT_S = 2.0  # how long a call waits for a connection
DIAL_TIMEOUT_S = 30.0  # long, because a node may have a thousand handshakes queued

READS: tuple[type, ...] = (GetStatus, ListRecords, GetKey, GetKeys, Attest, LogRange, GetHost)
"""The calls that change nothing and are therefore safe to retry."""


class _PendingDial(Struct, eq=False):
    """A dial in progress. `error` is set if it failed."""

    done: trio.Event = field(default_factory=trio.Event)
    error: ClientError | None = None


class Link:
    """The connection to one node. Any number of tasks may use it concurrently."""

    def __init__(
        self, name: str, node_id: str, address: Callable[[], str], credentials: Credentials, nursery: trio.Nursery
    ) -> None:
        self.name = name
        self._node_id = node_id
        self._address = address
        self._credentials = credentials
        self._nursery = nursery
        self._caller: Caller | None = None
        self._dialling: _PendingDial | None = None
        self.overload_message = ""
        """The node's message if it refused the last dial for having too many connections."""
        self.is_refused = False
        """Whether the last dial failed because nothing was listening at the address."""

    @property
    def connected(self) -> bool:
        return self._caller is not None and self._caller.connection.ended is None

    @property
    def is_dialling(self) -> bool:
        return self._dialling is not None

    @property
    def open_caller(self) -> Caller | None:
        caller = self._caller
        return caller if caller is not None and caller.connection.ended is None else None

    @property
    def heard_at(self) -> float:
        """When data last arrived from the node, on trio's clock (-inf if not connected)."""
        caller = self._caller
        return caller.connection.heard_at if caller is not None else -math.inf

    async def caller(self, timeout_s: float = CONNECT_WAIT_S) -> Caller:
        """Return the connection's caller, dialling first if necessary. Raises NotReached."""
        timeout_s = max(0.0, timeout_s)
        with trio.move_on_after(timeout_s):
            while (caller := self.open_caller) is None:
                await self._wait_for_dial()
            return caller
        raise NotReached(self.name, f"connection timed out after {round(timeout_s, 2):g} s")

    async def _wait_for_dial(self) -> None:
        """Wait for the dial in progress, or start one and raise its error, if any.

        The failure of an earlier dial may be out of date, so it is not raised; the caller dials again.
        """
        if self._dialling is not None:
            await self._dialling.done.wait()
            return
        dialling = _PendingDial()
        self._nursery.start_soon(self._dial_and_receive, dialling)  # raises if the client is closed
        self._dialling = dialling
        await dialling.done.wait()
        if dialling.error is not None:
            raise dialling.error

    async def ask(self, call: Call, timeout_s: float) -> Answer:
        """Send one call and return its answer. Raises NotReached, Refused, Unknown.

        If the connection breaks, a read is retried once on a new one. Any other call that was already sent raises
        Unknown.
        """
        deadline = trio.current_time() + timeout_s
        may_repeat = isinstance(call, READS)
        while True:
            caller = await self.caller(min(CONNECT_WAIT_S, deadline - trio.current_time()))
            try:
                return await caller.call(call, deadline - trio.current_time())
            except CallRefused as error:
                raise Refused(error.rule, error.reason) from None
            except (NotSent, Broken) as error:
                if isinstance(error, Broken) and not isinstance(call, READS):
                    raise Unknown(f"sent to {self.name}, but {error}; see swarmtui status") from None
                if caller.connection.ended is None or not may_repeat:
                    raise NotReached(self.name, str(error)) from None
                may_repeat = False

    @trio.lowlevel.enable_ki_protection
    async def _dial_and_receive(self, dialling: _PendingDial) -> None:
        """Dial the node, then receive its answers until the connection closes."""
        try:
            connection = await dial(self._address(), self._credentials, self._node_id, timeout_s=DIAL_TIMEOUT_S)
        except DialRefused:
            self.is_refused = True
            dialling.error = NotReached(self.name, "it is not running", refused=True)
        except TooManyConnections as error:
            self.overload_message = str(error)
            dialling.error = NotReached(self.name, self.overload_message)
        except (DialFailed, ValueError) as error:
            dialling.error = NotReached(self.name, str(error))
        except ClientError as error:
            dialling.error = error
        except trio.Cancelled:  # without an error, a shielded caller would dial again and again
            dialling.error = NotReached(self.name, "the client is closing")
            raise
        else:
            self.overload_message = ""
            self.is_refused = False
            async with connection:
                self._caller = caller = Caller(connection)
                self._finish_dial(dialling)
                await caller.run()
        finally:
            self._finish_dial(dialling)

    def _finish_dial(self, dialling: _PendingDial) -> None:
        if self._dialling is dialling:
            self._dialling = None
        dialling.done.set()
