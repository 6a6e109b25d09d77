"""Env files are parsed as Docker Compose does; an invalid line is reported and does not affect the others."""

import time

import pytest
from hypothesis import given
from hypothesis import strategies as st

from swarmtui.parsing.env_file import CHARACTERS_MAX, FAULTS_MAX, read_env_file
from swarmtui.parsing.interpolation import VALUE_CHARACTERS_MAX


@pytest.mark.parametrize(
    ("text", "value"),
    [
        ("A=1", "1"),
        ("A = 1 ", "1"),
        ("A: 1", "1"),
        ("export A=1", "1"),
        ("  export\tA=1", "1"),
        ("A=", ""),
        ("A=two words # and why", "two words"),
        ("A=x#y", "x#y"),
        ("A='x' # don't", "x"),
        ('A="x" # it says "hi"', "x"),
        ("A='it\\'s'", "it's"),
        (r"A='C:\new\\x'", r"C:\new\\x"),
        (r'A="C:\\new"', r"C:\new"),
        (r'A="a\tb\nc \"d\" \x"', 'a\tb\nc "d" \\x'),
        (r'A="\0101 \012"', "A \\012"),
        (r"A=a\tb", r"a\tb"),
        ("A='one\ntwo\n'", "one\ntwo\n"),
        ('A="-----BEGIN KEY-----\nMII=\n-----END KEY-----"', "-----BEGIN KEY-----\nMII=\n-----END KEY-----"),
        ("B=b\nA=$B-${B}-${C:-c}", "b-b-c"),
        ("B=b\nA='$B'", "$B"),
        ('B=b\nA="\\$B $$B $B"', "$B $B b"),
        ("A=5$ a day", "5$ a day"),
        ("A=${HOME_OF_NOBODY}", ""),
        ("A=1\nA=2", "2"),
    ],
)
def test_values_are_parsed_as_in_compose(text: str, value: str) -> None:
    assert read_env_file(text).variables["A"] == value


def test_references_prefer_the_shells_variables_to_the_files() -> None:
    read = read_env_file("A=file\nB=$A\nTERM_OF_SHELL\nNOT_THERE\n", {"A": "shell", "TERM_OF_SHELL": "x"})
    assert read.variables == {"A": "file", "B": "shell", "TERM_OF_SHELL": "x"}


def test_an_invalid_line_is_skipped_and_reported() -> None:
    read = read_env_file("A=1\nwhat is this\nB='x\ny'\nC=\"open\nD=2\nE=${\n=3\nF=6")
    assert read.variables == {"A": "1", "B": "x\ny", "D": "2", "F": "6"}
    assert [fault.partition(":")[0] for fault in read.faults] == ["line 2", "line 5", "line 7", "line 8"]
    assert 'is missing its closing "' in read.faults[1]


def test_an_unset_variable_is_reported_with_the_key_that_refers_to_it() -> None:
    read = read_env_file("A=1\nPASS=pa$word\nB=$A ${C:-} $$x '$y'\nC='$z'\n")
    assert read.variables["PASS"] == "pa"
    assert len(read.notes) == 2
    assert read.notes[0].startswith("line 2: PASS refers to a variable that is not set and defaults to an empty string")
    assert read.notes[1].startswith("line 3: B ")


@pytest.mark.parametrize(
    ("line", "message"),
    [
        *((f"PASS={value}", "line 2: PASS") for value in ("hunter${", "hunter${2!}", "hunter${}", "hunter${hunter!}")),
        *((f"PASS={value}", "line 2: PASS") for value in ("hunter$hunter", "hunter\0", '"hunter', "'hunter")),
        ("hunter/2", "line 2: this is not a valid variable"),  # as in an unquoted multi-line value
        ("no name = hunter2", "line 2: this is not a valid variable"),
        *((line, "line 2: this is not a valid variable") for line in ("q7/hunter+Aw==", "hunter two: three")),
    ],
)
def test_messages_never_show_a_value(line: str, message: str) -> None:
    read = read_env_file(f"A=1\n{line}\n")
    (sentence,) = (*read.faults, *read.notes)
    assert sentence.startswith(message)
    assert "hunter" not in sentence


def test_the_number_of_reported_errors_is_limited() -> None:
    read = read_env_file("no such thing\n" * 1000)
    assert len(read.faults) == FAULTS_MAX + 1
    assert read.faults[-1] == f"and {1000 - FAULTS_MAX} more lines"


@pytest.mark.slow
def test_a_large_invalid_file_is_parsed_quickly() -> None:
    began = time.process_time()
    read_env_file("no such thing\n" * 70_000)
    assert time.process_time() - began < 10  # takes 0.1 s; recounting lines for each error takes minutes


def test_exponentially_growing_variables_are_refused() -> None:
    read = read_env_file("A=xx\n" + "A=$A$A\n" * 60 + "B=1\n")
    assert len(read.variables["A"]) <= VALUE_CHARACTERS_MAX
    assert read.variables["B"] == "1"
    assert "expands to more than" in read.faults[0]


def test_parsing_stops_at_the_total_size_limit() -> None:
    count = 10_000
    read = read_env_file(f"A={'x' * 100_000}\n" + "".join(f"B{number}=$A\n" for number in range(count)))
    assert sum(map(len, read.variables.values())) <= CHARACTERS_MAX
    assert len(read.faults) == 1
    assert "total size limit" in read.faults[0]


@given(st.text(alphabet="AB='\"\\$#{}: \n\t\0é", max_size=60))
def test_any_text_is_parsed_and_yields_no_nul_character(text: str) -> None:
    read = read_env_file(text)
    assert all("\0" not in value for value in read.variables.values())
