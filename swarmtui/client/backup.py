"""Saves a cluster's state from any available manager to a backup file (`storage.backup`)."""

import time
from collections.abc import AsyncIterator, Mapping
from pathlib import Path

import attrs
import trio

from swarmtui.client.errors import ClientError, NoLeader, NoQuorum, NotReached, Refused
from swarmtui.client.replicated_state import ReplicatedState
from swarmtui.client.routing.hedged_requests import HedgedRequest
from swarmtui.datadir.layout import Layout
from swarmtui.datadir.secrets_keys import find_keys, lock_for_backup, read_locked_keys
from swarmtui.storage.backup import BackupRefused, BackupWriter, Head, Saved
from swarmtui.storage.secrets_key import Keyring, SecretsKey
from swarmtui.wire.node_calls import NodeReport, StatePiece, StreamState
from swarmtui.wire.rules import NO_QUORUM
lazy from swarmtui.datadir.unsealed_state import put_sealed

REPORT_TIMEOUT_S = 2.0  # for the managers' status reports; a paused manager never answers
PIECE_TIMEOUT_S = 5.0  # between pieces; a paused manager keeps its connection open but sends nothing


@attrs.frozen
class _Keys:
    """The cluster's keys, and the two forms in which a backup may have them (`Head`)."""

    keyring: Keyring
    locked: Mapping[str, bytes]
    plain: bytes


async def save_backup(
    state: ReplicatedState,
    path: Path,
    *,
    node: str = "",
    replace: bool = False,
    stale: bool = False,
    with_secrets: bool = False,
) -> Saved:
    """Save the whole store at a linearizable index to a new file that only its owner can read.

    `node` selects the manager; by default the leader is tried first. With `stale`, no quorum is needed and the most
    up-to-date manager is tried first. Raises NoQuorum, NoLeader, Refused, NotReached.
    """
    keys = _read_keys(Layout(state.connections.directory), with_secrets)
    if node:
        names = [node]
    elif stale:
        names = await _managers_by_progress(state)
    else:
        names = [manager.name for manager in state.connections.managers()]
    failure: ClientError | None = None
    while names:
        if not node and not stale:  # search each time, because the leader may have changed during a failed attempt
            survey = await state.search.ask_all()
            names.sort(key=survey.contact, reverse=True)
        name = names.pop(0)
        try:
            return await _save_from(state, name, path, replace, stale, keys)
        except BackupRefused as error:
            raise Refused("file", str(error)) from None
        except ClientError as error:  # try the next manager
            # Once a manager has reported a missing quorum, keep that error, so that --stale is suggested below.
            if not _is_no_quorum(failure):
                failure = error
    if _is_no_quorum(failure):
        raise await _no_quorum_error(state)
    raise failure or state.connections.unreachable_error(len(state.connections.manifest.managers))


def _read_keys(layout: Layout, with_secrets: bool) -> _Keys:
    """Raises Refused."""
    try:
        keyring = find_keys(layout)
        if not keyring.keys:  # A cluster of an early release may have none.
            keyring = Keyring((SecretsKey(),))
        if with_secrets:
            return _Keys(keyring, read_locked_keys(layout), keyring.encode())
        return _Keys(keyring, lock_for_backup(layout, keyring), b"")
    except OSError as error:
        problem = f"cannot encrypt the backup: {error.filename}: {error.strerror}"
        advice = "" if with_secrets else "; repair that, or put the key into the backup with --with-secrets"
        raise Refused("key", problem + advice) from None


async def _managers_by_progress(state: ReplicatedState) -> list[str]:
    """Return the names of the managers that respond, the most up-to-date first."""

    async def ask(name: str) -> NodeReport | None:
        return await state.connections.report(name, REPORT_TIMEOUT_S)

    # No single report is enough, so this collects the reports of all managers that respond.
    answers = await HedgedRequest(state.connections, ask, lambda _: False).get_responses()
    reports = [report for report in answers if report.raft_role]
    return [report.name for report in sorted(reports, key=lambda report: (-report.applied, -report.term, report.name))]


async def _no_quorum_error(state: ReplicatedState) -> ClientError:
    """Return the error for a backup that no quorum confirmed, which suggests --stale."""
    option = "--stale (in Python, with stale=True)"
    quorum = (await state.status()).quorum
    if quorum.known and quorum.reachable < quorum.needed:
        alternative = f"save the most up-to-date manager's state with {option}"
        return NoQuorum(quorum.reachable, quorum.needed, quorum.voters, instead=alternative)
    return NoLeader(f"no quorum has confirmed the state yet; try again, or save one manager's state with {option}")


def _is_no_quorum(failure: ClientError | None) -> bool:
    return isinstance(failure, Refused) and failure.rule == NO_QUORUM


async def _save_from(state: ReplicatedState, name: str, path: Path, replace: bool, stale: bool, keys: _Keys) -> Saved:
    """Write the state of the manager `name` to `path`.

    `replace` allows overwriting an existing file. With `stale`, the manager does not consult a quorum.
    """
    writer: BackupWriter | None = None
    unsealed: list[bytes] = []
    try:
        async for piece in _receive_pieces(state, name, stale):
            if writer is None:
                head = Head(
                    cluster=state.connections.manifest.id,
                    index=piece.index,
                    term=piece.term,
                    taken_at=time.time(),
                    saved_by=name,
                    manifest=state.connections.manifest,
                    stale=stale,
                    secrets_key=keys.plain,
                    locked_keys=keys.locked,
                )
                writer = BackupWriter(path, head, replace=replace)
            if piece.sealed:
                writer.put(piece.data)
            else:
                unsealed.append(piece.data)
            if piece.last:
                if unsealed:
                    await _put_unsealed(writer, unsealed, keys.keyring)
                return await trio.to_thread.run_sync(writer.finish)
        raise Refused("broken", f"{name} disconnected before sending the whole state; try again")
    finally:
        if writer is not None:
            writer.close()


async def _put_unsealed(writer: BackupWriter, chunks: list[bytes], keyring: Keyring) -> None:
    try:
        await trio.to_thread.run_sync(put_sealed, writer, chunks, keyring)
    except ValueError as error:
        raise Refused("broken", f"cannot read the cluster's state: {error}") from None


async def _receive_pieces(state: ReplicatedState, name: str, stale: bool) -> AsyncIterator[StatePiece]:
    """Yield a manager's state in pieces. There is no overall timeout, but a stall raises NotReached."""
    call = StreamState(stale=stale, sealed=True)
    answers = state.connections.stream(name, call)
    # The manager confirms with a quorum before it sends the first piece, so allow extra time.
    timeout_s = PIECE_TIMEOUT_S if stale else PIECE_TIMEOUT_S + call.timeout_s
    while True:
        with trio.move_on_after(timeout_s) as waiting:
            answer = await anext(answers, None)
        if waiting.cancelled_caught:
            raise NotReached(name, f"the state transfer stalled for {timeout_s:.3g} s")
        if answer is None:
            return
        assert isinstance(answer, StatePiece)
        yield answer
        timeout_s = PIECE_TIMEOUT_S
