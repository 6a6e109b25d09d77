"""`run_in_thread` also works when no thread can be started."""

import threading

import pytest
import trio

from swarmtui.util.threads import run_in_thread


def refuse(self: threading.Thread) -> None:
    raise RuntimeError("can't start new thread")


async def test_work_runs_inline_if_no_thread_can_be_started(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(trio._core._thread_cache, "THREAD_CACHE", trio._core._thread_cache.ThreadCache())
    assert await run_in_thread(threading.get_ident) != threading.get_ident()
    monkeypatch.setattr(trio._core._thread_cache, "THREAD_CACHE", trio._core._thread_cache.ThreadCache())
    monkeypatch.setattr(threading.Thread, "start", refuse)
    assert await run_in_thread(threading.get_ident) == threading.get_ident()


async def test_a_runtime_error_from_the_work_is_raised_without_a_second_run() -> None:
    calls: list[str] = []

    def fail(word: str) -> None:
        calls.append(word)
        raise RuntimeError(word)

    with pytest.raises(RuntimeError, match="of its own"):
        await run_in_thread(fail, "of its own")
    assert calls == ["of its own"]
