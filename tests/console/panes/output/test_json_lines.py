"""A log line in JSON is shown for reading. The samples are from pino 10.4, structlog 26.1, zap 1.23 and Go 1.26."""

import json

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from swarmtui.console.panes.output.json_line import LINES_MAX, format_json_line
from tests.console.support.driver import press, wait_for_text

PINO_ERROR = (
    '{"level":50,"time":1798829390069,"pid":4242,"hostname":"shop","err":{"type":"TypeError",'
    r'"message":"card is undefined","stack":"TypeError: card is undefined\n    at charge (/app/p.js:3:25)\n'
    r'    at Object.<anonymous> (/app/p.js:5:5)"},"order":17,"msg":"payment failed"}'
)
SAMPLES = {
    "pino": (
        PINO_ERROR,
        'ERROR payment failed  err={type=TypeError message="card is undefined"} order=17 '
        "time=1798829390069 pid=4242 hostname=shop",
        "  err.stack: TypeError: card is undefined",
        "      at charge (/app/p.js:3:25)",
        "      at Object.<anonymous> (/app/p.js:5:5)",
    ),
    "pino without a message": (
        '{"level":30,"time":1798829390069,"pid":4242,"hostname":"shop","a":1}',
        "INFO  a=1 time=1798829390069 pid=4242 hostname=shop",
    ),
    "structlog": (
        r'{"ms": 1.5, "event": "caf\u00e9 is slow", "level": "warning", "timestamp": "2027-01-01T18:49:50.955628Z"}',
        "WARNING café is slow  ms=1.5 timestamp=2027-01-01T18:49:50.955628Z",
    ),
    "structlog without a level": ('{"a": 1, "event": "hi"}', "hi  a=1"),
    "zap": (
        '{"level":"dpanic","ts":1798829598.948933,"caller":"./main.go:6","msg":"dp",'
        r'"stacktrace":"main.main\n\t./main.go:6\nruntime.main\n\truntime/proc.go:290"}',
        "DPANIC dp  caller=./main.go:6 ts=1798829598.948933",
        "  stacktrace: main.main",
        "      ./main.go:6",
        "  runtime.main",
        "      runtime/proc.go:290",
    ),
    "zap for development": (
        r'{"L":"\u001b[34mINFO\u001b[0m","T":"2027-01-01T18:53:18.949Z","C":"./main.go:8","M":"colour"}',
        "INFO  colour  C=./main.go:8 T=2027-01-01T18:53:18.949Z",
    ),
    "slog": (
        '{"time":"2027-01-01T18:53:18.948758005Z","level":"ERROR+4",'
        '"source":{"function":"main.main","file":"./main.go","line":5},"msg":"custom"}',
        "ERROR+4 custom  source={function=main.main file=./main.go line=5} time=2027-01-01T18:53:18.948758005Z",
    ),
    "repeated fields and exact numbers": (
        '{"msg":"a","msg":"b","price":1.10,"tags":["x y",null,true],"level":35}',
        'a  msg=b price=1.10 tags=["x y" null true] level=35',
    ),
    "an event and a message": (
        r'{"message":"card declined\ntwice","order":17,"event":"payment_failed"}',
        "payment_failed  card declined  order=17",
        "  twice",
    ),
    "a level inside an object": (
        '{"log":{"level":"warn","logger":"shop"},"event":{"kind":"alert"},"message":"slow"}',
        "WARN  slow  log.logger=shop event={kind=alert}",
    ),
    "a severity that is not the level": (
        '{"level":30,"severity":"high","msg":"ticket"}',
        "INFO  ticket  severity=high",
    ),
    "a message of several lines": (r'{"msg":"first\r\nsecond\n"}', "first", "  second"),
}


def texts(line: str) -> list[str]:
    return ["".join(text for text, _ in spans) for spans in format_json_line(line)]


@pytest.mark.parametrize("name", SAMPLES)
def test_a_line_is_shown_as_its_level_its_message_and_its_other_fields(name):
    line, *expected = SAMPLES[name]
    assert texts(line) == expected


