"""How a lesson displays its client's requests."""

import pytest

from swarmtui.client.errors import NoQuorum, Unknown
from swarmtui.commands.framework.request_log import RequestLog
from swarmtui.console.panes.teaching.client_rows import client_rows


def shown(log: RequestLog, *, is_tall: bool = False) -> str:
    rows = client_rows(list(log.requests), 80, is_tall=is_tall)
    return "\n".join("".join(text for text, _ in row) for row in rows)


@pytest.mark.parametrize(
    ("error", "outcome"),
    [(NoQuorum(1, 2, 3), "refused  no quorum"), (Unknown("late"), "unknown  late"), (KeyboardInterrupt(), "unknown")],
)
def test_a_write_is_refused_only_if_it_certainly_had_no_effect(error, outcome):
    log = RequestLog()
    with pytest.raises(type(error)), log.track("put", "a", b"1"):
        raise error
    assert f"put a=1: {outcome}" in shown(log, is_tall=True)


def test_a_scale_is_shown_among_the_requests_once_a_key_is_used():
    log = RequestLog()
    with log.track_scale("web", 2):
        pass
    assert shown(log) == ""
    with log.track("put", "colour", b"red"):
        pass
    with pytest.raises(NoQuorum), log.track_scale("web", 3):
        raise NoQuorum(1, 2, 3)
    assert shown(log).endswith("put colour=red: acknowledged · scale web=3: refused")


def test_only_an_acknowledged_write_is_green_and_a_replaced_value_is_marked():
    log = RequestLog()

    def outcome():
        return client_rows(list(log.requests), 80, is_tall=False)[-1][-1]

    for value in (b"blue", b"green"):
        with log.track("put", "colour", value):
            pass
    assert outcome() == ("acknowledged", "good")
    for value, span in (("blue", ("blue, stale", "bad")), ("green", ("green", "strong"))):
        with log.track("get", "colour", node="n1") as request:
            request.value_read = value
        assert outcome() == span


def test_the_newest_outcome_is_visible_whatever_the_key_and_value():
    log = RequestLog()
    for _ in range(3):
        with log.track("put", "k" * 200, b"\x1b[2J\xff\n" * 100, node="n1"):
            assert shown(log).endswith("at n1: pending")
    assert shown(log).endswith("at n1: acknowledged")
    assert "\x1b" not in shown(log)


@pytest.mark.parametrize("is_tall", [False, True])
def test_a_result_of_an_earlier_step_is_dim_but_its_repetition_is_not(is_tall):
    log = RequestLog()
    for _ in range(2):
        with log.track("get", "author") as request:
            request.value_read = "alpha"
    requests = list(log.requests)

    def spans(old):
        rows = client_rows(requests, 80, is_tall=is_tall, old=old)
        return [span for row in rows for span in row]

    assert [ink for text, ink in spans(requests[:1]) if "alpha" in text] == ["quiet", "strong"]
    assert not any("earlier step" in text for text, _ in spans(requests[:1]))
    assert any("earlier step" in text for text, _ in spans(requests))


@pytest.mark.parametrize(
    ("error", "reason"),
    [(NoQuorum(1, 2, 3), "refused  writes had stopped at that time"), (Unknown("late"), "unknown  late")],
)
def test_a_refusal_no_longer_says_no_quorum_once_the_quorum_is_back(error, reason):
    log = RequestLog()
    with pytest.raises(type(error)), log.track("put", "a", b"1"):
        raise error
    (row,) = client_rows(list(log.requests), 80, is_tall=True, has_recovered=True)
    assert "".join(text for text, _ in row).endswith(reason)


def test_a_lesson_with_a_compare_and_swap_shows_the_versions():
    log = RequestLog()
    with log.track("get", "a") as read:
        read.value_read = "100"
        read.version_read = 7
    with log.track("cas", "a", b"110") as swap:
        swap.version_expected = 7
    rows = client_rows(list(log.requests), 80, is_tall=True, shows_versions=True)
    get, cas = ("".join(text for text, _ in row) for row in rows)
    assert "get a: 100, version 7" in get
    assert "cas a=110 if version 7: acknowledged" in cas
    assert "100, version" not in shown(log, is_tall=True)
