"""A command reads only the arguments that it declares."""

from functools import cache

import pytest

from swarmtui.commands.framework.command import YES, Arguments, Command, UndeclaredArgument, flag, option
from swarmtui.commands.registry import REGISTRY
from swarmtui.interpreter.stopped_cluster import _HANDLERS as WHILE_STOPPED
from tests.commands.framework.argument_reads import UNKNOWN, Read, find_reads

COUNT = option("--count", "How many", default="3", reader=int)
PARAMETERS = (flag("--all", "Everything"), option("--label", "A label", repeated=True), COUNT)

NOT_FOLLOWED = {
    "changed_options",  # reads the names that it finds in the arguments
    "_option_values",  # reads the names that `changed_options` returns
    "_LogReader",  # passes them to `make_source`, as `logs` does on a cluster of ours
}
NOT_PARAMETERS = {
    "for_run",
    "typed",
    "takes_new_name",
    "with_manual_jobs",
}  # commands set these fields of `UpOptions`


@cache
def reads_of(name: tuple[str, ...]) -> set[Read]:
    command = REGISTRY[name]
    functions = (command.run, command.on_docker, command.effect, WHILE_STOPPED.get(command.words))
    return {read for function in functions if function is not None for read in find_reads(function)}


def declared(command: Command) -> set[str]:
    return {parameter.name for parameter in command.parameters}


@pytest.mark.parametrize("reader", ["get_text", "get_texts", "get_flag", "by_name"])
def test_reading_a_misspelt_argument_raises(reader):
    with pytest.raises(UndeclaredArgument, match="'al'"):
        getattr(Arguments.of(PARAMETERS), reader)("al")


@pytest.mark.parametrize("reader", ["get", "value", "repeated"])
def test_reading_another_commands_parameter_raises(reader):
    with pytest.raises(UndeclaredArgument, match="'yes'"):
        getattr(Arguments.of(PARAMETERS), reader)(YES)


def test_shared_code_can_ask_for_a_parameter_that_only_some_commands_declare():
    arguments = Arguments.of(PARAMETERS, all=True)
    assert [arguments.if_declared(one) for one in ("all", COUNT, "label", YES)] == [True, 3, None, None]


def test_arguments_are_built_only_from_declared_parameters():
    assert Arguments.of(PARAMETERS).values == {"all": False, "label": (), "count": 3}
    with pytest.raises(UndeclaredArgument, match="'al'"):
        Arguments.of(PARAMETERS, al=True)


@pytest.mark.parametrize("name", REGISTRY, ids=" ".join)
def test_no_path_of_a_command_reads_an_undeclared_argument(name):
    command = REGISTRY[name]
    required = {read for read in reads_of(name) if not read.is_optional}
    followed = {read for read in required if not (read.name == UNKNOWN and read.function in NOT_FOLLOWED)}
    assert {read for read in followed if read.name not in declared(command)} == set()
    assert command.effect is None or YES in command.parameters, "the confirmation reads it"


@pytest.mark.slow
def test_each_argument_that_shared_code_asks_for_is_declared_by_one_of_its_commands():
    """Otherwise a misspelt name would be None for all of them."""
    asked = {(name, read) for name in REGISTRY for read in reads_of(name) if read.is_optional}
    found = {read for name, read in asked if read.name in declared(REGISTRY[name])}
    assert {read.name for _, read in asked if read not in found} == NOT_PARAMETERS


def test_argument_reads_are_found_through_calls_tables_and_composed_names():
    names = {read.name for read in reads_of(("service", "update"))}
    assert {"rollback_order", "limit_pids", "health_retries", "label_rm", "secret_add"} <= names