def test_the_level_has_its_colour_and_the_other_fields_are_dimmed():
    heading, *trace = format_json_line(PINO_ERROR)
    assert [ink for _, ink in heading] == ["bad", "", "quiet"]
    assert {ink for line in trace for _, ink in line} == {"quiet"}


@pytest.mark.parametrize(
    "level",
    [
        '"levelname":"ERROR"',
        '"level":40,"levelname":"ERROR"',
        '"severity":"ERROR"',
        '"severity":"EMERGENCY"',
        '"log.level":"error"',
        '"log":{"level":"error"}',
    ],
)
def test_an_error_stands_out_and_neither_its_event_nor_its_message_is_dimmed(level):
    (heading,) = format_json_line(f'{{{level},"event":"payment_failed","message":"card declined","order":17}}')
    assert [ink for _, ink in heading] == ["bad", "", "", "quiet"]


@pytest.mark.parametrize(
    "line",
    [
        "GET / 200",
        '["msg"]',
        '{"id":1}',
        '{"level":3,"msg":null}',
        '{"msg":"cut o…',
        '{"msg":"a"} {"msg":"b"}',
        pytest.param('{"msg":"deep","a":' + "[" * 5000 + "]" * 5000 + "}", id="deep"),
    ],
)
def test_other_lines_stay_as_they_are(line):
    assert format_json_line(line) == ()


def test_a_text_of_very_many_lines_is_cut():
    lines = texts(json.dumps({"msg": "x\n" * (LINES_MAX + 7)}))
    assert lines[LINES_MAX:] == ["  … 7 more lines in the raw text"]


HOSTILE = st.text("a \n\r\t\x00\x07\x1b\x9b[]2J\u202e\ud800")
VALUES = st.recursive(
    HOSTILE, lambda inner: st.lists(inner, max_size=2) | st.dictionaries(HOSTILE, inner), max_leaves=4
)


@settings(max_examples=40, derandomize=True, deadline=None)
@given(st.fixed_dictionaries({"level": HOSTILE, "msg": HOSTILE, "more": VALUES}))
def test_no_control_character_survives_decoding(record):
    lines = texts(json.dumps(record))
    assert lines
    assert all(line.isprintable() for line in lines)


async def show_error(app, cluster, pilot) -> str:
    await pilot.press("4", "f")
    assert "y raw" not in await wait_for_text(app, pilot, "GET / 200")
    cluster.print_lines(PINO_ERROR)
    return await wait_for_text(app, pilot, "ERROR payment failed")


@pytest.mark.slow
def test_one_key_shows_the_raw_line_and_keeps_the_place(ui):
    async def scene(app, cluster, pilot):
        screen = await show_error(app, cluster, pilot)
        assert "y raw" in screen
        assert "at charge (/app/p.js:3:25)   " in screen
        raw = await press(app, pilot, "y")
        assert '{"level":50,' in raw
        assert "y formatted" in raw
        assert await press(app, pilot, "y") == screen
        assert "at charge" in await press(app, pilot, "w")
        cluster.print_lines(*["later"] * 50)
        await press(app, pilot, "ctrl+f", *"anonymous", "enter", "y", "c")
        assert app.clipboard == PINO_ERROR

    ui(scene)


@pytest.mark.slow
def test_filters_searches_and_copies_use_the_raw_text(ui):
    async def scene(app, cluster, pilot):
        await show_error(app, cluster, pilot)
        assert "no match" in await press(app, pilot, "ctrl+f", *"order=17", "enter")
        assert "1 of 1" in await press(app, pilot, "ctrl+f", *"anonymous", "enter")
        pane = app.main_screen.output_view
        assert "anonymous" in pane._wrapped.piece_at(pane.cursor).text
        await press(app, pilot, "c")
        assert app.clipboard == PINO_ERROR
        screen = await press(app, pilot, "escape", "escape", "slash", *":50,", "enter")
        assert "ERROR payment failed" in screen
        assert "GET / 200" not in screen

    ui(scene)
