"""A YAML text is parsed once, however often it is read."""

from unittest.mock import patch

import pytest
from ruamel.yaml import YAML

from swarmtui.parsing.located import SourceFile
from swarmtui.parsing.tables import InvalidClusterFile
from swarmtui.parsing.yaml import read_yaml

SOURCE = SourceFile("compose.yaml")


def test_a_file_is_parsed_again_only_if_it_has_changed() -> None:
    with patch.object(YAML, "compose_all", autospec=True, side_effect=YAML.compose_all) as parse:
        for name in ("parsed-once", "parsed-once", "parsed-anew"):
            [document] = read_yaml(f"name: {name}", SOURCE)
            assert document.lookup("name").value == name
    assert parse.call_count == 2


def test_readings_of_one_text_are_independent() -> None:
    text = "mode: 010"
    [first] = read_yaml(text, SourceFile("other.yaml"), unquoted=lambda written: "8")
    assert first.table().pop("mode").value == "8"
    [second] = read_yaml(text, SOURCE)
    assert second.lookup("mode").value == "010"
    assert second.source == SOURCE


def test_each_reading_of_an_invalid_text_names_its_own_file() -> None:
    for name in ("first.yaml", "second.yaml"):
        with pytest.raises(InvalidClusterFile, match=name):
            read_yaml("name: [", SourceFile(name))
