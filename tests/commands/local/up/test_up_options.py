"""Every parameter of `up` reaches `UpOptions`."""

import attrs

from swarmtui.commands.framework.options.up import UpOptions
from swarmtui.commands.registry import REGISTRY
from swarmtui.interpreter.grammar import parse


def test_every_parameter_has_a_field():
    set_by_commands = {"for_run", "takes_new_name", "typed", "with_manual_jobs"}
    assert {one.name for one in REGISTRY["up",].parameters} == attrs.fields_dict(UpOptions).keys() - set_by_commands


def test_defaults_match_the_command_line():
    assert UpOptions.from_arguments(parse(["up"]).arguments) == UpOptions()


def test_zero_is_kept_as_a_value():
    arguments = parse(["up", "--workers", "0", "-f", "a.yaml", "web"]).arguments
    assert UpOptions.from_arguments(arguments) == UpOptions(workers=0, file=("a.yaml",), names=("web",))
