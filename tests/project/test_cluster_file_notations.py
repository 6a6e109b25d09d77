"""Durations, sizes, variables and templates, by example and by property."""

import pytest
from hypothesis import given
from hypothesis import strategies as st

from swarmtui.objects.image_label import with_image_label
from swarmtui.objects.notations import check_signal, merge_env
from swarmtui.objects.quantities import format_duration_ns, parse_duration_ns, parse_nano_cpus, parse_size_bytes
from swarmtui.objects.specs import ContainerSpec, TaskSpec
from swarmtui.objects.templates import TEMPLATE_FIELDS, check_template, fill_template
from swarmtui.parsing.interpolation import InvalidInterpolation, interpolate


@pytest.mark.parametrize(
    ("text", "nanoseconds"),
    [
        ("1s", 10**9),
        ("500ms", 5 * 10**8),
        ("1m30s", 90 * 10**9),
        ("1h2m3.5s", 3723_500_000_000),
        (".5s", 5 * 10**8),
        ("1 s", 10**9),
        ("1S", 10**9),
        ("2 minutes", 120 * 10**9),
        ("1 min, 30 sec", 90 * 10**9),
        ("5 µs", 5000),
        ("1d", 86400 * 10**9),
        ("2us", 2000),
        ("7ns", 7),
        ("0", 0),
        (0, 0),
    ],
)
def test_valid_durations_are_parsed(text, nanoseconds):
    assert parse_duration_ns(text) == nanoseconds


@pytest.mark.parametrize("text", ["", "5", 5, True, "-1s", "s", "1s2", "5M", "1 week", "1:30", "9999999999h"])
def test_invalid_durations_are_refused(text):
    with pytest.raises(ValueError, match="expected a duration such as"):
        parse_duration_ns(text)


@given(st.integers(0, 10**18))
def test_a_formatted_duration_round_trips(nanoseconds):
    assert parse_duration_ns(format_duration_ns(nanoseconds)) == nanoseconds


@pytest.mark.parametrize(
    ("text", "size"),
    [
        ("64M", 64 << 20),
        ("64MB", 64 << 20),
        ("64MiB", 64 << 20),
        ("1g", 1 << 30),
        ("512k", 1 << 19),
        (7, 7),
        ("1.5k", 1536),
    ],
)
def test_valid_sizes_are_parsed(text, size):
    assert parse_size_bytes(text) == size


@pytest.mark.parametrize("text", ["", "x", "-1", "1 M B", True, "1e9", "9" * 30])
def test_invalid_sizes_are_refused(text):
    with pytest.raises(ValueError, match="expected a size such as"):
        parse_size_bytes(text)


def test_cpu_counts_are_parsed_or_refused():
    assert parse_nano_cpus("0.5") == 500_000_000
    assert parse_nano_cpus(2) == 2_000_000_000
    for text in ("nan", "inf", "-1", "x", True):
        with pytest.raises(ValueError):  # noqa: PT011 - each has a sentence of its own
            parse_nano_cpus(text)


@pytest.mark.parametrize(
    ("text", "result"),
    [
        ("plain", "plain"),
        ("$A", "one"),
        ("${A}x", "onex"),
        ("$$A $${A}", "$A ${A}"),
        ("${NO:-d}", "d"),
        ("${NO-d}", "d"),
        ("${EMPTY:-d}", "d"),
        ("${EMPTY-d}", ""),
        ("${A:-d}", "one"),
        ("${A:+d}", "d"),
        ("${EMPTY:+d}", ""),
        ("${EMPTY+d}", "d"),
        ("${NO+d}", ""),
        ("${NO:-${A}-${NO2:-x}}", "one-x"),
        ("${A:?needed}", "one"),
        ("${NO:-}", ""),
        ("5 $ a day, a$", "5 $ a day, a$"),
    ],
)
def test_variables_are_interpolated_as_in_compose(text, result):
    missing: set[str] = set()
    assert interpolate(text, {"A": "one", "EMPTY": ""}, missing) == result
    assert missing == set()


def test_missing_variables_are_named_unless_they_are_not_used():
    missing: set[str] = set()
    assert interpolate("$NO ${A:-$UNUSED}", {"A": "x"}, missing) == " x"
    assert missing == {"NO"}


@pytest.mark.parametrize("text", ["${", "${A", "${A:x}", "${}", "${NO?}", "${EMPTY:?why}", "${NO:-" * 30])
def test_invalid_interpolation_is_refused(text):
    with pytest.raises(InvalidInterpolation):
        interpolate(text, {"A": "one", "EMPTY": ""}, set())


@given(st.text(alphabet="$ab{}:-?+ ", max_size=30))
def test_any_text_is_interpolated_or_refused(text):
    try:
        assert isinstance(interpolate(text, {"a": "1"}, set()), str)
    except InvalidInterpolation:
        assert "$" in text


def test_known_templates_are_accepted_and_filled():
    for name in TEMPLATE_FIELDS:
        if name != "Service.Labels":
            check_template(f"a {{{{.{name}}}}} {{{{ .{name} }}}}")
    check_template('{{index .Service.Labels "tier"}}')
    check_template("no template } here {")
    text = fill_template('{{.Task.Slot}}-{{index .Service.Labels "a"}}', lambda name: name, lambda key: f"<{key}>")
    assert text == "Task.Slot-<a>"
    with pytest.raises(ValueError, match="needs a label name"):
        check_template("{{.Service.Labels}}")


@pytest.mark.parametrize("text", ["{{.Service.Labels.a}}", "{{index .Service.Labels `a`}}", "{{.Service.Labels.a_1}}"])
def test_a_misspelt_label_template_is_refused_with_the_correct_form(text):
    with pytest.raises(ValueError, match=r'use \{\{index .Service.Labels "NAME"\}\}$'):
        check_template(text)


def test_merging_keeps_each_variable_once():
    assert merge_env(("A=1", "B=2"), ("A=3", "C=")) == ("A=3", "B=2", "C=")


def test_an_explicit_image_label_is_kept_and_a_default_one_is_recomputed():
    before = with_image_label(TaskSpec(ContainerSpec(args=("sleep", "1"))))
    changed = TaskSpec(ContainerSpec(image=before.container_spec.image, args=("sleep", "2")))
    assert with_image_label(changed, before=before).container_spec.image != before.container_spec.image
    named = TaskSpec(ContainerSpec(image="v1", args=("sleep", "2")))
    assert with_image_label(named, before=before) == named


@pytest.mark.parametrize("text", ["SIGINT", "int", "2"])
def test_a_stop_signal_may_be_a_name_or_a_number(text: str) -> None:
    assert check_signal(text) == "SIGINT"


@pytest.mark.parametrize("text", ["SIGNOTHING", "", "999"])
def test_unknown_stop_signals_are_refused(text: str) -> None:
    with pytest.raises(ValueError, match="unknown signal"):
        check_signal(text)
